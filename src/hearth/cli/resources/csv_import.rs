//! `hearth user import`: creates and updates users from a CSV file.

use std::fs::OpenOptions;
use std::io::{IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use clap::{Arg, ArgMatches, value_parser};
use encoding_rs::Encoding;
use hearth_base::clock::Timestamp;
use hearth_migrate::csv_users::{CsvUserList, GeneratedPasswords, encoding_for_label};
use hearth_rest::handlers as api;
use hearth_service::csv_import::CsvImportSummary;

use crate::cli::client::{ApiRequest, Body};
use crate::cli::confirmation::confirm;
use crate::cli::request::{self, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Override, Verb, verb};
use crate::cli::{Failure, prompt};

const FILE: &str = "list";
const PASSWORDS: &str = "passwords";

pub(crate) static IMPORT: Verb = verb(
    "import",
    "Create and update users from a CSV file, after a preview",
    &api::csv_import::IMPORT,
)
.overrides(&[MAX_REMOVALS])
.care(ConfirmPolicy::Ask)
.more(arguments)
.run(import);

pub(super) const MAX_REMOVALS: Override = ("?most", |arg| {
    let help = "The maximum number of users to lock or delete [default: a tenth of all users, but at least 5]";
    arg.long("max-removals").help(help)
});

fn arguments() -> Vec<Arg> {
    let file = |id| {
        Arg::new(id)
            .value_name("FILE")
            .value_parser(value_parser!(PathBuf))
    };
    vec![
        file(FILE)
            .required(true)
            .help("The CSV file; - for standard input"),
        file(PASSWORDS).long(PASSWORDS).help(
            "File for the passwords generated for new users [default: a new file in the current directory]",
        ),
    ]
}

fn import(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let file = matches.get_one::<PathBuf>(FILE).ok_or("FILE is required")?;
    let mut users = read(shell, matches, file, &prompt::read(file)?)?.users;
    let generated = GeneratedPasswords::fill(&mut users)?;
    let mut request = request::from_args(verb.endpoint, matches, &[])?;
    request.body = Some(Body {
        content_type: "text/csv",
        bytes: CsvUserList::write(&users),
    });
    let preview: CsvImportSummary = shell.client.execute(&request.with("dryRun=true"))?.json()?;
    if shell.client.is_dry_run() || preview.changes_nothing() {
        return show(shell, &preview);
    }
    if std::io::stderr().is_terminal() && !shell.output.is_quiet() {
        eprint!("{preview}");
    }
    confirm(shell, verb, matches, &[file.display().to_string()])?;
    let passwords = generated.to_csv(&preview.created);
    if !passwords.is_empty() {
        let file = save_passwords(matches.get_one::<PathBuf>(PASSWORDS), &passwords)?;
        eprintln!(
            "hearth: the passwords of new users are in {}",
            file.display()
        );
    }
    send(shell, &request)
}

fn send(shell: &CommandContext, request: &ApiRequest) -> Result<(), Failure> {
    show(shell, &shell.client.execute(request)?.json()?)
}

fn show(shell: &CommandContext, report: &CsvImportSummary) -> Result<(), Failure> {
    match shell.output.is_human_readable() {
        true => shell
            .output
            .copy(report.to_string().trim_end().as_bytes())?,
        false => shell
            .output
            .record(serde_json::to_vec(report)?.as_slice())?,
    }
    match report.refused.len() {
        0 => Ok(()),
        count => Err(format!("{count} users were rejected").into()),
    }
}

/// The value of `--encoding`.
pub(crate) fn encoding(matches: &ArgMatches) -> Result<Option<&'static Encoding>, Failure> {
    let label = text(matches, "?encoding");
    Ok(label.as_deref().map(encoding_for_label).transpose()?)
}

/// Parses a CSV list, and reports on standard error how it was read.
pub(crate) fn read(
    shell: &CommandContext,
    matches: &ArgMatches,
    file: &Path,
    bytes: &[u8],
) -> Result<CsvUserList, Failure> {
    let user_list = CsvUserList::read(bytes, encoding(matches)?);
    let user_list = user_list.map_err(|error| format!("{}: {error}", file.display()))?;
    let mut lines = Vec::new();
    if !shell.output.is_quiet() || !user_list.warnings.is_empty() {
        lines = user_list.description();
    }
    if !user_list.ignored.is_empty() {
        lines.push(format!("Ignored columns: {}", user_list.ignored.join(", ")));
    }
    lines.extend(
        user_list
            .warnings
            .iter()
            .map(|warning| format!("hearth: warning: {warning}")),
    );
    for line in lines {
        // The file's text must not control the terminal.
        eprintln!("{}", line.replace(char::is_control, " "));
    }
    Ok(user_list)
}

/// Writes passwords to a file that only the caller can read. It never overwrites a file, which
/// might hold the only copy of other passwords.
fn save_passwords(file: Option<&PathBuf>, passwords: &str) -> Result<PathBuf, Failure> {
    let stamp = Timestamp::now().to_stamp();
    let second = stamp.split('.').next().unwrap_or_default().replace(':', "");
    let path = file.map_or_else(|| format!("passwords-{second}Z.csv").into(), Clone::clone);
    let named = |error| format!("{}: {error}", path.display());
    let mut options = OpenOptions::new();
    let created = options.write(true).create_new(true).mode(0o600).open(&path);
    let mut out = created.map_err(named)?;
    let written = out.write_all(passwords.as_bytes());
    written.and_then(|()| out.sync_all()).map_err(named)?;
    Ok(path)
}

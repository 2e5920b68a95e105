//! `hearth message search`: the compliance search across all users and rooms.
//!
//! It requests each step itself instead of a download, so that it can show progress and fail over to another node.

use std::io::{self, IsTerminal, Write};
use std::path::Path;

use clap::builder::{StringValueParser, TypedValueParser};
use clap::{Arg, ArgMatches};
use hearth_rest::handlers as api;
use hearth_service::archive::compliance::{ReportWriter, STEP_MAX, SearchStep};
use serde_json::{Value, json};

use crate::cli::body;
use crate::cli::commands::backup::target::OutputFile;
use crate::cli::output::terminal;
use crate::cli::progress::Ticker;
use crate::cli::request::{self, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, verb};
use crate::cli::{Failure, Status, refusal, time};

pub(crate) static SEARCH: Verb = verb(
    "search",
    "Search the messages of all users and rooms, for compliance",
    &api::archive_search::SEARCH,
)
.also(&[&api::archive_search::EXPORT])
.only(&["/criteria"])
.overrides(&[
    ("/criteria/start", |arg| {
        period_bound(arg)
            .help("The start of the period: a day in UTC (2026-03-01), a timestamp or an age (7d)")
    }),
    ("/criteria/end", |arg| {
        period_bound(arg).help("The end of the period, inclusive, in the same form")
    }),
    ("/criteria/text", |arg| arg.value_name("WORDS")),
    ("/criteria/with", |arg| {
        arg.requires("/criteria/participants")
    }),
])
.more(arguments)
.run(search);

fn period_bound(arg: Arg) -> Arg {
    arg.value_name("TIME")
        .value_parser(StringValueParser::new().map(time::resolve_age))
}

fn arguments() -> Vec<Arg> {
    let one = |name: &'static str, value: &'static str, help: &'static str| {
        Arg::new(name).long(name).value_name(value).help(help)
    };
    vec![
        one(
            "format",
            "FORMAT",
            "The format of the results [default: transcript]",
        )
        .value_parser(["csv", "transcript"]),
        one(
            "file",
            "FILE",
            "Write the results to this file, which appears only when it is complete",
        ),
    ]
}

fn search(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let criteria = body::changes(verb, matches)?.remove("criteria");
    let criteria = criteria.unwrap_or_else(|| json!({}));
    let (format, file) = (
        text(matches, "format"),
        text(matches, "file").filter(|file| file != "-"),
    );
    if !shell.output.is_human_readable() {
        if format.is_some() || file.is_some() {
            return Err(refusal(
                Status::Usage,
                "--json and --quiet cannot be combined with --format or --file",
            ));
        }
        return for_each_step(shell, &criteria, io::stdout().is_terminal(), |step| {
            step.messages
                .iter()
                .try_for_each(|message| shell.output.line(&json!(message), &[("ID", "id")]))
        });
    }
    let mut writer = ReportWriter::new(format.as_deref().unwrap_or("transcript").parse()?);
    let mut write_to = |out: &mut dyn Write, is_terminal: bool| {
        for_each_step(shell, &criteria, is_terminal, |step| {
            Ok(out.write_all(writer.write(step).as_bytes())?)
        })
    };
    let Some(name) = file else {
        return write_to(&mut terminal::stdout(), io::stdout().is_terminal());
    };
    if Path::new(&name).is_dir() {
        return Err(refusal(
            Status::Usage,
            format!("{name} is a directory; give --file a file name"),
        ));
    }
    let mut file = OutputFile::open(Path::new(&name))?;
    write_to(&mut file, false)?;
    file.finish()?;
    Ok(())
}

/// `is_terminal` says whether `write` shares the terminal with the progress line.
fn for_each_step(
    shell: &CommandContext,
    criteria: &Value,
    is_terminal: bool,
    mut write: impl FnMut(&SearchStep) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let request = request::to(&api::archive_search::SEARCH);
    let (mut after, mut found, mut ticker) = (None::<String>, 0, Ticker::new());
    loop {
        let body = json!({ "criteria": criteria, "after": after, "limit": STEP_MAX });
        let step: SearchStep = shell.client.execute(&request.clone().json(&body))?.json()?;
        for line in step.scope().iter().filter(|_| after.is_none()) {
            eprintln!("hearth: {line}");
        }
        for warning in step.warnings.iter().filter(|_| after.is_none()) {
            eprintln!("hearth: warning: {warning}");
        }
        if is_terminal && (after.is_none() || step.next.is_none() || !step.messages.is_empty()) {
            ticker = Ticker::new(); // dropping the old one clears its line
        }
        write(&step)?;
        found += step.messages.len();
        ticker.show(|| format!("searching: {} %, {found} found", step.progress))?;
        after = step.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

//! `hearth job`: submits and monitors bulk jobs.

use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;

use clap::{Arg, ArgAction, ArgMatches, value_parser};
use hearth_migrate::csv_users::to_utf8;
use hearth_migrate::json_lines::reject_array;
use hearth_rest::bodies::jobs::{Job, JobState};
use hearth_rest::handlers as api;
use hearth_service::csv_import::Notices;

use crate::cli::client::Body;
use crate::cli::output::Column;
use crate::cli::progress::Ticker;
use crate::cli::request::{self, parse};
use crate::cli::resources::{Resource, csv_import};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, JsonObject, Verb, verb};
use crate::cli::{Failure, prompt};

const FILE: &str = "lines";
const DETACH: &str = "detach";
/// The response fields specific to a CSV upload. Human-readable output prints them on standard
/// error instead.
const CSV_FIELDS: [&str; 9] = [
    "locked",
    "skipped",
    "newGroups",
    "columns",
    "ignored",
    "encoding",
    "separator",
    "warnings",
    "sample",
];
/// How often a job's progress is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) static JOBS: Resource = Resource {
    name: "job",
    about: "Submit and monitor bulk jobs",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List the jobs", &api::jobs::LIST).columns(&[
        ("JOB", "id"),
        ("STATE", "state"),
        ("TOTAL", "total"),
        ("DONE", "done"),
        ("FAILED", "failed"),
        ("AUTHOR", "by"),
        ("STARTED", "begun"),
    ]),
    verb("show", "Show a job's progress", &api::jobs::GET),
    verb(
        "failures",
        "List a job's failed lines",
        &api::jobs::FAILURES,
    )
    .columns(FAILURES),
    verb(
        "create",
        "Submit a file with one JSON request per line, or a CSV list of users",
        &api::jobs::CREATE,
    )
    .overrides(&[csv_import::MAX_REMOVALS])
    .more(arguments)
    .run(create),
    verb(
        "stop",
        "Stop a job, or delete a finished one",
        &api::jobs::STOP,
    )
    .aliases(&["delete"])
    .care(ConfirmPolicy::AskOnTerminal),
];

const FAILURES: &[Column] = &[
    ("LINE", "line"),
    ("STATUS", "status"),
    ("MESSAGE", "message"),
    ("RESOURCE", "resource"),
];

fn arguments() -> Vec<Arg> {
    vec![
        Arg::new(FILE)
            .value_name("FILE")
            .required(true)
            .value_parser(value_parser!(PathBuf))
            .help("The job file; - for standard input"),
        Arg::new(DETACH)
            .long(DETACH)
            .action(ArgAction::SetTrue)
            .help("Do not wait for the job to finish"),
    ]
}

fn create(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let file = matches.get_one::<PathBuf>(FILE).ok_or("FILE is required")?;
    let mut request = request::from_args(verb.endpoint, matches, &[])?;
    request.body = Some(body(shell, matches, file)?);
    let (mut job, json): (Job, _) = parse(shell.client.execute(&request)?)?;
    let mut fields: JsonObject = serde_json::from_str(&json)?;
    if !shell.client.is_dry_run() && !matches.get_flag(DETACH) {
        job = follow(shell, job, &mut fields)?;
    }
    if shell.output.is_human_readable() {
        eprint!("{}", serde_json::from_str::<Notices>(&json)?);
        fields.retain(|name, _| !CSV_FIELDS.contains(&name.as_str()));
    }
    shell
        .output
        .record(serde_json::to_vec(&fields)?.as_slice())?;
    match (job.failed, job.state) {
        (1.., _) if shell.client.is_dry_run() => Err("some lines would fail".into()),
        (1.., _) => Err(format!("some lines failed: hearth job failures {}", job.id).into()),
        (_, JobState::Stopped) => Err("the job was stopped before all lines were executed".into()),
        _ => Ok(()),
    }
}

/// Reads a job file: newline-delimited JSON, which is sent as UTF-8, or else a CSV list of users.
fn body(shell: &CommandContext, matches: &ArgMatches, file: &Path) -> Result<Body, Failure> {
    let bytes = prompt::read(file)?;
    let decoded = to_utf8(&bytes, csv_import::encoding(matches)?);
    let text = decoded
        .clone()
        .unwrap_or_else(|_| String::from_utf8_lossy(&bytes));
    let invalid = |reason: String| format!("{}: {reason}", file.display());
    if !is_json_lines(text.trim_start_matches('\u{feff}')).map_err(invalid)? {
        csv_import::read(shell, matches, file, &bytes)?;
        let content_type = "text/csv";
        return Ok(Body {
            content_type,
            bytes,
        });
    }
    let text = decoded.map_err(|error| invalid(error.to_string()))?;
    Ok(Body {
        content_type: "application/x-ndjson",
        bytes: text.into_owned().into_bytes(),
    })
}

/// # Errors
/// The text is JSON, but not in the form of one request per line.
fn is_json_lines(text: &str) -> Result<bool, String> {
    let text = text.trim_start();
    reject_array(text)?;
    let is_comment = |line: &str| line.starts_with('#') || line.starts_with("//");
    let mut lines = text.lines().map(str::trim);
    let first = lines.find(|line| !line.is_empty() && !is_comment(line));
    match first.is_some_and(|line| line.starts_with('{')) {
        true if is_comment(text) => Err("a job file cannot have comments; remove them".into()),
        is_json => Ok(is_json),
    }
}

/// Shows a job's progress until it ends, and updates `fields` from each response.
fn follow(shell: &CommandContext, mut job: Job, fields: &mut JsonObject) -> Result<Job, Failure> {
    let request = request::to_item(&api::jobs::GET, |_| Some(job.id.clone()))?;
    let mut ticker = Ticker::new();
    while matches!(job.state, JobState::Arriving | JobState::Running) {
        ticker.show(|| format!("{} of {} lines", job.done, job.total))?;
        sleep(POLL_INTERVAL);
        let (current, json) = parse(shell.client.execute(&request)?)?;
        fields.append(&mut serde_json::from_str(&json)?);
        job = current;
    }
    Ok(job)
}

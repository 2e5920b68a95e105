//! `hearth directory`: checks and syncs the LDAP directory.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgMatches, value_parser};
use serde_json::{Value, json};

use super::Resource;
use crate::cli::output::Column;
use crate::cli::request::{build_request, path, query, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, post, verb};
use crate::cli::{Failure, Status, prompt, refusal};

pub(crate) static DIRECTORY: Resource = Resource {
    name: "directory",
    aliases: &[],
    about: "Check and sync the LDAP directory",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "check",
        "Test the LDAP settings step by step and report problems",
        post("/directory/check").own(),
    )
    .more(arguments)
    .run(check),
    verb(
        "sync",
        "Sync users and groups now instead of waiting for the next periodic sync",
        post("/directory/renewal").own(),
    )
    .aliases(&["renew"])
    .run(sync),
];

/// The labels of those fields of a sync's result whose names in the API are unclear.
const LABELS: &[Column] = &[
    ("users", "people"),
    ("created", "came"),
    ("updated", "changed"),
    ("locked", "left"),
    ("deleted", "removed"),
    ("skipped", "leftOut"),
];

const LOGIN: &str = "login";
const PASSWORD_FILE: &str = "login-password-file";
/// Extra time for the response, enough to sync 100,000 users.
const SYNC_TIMEOUT: Duration = Duration::from_secs(600);

fn arguments() -> Vec<Arg> {
    vec![
        Arg::new(LOGIN)
            .long(LOGIN)
            .value_name("USER")
            .help("Also test a login as this user"),
        Arg::new(PASSWORD_FILE)
            .long(PASSWORD_FILE)
            .value_name("FILE")
            .requires(LOGIN)
            .value_parser(value_parser!(PathBuf))
            .help("File with that user's password; - for standard input [default: prompt]"),
    ]
}

fn check(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let request =
        build_request(verb.target, &path(verb.target, |_| None)?)?.with_extra_time(SYNC_TIMEOUT);
    let mut login = Value::Null;
    if let Some(username) = text(matches, LOGIN) {
        let password = match matches.get_one::<PathBuf>(PASSWORD_FILE) {
            Some(file) => prompt::password_from_file(file)?,
            None => prompt::password(&format!("Password for {username}:"))?,
        };
        login = json!({ "username": username, "password": password });
    }
    let request = request.json(&login);
    print_check(shell, &shell.client.execute(&request)?.json()?)
}

/// Prints the steps of a check, and fails unless all have succeeded.
pub(super) fn print_check(shell: &CommandContext, report: &Value) -> Result<(), Failure> {
    match shell.output.is_human_readable() {
        true => shell
            .output
            .copy(format_steps(&report["steps"]).as_bytes())?,
        false => shell.output.record(report.to_string().as_bytes())?,
    }
    match report["good"] == true {
        true => Ok(()),
        // The printed steps already explain the failure.
        false => Err(refusal(Status::Unhealthy, "")),
    }
}

fn format_steps(steps: &Value) -> String {
    let steps = steps.as_array().map(Vec::as_slice).unwrap_or_default();
    let line = |step: &Value| {
        let text = |name: &str| step[name].as_str().unwrap_or_default().to_owned();
        let verdict = if step["good"] == true { "ok" } else { "FAIL" };
        format!("{verdict:<5}{:<12}{}\n", text("step"), text("says"))
    };
    steps.iter().map(line).collect()
}

fn sync(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let path = path(verb.target, |_| None)? + &query(verb.target, matches)?;
    let request = build_request(verb.target, &path)?.with_extra_time(SYNC_TIMEOUT);
    let response = shell.client.execute(&request)?;
    match shell.output.is_human_readable() {
        true => shell.output.labelled_record(response.reader(), LABELS),
        false => shell.output.record(response.reader()),
    }
}

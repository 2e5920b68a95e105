//! `hearth directory`: checks and syncs the LDAP directory.

use std::time::Duration;

use clap::ArgMatches;
use hearth_rest::bodies::directory::DirectoryCheck;
use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::output::Column;
use crate::cli::request::{self, fetch, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{JsonObject, Verb, verb};
use crate::cli::{Failure, Status, prompt, refusal};

pub(crate) static DIRECTORY: Resource = Resource {
    name: "directory",
    about: "Check and sync the LDAP directory",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "check",
        "Test the LDAP settings step by step and report problems",
        &api::directory::CHECK,
    )
    .overrides(&[
        (LOGIN, |arg| {
            arg.long("login")
                .value_name("USER")
                .help("Also test a login as this user")
        }),
        (PASSWORD, |arg| {
            arg.long("login-password-file").requires(LOGIN)
        }),
    ])
    .prepare(prompt_for_password)
    .extra_time(SYNC_TIMEOUT)
    .run(check),
    verb(
        "sync",
        "Sync users and groups now instead of waiting for the next periodic sync",
        &api::directory::SYNC,
    )
    .extra_time(SYNC_TIMEOUT)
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

const LOGIN: &str = "/username";
const PASSWORD: &str = "/password";
/// Extra time for the response, enough to sync 100,000 users.
const SYNC_TIMEOUT: Duration = Duration::from_secs(600);

fn prompt_for_password(body: &mut JsonObject, matches: &ArgMatches) -> Result<(), Failure> {
    if let Some(username) = text(matches, LOGIN)
        && !matches.contains_id(PASSWORD)
    {
        let password = prompt::password(
            &format!("Password for {username}:"),
            "--login-password-file",
        )?;
        body.insert("password".to_owned(), password.into());
    }
    Ok(())
}

fn check(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let report = request::report(shell, verb, matches, |report: &DirectoryCheck| {
        let steps = report.check.steps.iter();
        steps
            .map(|one| step_line(one.good, &one.step, &one.says))
            .collect()
    })?;
    check_status(report.good)
}

/// The failure has no text, because the printed steps explain it.
pub(super) fn check_status(has_passed: bool) -> Result<(), Failure> {
    match has_passed {
        true => Ok(()),
        false => Err(refusal(Status::Unhealthy, "")),
    }
}

pub(super) fn step_line(has_passed: bool, step: &str, finding: &str) -> String {
    let verdict = if has_passed { "ok" } else { "FAIL" };
    format!("{verdict:<5}{step:<12}{finding}\n")
}

fn sync(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let response = fetch(shell, verb, matches)?;
    match shell.output.is_human_readable() {
        true => shell.output.labelled_record(response.reader(), LABELS),
        false => shell.output.record(response.reader()),
    }
}

//! `hearth oidc`: checks single sign-on, and manages the bindings of accounts.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgMatches, value_parser};
use hearth_rest::bodies::oidc::OidcCheck;
use hearth_rest::handlers as api;

use super::Resource;
use super::directory::{check_status, step_line};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, JsonObject, Verb, verb};
use crate::cli::{Failure, prompt, request};

pub(crate) static OIDC: Resource = Resource {
    name: "oidc",
    about: "Check single sign-on, and manage the bindings of accounts",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "check",
        "Test the OpenID Connect settings step by step and report problems",
        &api::oidc::CHECK,
    )
    .without(&["/token"])
    .more(arguments)
    .prepare(read_token)
    .extra_time(CHECK_TIMEOUT)
    .run(check),
    verb(
        "bindings",
        "List the accounts that are bound to an identity at the provider",
        &api::oidc::LIST,
    )
    .columns(&[
        ("USERNAME", "username"),
        ("SUBJECT", "subject"),
        ("ISSUER", "issuer"),
        ("LAST LOGIN", "lastLogin"),
        ("CONFIRMED", "confirmed"),
    ]),
    verb(
        "bind",
        "Bind another user's account to a subject at the provider, or confirm that binding",
        &api::oidc::BIND,
    )
    .overrides(&[("/subject", |arg| arg.required(true))]),
    verb(
        "unbind",
        "Remove the bindings of accounts; their next single sign-on binds them again",
        &api::oidc::UNBIND,
    )
    .for_each()
    .care(ConfirmPolicy::AskOnTerminal),
];

const JWT_FILE: &str = "jwt-file";
/// Extra time for the response, because each request to a provider may time out.
const CHECK_TIMEOUT: Duration = Duration::from_secs(120);

fn arguments() -> Vec<Arg> {
    let file = Arg::new(JWT_FILE)
        .long(JWT_FILE)
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .help("Also say whether the API accepts the JWT in this file; - for standard input");
    vec![file]
}

fn read_token(body: &mut JsonObject, matches: &ArgMatches) -> Result<(), Failure> {
    if let Some(file) = matches.get_one::<PathBuf>(JWT_FILE) {
        let token = prompt::read(file)?;
        body.insert("token".to_owned(), String::from_utf8_lossy(&token).into());
    }
    Ok(())
}

fn check(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let report = request::report(shell, verb, matches, |report: &OidcCheck| {
        let steps = report.check.steps.iter();
        steps
            .map(|one| step_line(one.good, &one.step, &one.says))
            .collect()
    })?;
    check_status(report.good)
}

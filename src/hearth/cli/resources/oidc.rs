//! `hearth oidc`: checks single sign-on, and manages the bindings of accounts.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Arg, ArgMatches, value_parser};
use serde_json::{Value, json};

use super::Resource;
use super::directory::print_check;
use crate::cli::request::{build_request, path};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, post, verb};
use crate::cli::{Failure, prompt};

pub(crate) static OIDC: Resource = Resource {
    name: "oidc",
    aliases: &[],
    about: "Check single sign-on, and manage the bindings of accounts",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "check",
        "Test the OpenID Connect settings step by step and report problems",
        post("/oidc/check").own(),
    )
    .more(arguments)
    .run(check),
    verb(
        "bindings",
        "List the accounts that are bound to an identity at the provider",
        get("/oidc/bindings").own(),
    )
    .columns(&[
        ("USERNAME", "username"),
        ("SUBJECT", "subject"),
        ("ISSUER", "issuer"),
        ("LAST LOGIN", "lastLogin"),
    ]),
    verb(
        "unbind",
        "Remove the bindings of accounts; their next single sign-on binds them again",
        delete("/oidc/bindings/{username}").own(),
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

fn check(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let body = match matches.get_one::<PathBuf>(JWT_FILE) {
        Some(file) => json!({ "token": String::from_utf8_lossy(&prompt::read(file)?) }),
        None => Value::Null,
    };
    let request = build_request(verb.target, &path(verb.target, |_| None)?)?;
    let request = request.with_extra_time(CHECK_TIMEOUT).json(&body);
    print_check(shell, &shell.client.execute(&request)?.json()?)
}

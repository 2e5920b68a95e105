//! `hearth login-token`: login tokens and app passwords.

use clap::{Arg, ArgMatches, value_parser};

use super::Resource;
use crate::cli::Failure;
use crate::cli::request::{send_json, string_fields};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, post, verb};

const ALL: &str = "/users/{username}/logins";
const SECONDS: &str = "seconds";
const NAME: &str = "name";

pub(crate) static LOGIN_TOKENS: Resource = Resource {
    name: "login-token",
    aliases: &[],
    about: "Manage login tokens and app passwords for XMPP clients",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List the valid tokens of a user", get(ALL).own()).columns(&[
        ("ID", "id"),
        ("NAME", "name"),
        ("CREATED", "created"),
        ("EXPIRES", "expires"),
        ("SESSIONS", "sessions"),
        ("ISSUED BY", "issuedBy"),
    ]),
    verb(
        "create",
        "Issue a token, and print its password once",
        post(ALL).own(),
    )
    .more(create_arguments)
    .run(create),
    verb(
        "revoke",
        "Revoke tokens, and close their sessions",
        delete("/users/{username}/logins/{login}").own(),
    )
    .for_each(),
    verb(
        "revoke-all",
        "Revoke all tokens of a user, and close their sessions",
        delete(ALL).own(),
    )
    .care(ConfirmPolicy::AskOnTerminal),
];

fn create_arguments() -> Vec<Arg> {
    let seconds = Arg::new(SECONDS)
        .long(SECONDS)
        .value_name("SECONDS")
        .value_parser(value_parser!(u64))
        .help("The lifetime [default: 600, or a year with --name]");
    let name = Arg::new(NAME)
        .long(NAME)
        .value_name("NAME")
        .help("Issue an app password with this name, such as phone");
    vec![seconds, name]
}

fn create(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut body = string_fields(matches, &[NAME]);
    if let Some(seconds) = matches.get_one::<u64>(SECONDS) {
        body.insert(SECONDS.to_owned(), (*seconds).into());
    }
    let response = send_json(shell, verb, matches, body)?;
    shell.output.record_or_field(response.reader(), "password")
}

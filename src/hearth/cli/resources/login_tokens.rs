//! `hearth login-token`: login tokens and app passwords.

use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::arguments::duration;
use crate::cli::verb::{ConfirmPolicy, Verb, verb};

pub(crate) static LOGIN_TOKENS: Resource = Resource {
    name: "login-token",
    about: "Manage login tokens and app passwords for XMPP clients",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List the valid tokens of a user",
        &api::login_tokens::LIST,
    )
    .columns(&[
        ("ID", "id"),
        ("NAME", "name"),
        ("CREATED", "created"),
        ("EXPIRES", "expires"),
        ("SESSIONS", "sessions"),
        ("ISSUED BY", "issuedBy"),
        ("SUSPENDED", "suspended"),
    ]),
    verb(
        "create",
        "Issue a token, and print its password once",
        &api::login_tokens::ISSUE,
    )
    .overrides(&[("/seconds", |arg| {
        duration(arg).help("The lifetime [default: 10m, or a year with --name]")
    })])
    .quiet("password"),
    verb(
        "revoke",
        "Revoke tokens, and close their sessions",
        &api::login_tokens::REVOKE_ONE,
    )
    .aliases(&["delete"])
    .overrides(&[("{login}", |arg| arg.value_name("TOKEN"))])
    .for_each(),
    verb(
        "revoke-all",
        "Revoke all tokens of a user, and close their sessions",
        &api::login_tokens::REVOKE_ALL,
    )
    .care(ConfirmPolicy::AskOnTerminal),
];

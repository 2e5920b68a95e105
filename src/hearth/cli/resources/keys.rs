//! `hearth key`: scoped API keys.

use clap::ArgMatches;
use hearth_rest::handlers as api;
use serde_json::{Value, json};

use super::Resource;
use super::permissions::{ADDRESSES, EXPIRES, SCOPES};
use crate::cli::arguments::duration;
use crate::cli::output::Column;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{
    BodySource, ConfirmPolicy, CurrentEntity, JsonObject, Override, Verb, verb,
};
use crate::cli::{Failure, request};

pub(crate) static API_KEYS: Resource = Resource {
    name: "key",
    aliases: &[],
    about: "Manage scoped, expiring API keys",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List the API keys", &api::api_keys::LIST).columns(COLUMNS),
    verb("show", "Show a key's permissions", &api::api_keys::GET),
    verb(
        "self",
        "Show the permissions of the key in use",
        &api::api_keys::GET_SELF,
    ),
    verb(
        "create",
        "Create a key and print its secret once, or bind a new key to JWTs",
        &api::api_keys::CREATE,
    )
    .named(&["/name"])
    .overrides(&[
        SCOPES,
        EXPIRES,
        ADDRESSES,
        REQUESTS,
        WINDOW,
        ("/name", |arg| arg.help("The name of the key")),
        ("/account", |arg| arg.value_name("USER")),
        ("/jwt/issuer", |arg| {
            arg.value_name("URL")
                .requires_all(["/jwt/subject", "/jwt/audience"])
                .help("Accept JWTs of this OpenID Connect issuer instead of a secret")
        }),
        ("/jwt/subject", |arg| arg.requires("/jwt/issuer")),
        ("/jwt/audience", |arg| arg.requires("/jwt/issuer")),
    ])
    .form(BodySource::Filled(r#"{"scopes": []}"#))
    .prepare(|body, matches| require_expiry(matches).and_then(|()| default_window(body, matches)))
    .prints("key")
    .quiet("key"),
    verb(
        "edit",
        "Change a key's permissions; omitted options keep their values",
        &api::api_keys::UPDATE,
    )
    .without(&["/name", "/account", "/jwt"])
    .overrides(&[SCOPES, EXPIRES, ADDRESSES, REQUESTS, WINDOW])
    .prepare(default_window)
    .form(BodySource::Changed(current)),
    verb(
        "rotate",
        "Rotate a key's secret, and print the new one once",
        &api::api_keys::ROTATE,
    )
    .overrides(&[("/overlap", |arg| {
        duration(arg)
            .default_value("0")
            .help("How long the old secret remains valid, such as 1h")
    })])
    .prints("key")
    .quiet("key"),
    verb(
        "takeover",
        "Free keys from the delegated administrators who hold them; a suspended key works again",
        &api::api_keys::TAKE_OVER,
    )
    .aliases(&["take-over"])
    .for_each(),
    verb("delete", "Delete keys", &api::api_keys::DELETE)
        .aliases(&["revoke"])
        .for_each()
        .care(ConfirmPolicy::Ask),
];

const COLUMNS: &[Column] = &[
    ("NAME", "name"),
    ("SCOPES", "scopes"),
    ("EXPIRES", "expires"),
    ("ADDRESSES", "addresses"),
    ("LAST USED", "used"),
    ("ISSUED BY", "issuedBy"),
];

const REQUESTS: Override = ("/rate/requests", |arg| {
    arg.help("Rate limit: requests per window, across all nodes [default: no limit]")
});
const WINDOW: Override = ("/rate/seconds", |arg| {
    duration(arg)
        .requires(REQUESTS.0)
        .help("Length of the rate limit window, such as 10s or 1m [default for a new limit: 1m]")
});

/// An existing rate limit keeps its window.
fn default_window(body: &mut JsonObject, matches: &ArgMatches) -> Result<(), Failure> {
    if matches.contains_id(REQUESTS.0) && body.get("rate").is_none_or(Value::is_null) {
        body.insert("rate".to_owned(), json!({ "seconds": 60 }));
    }
    Ok(())
}

fn require_expiry(matches: &ArgMatches) -> Result<(), Failure> {
    match matches.contains_id(EXPIRES.0) {
        true => Ok(()),
        false => Err("an expiry is required: use --expires TIME, or --expires never".into()),
    }
}

fn current(shell: &CommandContext, matches: &ArgMatches) -> Result<CurrentEntity, Failure> {
    request::current(shell, matches, &api::api_keys::GET)
}

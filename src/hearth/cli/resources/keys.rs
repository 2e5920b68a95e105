//! `hearth key`: scoped API keys.

use clap::ArgMatches;
use clap::builder::ArgPredicate;
use hearth_rest::handlers as api;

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
    .prepare(require_expiry)
    .prints("key")
    .quiet("key"),
    verb(
        "edit",
        "Change a key's permissions; omitted options keep their values",
        &api::api_keys::UPDATE,
    )
    .without(&["/name", "/account", "/jwt"])
    .overrides(&[SCOPES, EXPIRES, ADDRESSES, REQUESTS, WINDOW])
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
    verb("delete", "Delete keys", &api::api_keys::DELETE)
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
        .default_value_if(REQUESTS.0, ArgPredicate::IsPresent, "60")
        .help("Length of the rate limit window, such as 10s or 1m [default: 60]")
});

fn require_expiry(_: &mut JsonObject, matches: &ArgMatches) -> Result<(), Failure> {
    match matches.contains_id(EXPIRES.0) {
        true => Ok(()),
        false => Err("an expiry is required: use --expires TIME, or --expires never".into()),
    }
}

fn current(shell: &CommandContext, matches: &ArgMatches) -> Result<CurrentEntity, Failure> {
    request::current(shell, matches, &api::api_keys::GET)
}

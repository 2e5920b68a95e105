//! `hearth key`: scoped API keys.

use clap::ArgMatches;
use hearth_rest::handlers as api;
use hearth_service::patch::DEFAULT_WINDOW_SECONDS;
use serde_json::{Value, json};

use super::Resource;
use super::permissions::{ADDRESSES, EXPIRES, SCOPES};
use crate::cli::Failure;
use crate::cli::arguments::duration;
use crate::cli::edit::{self, CurrentEntity, Edit};
use crate::cli::output::Column;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{BodySource, ConfirmPolicy, JsonObject, Override, Verb, verb};

pub(crate) static API_KEYS: Resource = Resource {
    name: "key",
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
    .prepare(prepare_new_key)
    .prints("key")
    .quiet("key"),
    verb(
        "edit",
        "Change a key's permissions; omitted options keep their values",
        &api::api_keys::UPDATE,
    )
    .without(&["/name", "/account", "/jwt"])
    .overrides(&[SCOPES, EXPIRES, ADDRESSES, REQUESTS, WINDOW])
    .form(BodySource::Changed(&EDIT)),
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
        "Free keys from those who have made them or hold them; a suspended key works again",
        &api::api_keys::TAKE_OVER,
    )
    .aliases(&["take-over"])
    .for_each(),
    verb(
        "delete",
        "Delete keys, and suspend the keys that they have made",
        &api::api_keys::DELETE,
    )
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
    ("SUSPENDED", "paused"),
];

const REQUESTS: Override = ("/rate/requests", |arg| {
    arg.help("Rate limit: requests per window, across all nodes [default: no limit]")
});
const WINDOW: Override = ("/rate/seconds", |arg| {
    duration(arg)
        .requires(REQUESTS.0)
        .help("Length of the rate limit window, such as 10s or 1m [default for a new limit: 1m]")
});

static EDIT: Edit = Edit {
    patch: Some(&api::api_keys::PATCH),
    complete: |body| {
        if let Some(Value::Object(rate)) = body.get_mut("rate") {
            rate.entry("seconds")
                .or_insert(DEFAULT_WINDOW_SECONDS.into());
        }
    },
    ..Edit::new(current)
};

fn prepare_new_key(body: &mut JsonObject, matches: &ArgMatches) -> Result<(), Failure> {
    if !matches.contains_id(EXPIRES.0) {
        return Err("an expiry is required: use --expires TIME, or --expires never".into());
    }

    if matches.contains_id(REQUESTS.0) {
        body.insert(
            "rate".to_owned(),
            json!({ "seconds": DEFAULT_WINDOW_SECONDS }),
        );
    }
    Ok(())
}

fn current(shell: &CommandContext, matches: &ArgMatches) -> Result<CurrentEntity, Failure> {
    edit::current(shell, matches, &api::api_keys::GET)
}

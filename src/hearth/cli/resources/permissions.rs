//! The `hearth user` commands that grant, revoke and list permissions. API keys share their
//! options.

use hearth_rest::handlers as api;
use serde_json::Value;

use crate::cli::arguments::comma_separated;
use crate::cli::time;
use crate::cli::verb::{Override, Verb, verb};

pub(super) const SCOPES: Override = ("/scopes", |arg| comma_separated(arg, "SCOPE"));
pub(super) const ADDRESSES: Override = ("/addresses", |arg| comma_separated(arg, "ADDRESS"));
pub(super) const EXPIRES: Override = ("/expires", |arg| {
    arg.value_name("TIME")
        .value_parser(|text: &str| time::expiry(text).map(Value::from))
        .help("When it expires: in 12h or 90d, on 2027-03-01, at 2027-03-01T09:30:00Z, or never")
});
const ADMINISTRATOR: Override = ("/administrator", |arg| {
    arg.required_unless_present(SCOPES.0)
        .conflicts_with(SCOPES.0)
        .help("Grant administrator access, which --expires and --address can limit")
});

pub(crate) static LIST: Verb = verb(
    "permissions",
    "List administrators and delegated administrators with their permissions",
    &api::permissions::LIST,
)
.columns(&[
    ("USER", "username"),
    ("ADMINISTRATOR", "administrator"),
    ("SCOPES", "scopes"),
    ("EXPIRES", "expires"),
    ("ADDRESSES", "addresses"),
]);

pub(crate) static GRANT: Verb = verb(
    "grant",
    "Make a user an administrator, or a delegated administrator limited to --scope",
    &api::permissions::GRANT,
)
.overrides(&[ADMINISTRATOR, SCOPES, EXPIRES, ADDRESSES]);

pub(crate) static REVOKE: Verb = verb(
    "revoke",
    "Revoke the administrative permissions of users",
    &api::permissions::REVOKE,
)
.for_each();

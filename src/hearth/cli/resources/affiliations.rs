//! `hearth room affiliation`: a room's owners, admins, members and outcasts.

use clap::ArgMatches;
use hearth_rest::handlers as api;
use serde_json::json;

use crate::cli::Failure;
use crate::cli::request::{self, text, texts};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Override, Verb, verb};

const AFFILIATION: Override = ("{affiliation}", |arg| {
    arg.value_name("LIST")
        .value_parser(["owners", "admins", "members", "outcasts"])
});

pub(crate) static LIST: Verb = verb(
    "affiliation list",
    "List the JIDs with an affiliation",
    &api::affiliations::LIST,
)
.overrides(&[AFFILIATION])
.columns(&[("JID", "")]);

pub(crate) static SET: Verb = verb(
    "affiliation set",
    "Replace the list of JIDs with an affiliation",
    &api::affiliations::REPLACE,
)
.overrides(&[AFFILIATION])
.named(&["/members"])
.only(&[])
.run(set);

pub(crate) static ADD: Verb = verb(
    "affiliation add",
    "Grant an affiliation to users or groups",
    &api::affiliations::ADD_ONE,
)
.overrides(&[AFFILIATION])
.also(&[&api::affiliations::ADD, &api::affiliations::ADD_GROUP])
.for_each();

pub(crate) static REMOVE: Verb = verb(
    "affiliation remove",
    "Revoke an affiliation from users or groups",
    &api::affiliations::REMOVE_ONE,
)
.overrides(&[AFFILIATION])
.also(&[&api::affiliations::REMOVE_GROUP])
.for_each();

/// The list in the body must have the same name as the affiliation in the path.
fn set(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let list = text(matches, "{affiliation}").unwrap_or_default();
    let body = json!({ list.as_str(): texts(matches, "/members") });
    let request = request::from_args(verb.endpoint, matches, &[])?.json(&body);
    shell.client.execute(&request)?;
    shell.done(verb.name, &list);
    Ok(())
}

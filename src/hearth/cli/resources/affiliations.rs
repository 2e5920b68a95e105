//! `hearth room affiliation`: a room's owners, admins, members and outcasts.

use std::collections::BTreeMap;

use clap::ArgMatches;
use hearth_rest::handlers as api;
use hearth_service::names::Field;
use serde_json::json;

use crate::cli::Failure;
use crate::cli::names::Resolver;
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
.for_each()
.run(add);

pub(crate) static REMOVE: Verb = verb(
    "affiliation remove",
    "Revoke an affiliation from users or groups",
    &api::affiliations::REMOVE_ONE,
)
.overrides(&[AFFILIATION])
.also(&[&api::affiliations::REMOVE_GROUP])
.for_each()
.run(remove);

fn add(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let resolver = Resolver::new(&shell.client, Field::Affiliate);
    request::run_for_each(shell, verb, matches, |name| resolver.to_store(name))
}

fn remove(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let rows = || {
        let response = shell
            .client
            .execute(&request::from_args(LIST.endpoint, matches, &[])?)?;
        let lists: BTreeMap<String, Vec<String>> = response.json()?;
        Ok(lists.into_values().flatten().collect())
    };

    let resolver = Resolver::new(&shell.client, Field::Affiliate);
    request::run_for_each(shell, verb, matches, |name| resolver.to_remove(name, rows))
}

/// The list in the body must have the same name as the affiliation in the path.
fn set(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let list = text(matches, "{affiliation}").unwrap_or_default();
    let resolver = Resolver::new(&shell.client, Field::Affiliate);
    let names = texts(matches, "/members")
        .into_iter()
        .map(|name| resolver.to_store(&name));

    let body = json!({ list.as_str(): names.collect::<Result<Vec<_>, _>>()? });
    let request = request::from_args(verb.endpoint, matches, &[])?.json(&body);
    shell.client.execute(&request)?;
    shell.done(verb.name, &list);
    Ok(())
}

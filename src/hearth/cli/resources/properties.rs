//! `hearth property`: cluster-wide system properties.

use std::path::Path;

use clap::ArgMatches;
use hearth_rest::handlers as api;
use serde_json::json;

use super::Resource;
use crate::cli::request::{self, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, verb};
use crate::cli::{Failure, prompt, property_units};

pub(crate) static SYSTEM_PROPERTIES: Resource = Resource {
    name: "property",
    aliases: &[],
    about: "Manage system properties: settings that all nodes share",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List system properties", &api::properties::LIST)
        .columns(&[("KEY", "key"), ("VALUE", "value")]),
    verb(
        "show",
        "Print the value of a property",
        &api::properties::GET,
    )
    .overrides(&[("{propertyKey}", |arg| arg.value_name("KEY"))])
    .prints("value"),
    verb(
        "set",
        "Set a property; use - as the value to read a secret from standard input",
        &api::properties::CREATE,
    )
    .named(&["/key", "/value"])
    .only(&[])
    .overrides(&[("/value", |arg| {
        arg.help("The value; a known size or duration can have a unit, such as 50MB or 10m")
    })])
    .also(&[&api::properties::UPDATE])
    .run(set),
    verb(
        "delete",
        "Delete properties, including their children (KEY.*)",
        &api::properties::DELETE,
    )
    .overrides(&[("{propertyKey}", |arg| arg.value_name("KEY"))])
    .for_each()
    .care(ConfirmPolicy::Ask),
];

fn set(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let key = text(matches, "/key").unwrap_or_default();
    let value = match text(matches, "/value").unwrap_or_default() {
        value if value == "-" => prompt::password_from_file(Path::new("-"))?,
        value => property_units::stored(&key, value)?,
    };
    let request = request::to(verb.endpoint);
    shell
        .client
        .execute(&request.json(&json!({ "key": key, "value": value })))?;
    shell.done(verb.name, &key);
    Ok(())
}

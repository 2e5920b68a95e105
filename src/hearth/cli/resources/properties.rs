//! `hearth property`: cluster-wide system properties.

use std::path::Path;

use clap::{Arg, ArgMatches};
use hearth_rest::handlers as api;
use serde_json::json;

use super::Resource;
use crate::cli::confirmation::confirm;
use crate::cli::request::{self, text, texts};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, verb};
use crate::cli::{Failure, prompt, property_units};

pub(crate) static SYSTEM_PROPERTIES: Resource = Resource {
    name: "property",
    about: "Manage system properties: settings that all nodes share",
    verbs: VERBS,
};

const KEY: &str = "-key";
const VALUE: &str = "-value";

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List system properties",
        &api::properties::LIST_EFFECTIVE,
    )
    .also(&[&api::properties::LIST])
    .columns(&[("KEY", "key"), ("VALUE", "value")]),
    verb(
        "show",
        "Print the value of a property",
        &api::properties::GET_ONE,
    )
    .also(&[&api::properties::GET])
    .overrides(&[("{propertyKey}", |arg| arg.value_name("KEY"))])
    .prints("value"),
    verb(
        "set",
        "Set a property; use - as the value to read a secret from standard input",
        &api::properties::PATCH,
    )
    .also(&[&api::properties::CREATE, &api::properties::UPDATE])
    .more(key_and_value)
    .run(set),
    verb(
        "delete",
        "Delete properties, including their children (KEY.*)",
        &api::properties::DELETE_ONE,
    )
    .also(&[&api::properties::DELETE])
    .without(&["?recursive"])
    .overrides(&[("{propertyKey}", |arg| arg.value_name("KEY"))])
    .for_each()
    .care(ConfirmPolicy::Ask)
    .run(delete),
];

fn key_and_value() -> Vec<Arg> {
    let key = Arg::new(KEY).value_name("KEY").help("The key");
    let value = Arg::new(VALUE)
        .value_name("VALUE")
        .allow_negative_numbers(true)
        .help("The value; a known size or duration can have a unit, such as 50MB or 10m");
    vec![key.required(true), value.required(true)]
}

fn set(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let key = text(matches, KEY).unwrap_or_default();
    let value = match text(matches, VALUE).unwrap_or_default() {
        value if value == "-" => prompt::password_from_file(Path::new("-"))?,
        value => property_units::stored(&key, value)?,
    };

    let request = request::from_args(verb.endpoint, matches, &[])?;
    shell
        .client
        .execute(&request.json(&json!({ &key: value })))?;
    shell.done(verb.name, &key);
    Ok(())
}

fn delete(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let keys = texts(matches, "{propertyKey}");
    confirm(shell, verb, matches, &keys)?;

    request::for_each(shell, verb, &keys, |key| {
        let mut request = request::to_item(verb.endpoint, |_| Some(key.to_owned()))?;
        request.path += &request::query(verb.endpoint, matches, &[])?;
        shell.client.execute(&request.with("recursive=true"))?;
        Ok(())
    })
}

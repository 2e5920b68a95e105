//! `hearth property`: cluster-wide system properties.

use std::path::Path;

use clap::ArgMatches;
use serde_json::{Value, json};

use crate::cli::Failure;
use crate::cli::prompt;
use crate::cli::request::{path, question, text};
use crate::cli::shell::Shell;
use crate::cli::verb::{Care, Resource, Verb, delete, get, post, put, verb};

const PROPERTIES: &str = "/system/properties";
const PROPERTY: &str = "/system/properties/{propertyKey}";

pub static PROPERTIES_OF_SYSTEM: Resource = Resource {
    name: "property",
    about: "Manage system properties: settings that all nodes share",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List system properties", get(PROPERTIES))
        .columns(&[("KEY", "key"), ("VALUE", "value")]),
    verb("get", "Print the value of a property", get(PROPERTY)).run(value),
    verb(
        "set",
        "Set a property; use - as the value to read a secret from standard input",
        post(PROPERTIES),
    )
    .named(&["key", "value"])
    .only(&["key", "value"])
    .also(&[put(PROPERTY)])
    .run(set),
    verb(
        "delete",
        "Delete properties, including their children (KEY.*)",
        delete(PROPERTY),
    )
    .for_each()
    .care(Care::Ask),
];

/// Prints the value alone, for scripts.
fn value(shell: &Shell, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let path = path(verb.target, |id| text(matches, id))?;
    let answer = shell.client.ask(&question(verb.target, &path)?)?;
    if !shell.output.is_for_people() {
        return shell.output.record(answer.reader());
    }
    let property: Value = answer.json()?;
    let value = property["value"].as_str().unwrap_or_default();
    shell.output.copy(value.as_bytes())
}

fn set(shell: &Shell, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let key = text(matches, "key").unwrap_or_default();
    let value = match text(matches, "value").unwrap_or_default() {
        value if value == "-" => prompt::password_in(Path::new("-"))?,
        value => value,
    };
    let asked = question(verb.target, &path(verb.target, |_| None)?)?;
    shell
        .client
        .ask(&asked.json(&json!({ "key": key, "value": value })))?;
    shell.done(verb, &key);
    Ok(())
}

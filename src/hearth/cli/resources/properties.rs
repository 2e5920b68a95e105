//! `hearth property`: cluster-wide system properties.

use std::path::Path;

use clap::ArgMatches;
use serde_json::{Value, json};

use super::Resource;
use crate::cli::Failure;
use crate::cli::prompt;
use crate::cli::request::{build_request, path, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, post, put, verb};

const PROPERTIES: &str = "/system/properties";
const PROPERTY: &str = "/system/properties/{propertyKey}";

pub(crate) static SYSTEM_PROPERTIES: Resource = Resource {
    name: "property",
    aliases: &[],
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
    .care(ConfirmPolicy::Ask),
];

/// Prints the value alone, for scripts.
fn value(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let path = path(verb.target, |id| text(matches, id))?;
    let response = shell.client.execute(&build_request(verb.target, &path)?)?;
    if !shell.output.is_human_readable() {
        return shell.output.record(response.reader());
    }
    let property: Value = response.json()?;
    let value = property["value"].as_str().unwrap_or_default();
    shell.output.copy(value.as_bytes())
}

fn set(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let key = text(matches, "key").unwrap_or_default();
    let value = match text(matches, "value").unwrap_or_default() {
        value if value == "-" => prompt::password_from_file(Path::new("-"))?,
        value => value,
    };
    let request = build_request(verb.target, &path(verb.target, |_| None)?)?;
    let response = shell
        .client
        .execute(&request.json(&json!({ "key": key, "value": value })))?;
    if let Some(warning) = response.header(ureq::http::header::WARNING) {
        eprintln!(
            "hearth: warning: {}",
            warning.split('"').nth(1).unwrap_or(&warning)
        );
    }
    shell.done(verb.name, &key);
    Ok(())
}

//! `hearth component`: external components (XEP-0114).

use std::path::PathBuf;

use clap::{Arg, ArgMatches, value_parser};

use super::Resource;
use crate::cli::request::{send_json, string_fields, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, post, put, verb};
use crate::cli::{Failure, prompt};

const ALL: &str = "/components";
const ONE: &str = "/components/{component}";
const NAME: &str = "name";
const SECRET_FILE: &str = "secret-file";

pub(crate) static COMPONENTS: Resource = Resource {
    name: "component",
    aliases: &[],
    about: "Manage external components (XEP-0114), such as gateways and bots",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List components, with their connection and queue",
        get(ALL).own(),
    )
    .columns(&[
        ("NAME", "name"),
        ("DOMAIN", "domain"),
        ("CONNECTED", "connected"),
        ("NODE", "node"),
        ("QUEUED", "queued"),
    ]),
    verb("show", "Show a component", get(ONE).own()),
    verb("create", "Register a component", post(ALL).own())
        .more(create_arguments)
        .run(send_secret),
    verb(
        "set-secret",
        "Change the secret of a component, and close its connection",
        put(ONE).own(),
    )
    .more(|| vec![secret_file()])
    .run(send_secret),
    verb(
        "allow-upload",
        "Let a component upload files",
        put(ONE).own(),
    )
    .run(|shell, verb, matches| set_upload(shell, verb, matches, true)),
    verb(
        "forbid-upload",
        "Stop a component from uploading files",
        put(ONE).own(),
    )
    .run(|shell, verb, matches| set_upload(shell, verb, matches, false)),
    verb(
        "delete",
        "Delete components, and the messages that wait for them",
        delete(ONE).own(),
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
];

fn create_arguments() -> Vec<Arg> {
    let name = Arg::new(NAME)
        .value_name("NAME")
        .required(true)
        .help("A label such as irc, or a subdomain in full");
    vec![name, secret_file()]
}

fn secret_file() -> Arg {
    Arg::new(SECRET_FILE)
        .long(SECRET_FILE)
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .help("Read the component's secret from the first line of this file instead of prompting; - for standard input")
}

fn read_secret(matches: &ArgMatches) -> Result<String, Failure> {
    if let Some(file) = matches.get_one::<PathBuf>(SECRET_FILE) {
        return prompt::password_from_file(file);
    }
    if !prompt::is_interactive() {
        let advice = format!("use --{SECRET_FILE}, with - for standard input");
        return Err(format!("cannot prompt for a secret without a terminal: {advice}").into());
    }
    let secret = prompt::password("Secret of the component:")?;
    if secret != prompt::password("Again:")? {
        return Err("the secrets do not match".into());
    }
    Ok(secret)
}

fn send_secret(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let mut body = string_fields(matches, &[NAME]);
    body.insert("secret".to_owned(), read_secret(matches)?.into());
    send_json(shell, verb, matches, body)?;
    let name = text(matches, NAME).or_else(|| text(matches, "{component}"));
    shell.done(verb.name, &name.unwrap_or_default());
    Ok(())
}

fn set_upload(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    is_allowed: bool,
) -> Result<(), Failure> {
    let body = [("upload".to_owned(), is_allowed.into())];
    send_json(shell, verb, matches, body.into_iter().collect())?;
    shell.done(verb.name, &text(matches, "{component}").unwrap_or_default());
    Ok(())
}

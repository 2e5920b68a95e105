//! `hearth rule`: the communication rules, and the check of who may contact whom.

use std::path::PathBuf;

use clap::{Arg, ArgMatches, value_parser};
use serde_json::{Map, Value};

use super::Resource;
use crate::cli::Failure;
use crate::cli::arguments::{FILE, boolean};
use crate::cli::request::{send_json, string_fields, text};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, patch, post, put, verb};

const ALL: &str = "/communication-rules";
const ONE: &str = "/communication-rules/{rule}";
const ACTION: &str = "action";
const FROM: &str = "from";
const TO: &str = "to";
const POSITION: &str = "position";
const ENABLED: &str = "enabled";
const DESCRIPTION: &str = "description";

pub(crate) static COMMUNICATION_RULES: Resource = Resource {
    name: "rule",
    aliases: &[],
    about: "Allow or deny contact between users, groups and domains",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List the rules, in the order in which they are tried",
        get(ALL).own(),
    )
    .columns(&[
        ("ID", "id"),
        ("POSITION", POSITION),
        ("ACTION", ACTION),
        ("FROM", FROM),
        ("TO", TO),
        ("ENABLED", ENABLED),
        ("DESCRIPTION", DESCRIPTION),
    ]),
    verb(
        "add",
        "Add a rule, by default at the end, and print its id",
        post(ALL).own(),
    )
    .more(|| arguments(|id| Arg::new(id).required(true)))
    .run(add),
    verb("update", "Change, move or disable a rule", patch(ONE).own())
        .more(|| arguments(option))
        .run(update),
    verb("delete", "Delete rules", delete(ONE).own())
        .for_each()
        .care(ConfirmPolicy::Ask),
    verb(
        "replace",
        "Replace all rules at once with those in a file",
        put(ALL).own(),
    )
    .more(|| vec![file()]),
    verb(
        "check",
        "Show whether one user may contact another, and by which rule",
        get("/communication-rules/check").own(),
    )
    .named(&["?from", "?to"]),
];

fn option(id: &'static str) -> Arg {
    Arg::new(id).long(id)
}

/// `essential` creates the arguments that a new rule must have.
fn arguments(essential: fn(&'static str) -> Arg) -> Vec<Arg> {
    vec![
        essential(ACTION)
            .value_name("ACTION")
            .value_parser(["allow", "deny"])
            .help("Whether the senders may contact the recipients"),
        essential(FROM)
            .value_name("FROM")
            .help("The senders: anyone, guests, user:NAME, user:JID, group:NAME or domain:NAME"),
        essential(TO)
            .value_name("TO")
            .help("The recipients, in the same notation"),
        option(POSITION)
            .value_name("N")
            .value_parser(value_parser!(u32).range(1..))
            .help("Position in the list, from 1; the first rule that matches decides"),
        boolean(option(ENABLED)).help("Whether the rule applies"),
        option(DESCRIPTION)
            .value_name("TEXT")
            .help("A note for administrators"),
    ]
}

fn file() -> Arg {
    Arg::new(FILE)
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .required(true)
        .help("JSON as printed by `hearth rule list --json`; - for standard input")
}

fn body(matches: &ArgMatches) -> Map<String, Value> {
    let mut body = string_fields(matches, &[ACTION, FROM, TO, DESCRIPTION]);
    if let Some(&position) = matches.get_one::<u32>(POSITION) {
        body.insert(POSITION.to_owned(), position.into());
    }
    if let Some(&is_enabled) = matches.get_one::<bool>(ENABLED) {
        body.insert(ENABLED.to_owned(), is_enabled.into());
    }
    body
}

fn add(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let response = send_json(shell, verb, matches, body(matches))?;
    shell.done(verb.name, "");
    shell.output.record(response.reader())
}

fn update(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    send_json(shell, verb, matches, body(matches))?;
    shell.done(verb.name, &text(matches, "{rule}").unwrap_or_default());
    Ok(())
}

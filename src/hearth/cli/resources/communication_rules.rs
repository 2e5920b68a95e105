//! `hearth rule`: the communication rules, and the check of who may contact whom.

use std::path::PathBuf;

use clap::{Arg, value_parser};
use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::arguments::FILE;
use crate::cli::verb::{ConfirmPolicy, Override, Verb, verb};

pub(crate) static COMMUNICATION_RULES: Resource = Resource {
    name: "rule",
    about: "Allow or deny contact between users, groups and domains",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List the rules, in the order in which they are tried",
        &api::communication_rules::LIST,
    )
    .columns(&[
        ("ID", "id"),
        ("POSITION", "position"),
        ("ACTION", "action"),
        ("FROM", "from"),
        ("TO", "to"),
        ("ENABLED", "enabled"),
        ("DESCRIPTION", "description"),
    ]),
    verb(
        "create",
        "Add a rule, by default at the end, and print its id",
        &api::communication_rules::ADD,
    )
    .named(&["/action", "/from", "/to"])
    .without(&["/id"])
    .overrides(HELP),
    verb(
        "edit",
        "Change, move or disable a rule",
        &api::communication_rules::UPDATE,
    )
    .overrides(HELP),
    verb("delete", "Delete rules", &api::communication_rules::DELETE)
        .for_each()
        .care(ConfirmPolicy::Ask),
    verb(
        "replace",
        "Replace all rules at once with those in a file",
        &api::communication_rules::REPLACE,
    )
    .only(&[])
    .more(|| vec![file()]),
    verb(
        "check",
        "Show whether one user may contact another, and by which rule",
        &api::communication_rules::CHECK,
    )
    .named(&["?from", "?to"]),
];

const HELP: &[Override] = &[
    ("/from", |arg| {
        arg.help("The senders: anyone, guests, user:NAME, user:JID, group:NAME or domain:NAME")
    }),
    ("/enabled", |arg| arg.help("Whether the rule applies")),
];

fn file() -> Arg {
    Arg::new(FILE)
        .value_name("FILE")
        .value_parser(value_parser!(PathBuf))
        .required(true)
        .help("JSON as printed by `hearth rule list --json`; - for standard input")
}

//! `hearth federation`: the rules for other servers, the links to them, and a connection test.

use clap::ArgMatches;
use hearth_rest::bodies::federation::{FederationCheck, FederationCheckStep};
use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::output::sanitize;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, verb};
use crate::cli::{Failure, Status, refusal, request};

pub(crate) static FEDERATION: Resource = Resource {
    name: "federation",
    about: "Allow other XMPP servers, and check the connections to them",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "check",
        "Connect to another server step by step, and report the step that fails",
        &api::federation::CHECK,
    )
    .named(&["/domain"])
    .run(check),
    verb(
        "links",
        "List the links to other servers, with their queues and last errors",
        &api::federation::LIST_LINKS,
    )
    .columns(&[
        ("DOMAIN", "domain"),
        ("FROM", "localDomain"),
        ("STATE", "state"),
        ("SINCE", "since"),
        ("QUEUED", "queued"),
        ("STEP", "error.step"),
        ("ERROR", "error.message"),
    ]),
    verb(
        "domain list",
        "List the rules",
        &api::federation::LIST_RULES,
    )
    .columns(&[
        ("DOMAIN", "domain"),
        ("POLICY", "policy"),
        ("DIALBACK", "dialback"),
    ]),
    verb(
        "domain show",
        "Show the rule for a domain",
        &api::federation::GET_RULE,
    ),
    verb(
        "domain set",
        "Create or replace the rule for a domain and its subdomains",
        &api::federation::SET_RULE,
    )
    .overrides(&[("/policy", |arg| arg.required(true))]),
    verb(
        "domain delete",
        "Delete the rules for domains",
        &api::federation::DELETE_RULE,
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
];

/// The usual timeout of a request is more than twice what a check can take.
fn check(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    match request::report(shell, verb, matches, format_steps)?.ok {
        true => Ok(()),
        // The printed steps already explain the failure.
        false => Err(refusal(Status::Failed, "")),
    }
}

/// A message can quote the other server, so its control characters are escaped.
fn format_steps(report: &FederationCheck) -> String {
    let line = |step: &FederationCheckStep| {
        let (name, message) = (sanitize(&step.step), sanitize(&step.message));
        let verdict = if step.ok { "ok" } else { "FAIL" };
        format!("{verdict:<5}{name:<16}{message}")
    };
    report.steps.iter().map(line).collect::<Vec<_>>().join("\n")
}

//! `hearth audit`: reads and verifies the audit log.

use std::time::Duration;

use clap::ArgMatches;
use serde_json::Value;

use super::Resource;
use crate::cli::Failure;
use crate::cli::request::{self, build_request, path};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, get, verb};

const LOG: &str = "/logs/security";
/// How often `follow` polls for new entries.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The number of entries fetched per request.
const PAGE_SIZE: usize = 1000;

pub static AUDIT: Resource = Resource {
    name: "audit",
    aliases: &[],
    about: "Read the security audit log",
    verbs: VERBS,
};

const COLUMNS: &[(&str, &str)] = &[
    ("ENTRY", "logId"),
    ("TIME", "timestamp"),
    ("USER", "username"),
    ("NODE", "node"),
    ("WHAT", "summary"),
    ("DETAILS", "details"),
];

static VERBS: &[Verb] = &[
    verb("list", "List entries, newest first", get(LOG)).columns(COLUMNS),
    verb("follow", "Print new entries as they are written", get(LOG))
        .columns(COLUMNS)
        .run(follow),
    verb(
        "verify",
        "Verify the log's hash chain; the exit status is 1 if it was tampered with",
        get("/audit/verification").own(),
    )
    .run(verify),
];

fn verify(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let checked: Value = request::fetch(shell, verb, matches)?.json()?;
    if checked["intact"] != true {
        let reason = checked["error"].as_str().unwrap_or_default();
        return Err(reason.to_owned().into());
    }
    if !shell.output.is_human_readable() {
        return shell.output.record(checked.to_string().as_bytes());
    }
    let message = format!("the hash chain of {} entries is intact", checked["entries"]);
    shell.output.copy(message.as_bytes())
}

/// Polls for new entries, and uses their ids to print each only once.
fn follow(shell: &CommandContext, verb: &Verb, _: &ArgMatches) -> Result<(), Failure> {
    let newest = |limit: usize| -> Result<Vec<Value>, Failure> {
        let path = path(verb.target, |_| None)? + &format!("?limit={limit}");
        let page: Value = shell
            .client
            .execute(&build_request(verb.target, &path)?)?
            .json()?;
        Ok(page["logs"].as_array().cloned().unwrap_or_default())
    };
    let number = |entry: &Value| entry["logId"].as_u64().unwrap_or(0);
    let mut last = newest(1)?.first().map_or(0, number);
    loop {
        std::thread::sleep(POLL_INTERVAL);
        let mut entries = newest(PAGE_SIZE)?;
        entries.retain(|entry| number(entry) > last);
        entries.reverse();
        for entry in &entries {
            last = number(entry);
            shell.output.line(entry, verb.columns)?;
        }
    }
}

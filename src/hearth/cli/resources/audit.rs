//! `hearth audit`: reads and verifies the audit log.

use std::time::Duration;

use clap::ArgMatches;
use hearth_rest::bodies::audit::AuditVerification;
use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::Failure;
use crate::cli::arguments::{SINCE, UNTIL};
use crate::cli::failure::{Status, refusal, status_of};
use crate::cli::request::{self, fetch, parse};
use crate::cli::responses::{AuditEntry, AuditLog, Received};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, verb};

/// How often `follow` polls for new entries.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The number of entries fetched per request.
const PAGE_SIZE: usize = 1000;

type Entry = Received<AuditEntry>;

pub(crate) static AUDIT: Resource = Resource {
    name: "audit",
    about: "Read the security audit log",
    verbs: VERBS,
};

const COLUMNS: &[(&str, &str)] = &[
    ("ENTRY", "logId"),
    ("TIME", "timestamp"),
    ("USER", "username"),
    ("NODE", "node"),
    ("SUMMARY", "summary"),
    ("DETAILS", "details"),
];

static VERBS: &[Verb] = &[
    verb("list", "List entries, newest first", &api::audit::LIST)
        .overrides(&[SINCE, UNTIL])
        .columns(COLUMNS),
    verb(
        "follow",
        "Print new entries as they are written",
        &api::audit::LIST,
    )
    .overrides(&[SINCE, UNTIL])
    .ignored(&["?offset", "?limit", "?sort"])
    .columns(COLUMNS)
    .run(follow),
    verb(
        "verify",
        "Verify the log's hash chain; the exit status is 1 if it was tampered with",
        &api::audit::VERIFICATION,
    )
    .quiet("entries")
    .run(verify),
];

fn verify(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let (checked, json): (AuditVerification, _) = parse(fetch(shell, verb, matches)?)?;
    if !checked.intact {
        return Err(checked.error.unwrap_or_default().into());
    }
    let entries = checked.entries.unwrap_or_default();
    let message = format!("the hash chain of {entries} entries is intact");
    request::print(shell, verb, &json, &message)
}

/// Polls for new entries, and prints each once, in order.
fn follow(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    if matches.contains_id("?filter") {
        return Err(refusal(
            Status::Usage,
            "--filter works only with `audit list`; use --user, or filter the output",
        ));
    }

    // The node does not filter, because only consecutive ids show that no entry is missing.
    let user = request::text(matches, "?username");
    let time = |id| matches.get_one::<i64>(id).copied();
    let period = time(SINCE.0).unwrap_or(i64::MIN)..=time(UNTIL.0).unwrap_or(i64::MAX);
    let print = |entry: &Entry| {
        let is_by_user = user.is_none() || entry.fields.username == user;
        match is_by_user && period.contains(&entry.fields.timestamp) {
            true => shell.output.line(&entry.json, verb.columns),
            false => Ok(()),
        }
    };

    let fetch = |offset: usize, limit: usize| -> Result<Vec<Entry>, Failure> {
        let request = request::to(verb.endpoint).with(&format!("offset={offset}&limit={limit}"));
        let page: AuditLog = shell.client.execute(&request)?.json()?;
        Ok(page.logs)
    };

    let mut last = fetch(0, 1)?.first().map_or(0, id);
    loop {
        std::thread::sleep(POLL_INTERVAL);
        let fetch_page = |offset| retry_while_unavailable(|| fetch(offset, PAGE_SIZE));
        last = catch_up(last, fetch_page, print)?;
    }
}

fn retry_while_unavailable<T>(request: impl Fn() -> Result<T, Failure>) -> Result<T, Failure> {
    let mut is_reported = false;
    loop {
        match request() {
            Err(failure) if status_of(&failure) == Status::Unavailable => {
                if !std::mem::replace(&mut is_reported, true) {
                    eprintln!("hearth: no node is responding; retrying");
                }
                std::thread::sleep(POLL_INTERVAL);
            }
            result => return result,
        }
    }
}

fn id(entry: &Entry) -> u64 {
    entry.fields.log_id
}

/// Prints all entries after the id `last`, oldest first, and returns the new value of `last`.
///
/// `fetch` returns the page at an offset from the newest entry, newest first. New entries shift the
/// offsets, but ids are consecutive, so a page is printed only if it connects to `last` or nothing
/// older exists. At most two pages are in memory.
fn catch_up(
    mut last: u64,
    mut fetch: impl FnMut(usize) -> Result<Vec<Entry>, Failure>,
    mut print: impl FnMut(&Entry) -> Result<(), Failure>,
) -> Result<u64, Failure> {
    let mut offset = 0;
    // The previous page and its offset, while searching backwards for `last`.
    let mut newer: Option<(usize, Vec<Entry>)> = None;
    loop {
        let mut page = fetch(offset)?;
        match (page.last().map(id), newer.take()) {
            (Some(oldest), _) if oldest > last.saturating_add(1) => {
                let next = offset + page.len();
                newer = Some((offset, page));
                offset = next;
                continue;
            }
            (Some(_), _) => {}
            (None, Some(oldest_page)) => {
                if last > 0 {
                    eprintln!("hearth: some entries after {last} are no longer in the audit log");
                }
                (offset, page) = oldest_page;
            }
            (None, None) => return Ok(last),
        }
        for entry in page.iter().rev() {
            if id(entry) > last {
                print(entry)?;
                last = id(entry);
            }
        }
        if offset == 0 {
            return Ok(last);
        }
        // Pages overlap by half, so that the next one still connects if entries arrive meanwhile.
        offset = offset.saturating_sub(page.len().div_ceil(2));
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::ops::RangeInclusive;

    use serde_json::json;

    use super::*;

    /// The ids printed after `last`, from a log that grows by `growth` entries after each request,
    /// up to 20,000.
    fn printed(last: u64, log: RangeInclusive<u64>, page_size: usize, growth: u64) -> Vec<u64> {
        let (oldest, mut newest) = log.into_inner();
        let fetch = |offset: usize| -> Result<Vec<Entry>, Failure> {
            let ids = (oldest..=newest).rev().skip(offset).take(page_size);
            let page = ids.map(|id| json!({ "logId": id, "timestamp": 0 }));
            let page = serde_json::from_value(page.collect())?;
            newest = (newest + growth).min(20_000);
            Ok(page)
        };
        let mut ids = Vec::new();
        let reached = catch_up(last, fetch, |entry| {
            ids.push(id(entry));
            Ok(())
        });
        assert_eq!(reached.unwrap(), ids.last().copied().unwrap_or(last));
        ids
    }

    #[test]
    fn a_backlog_of_several_pages_is_printed_completely_and_in_order() {
        // `limits.audit_entries` can make pages smaller than requested.
        for page_size in [PAGE_SIZE, 7, 1] {
            for newest in [5, 6, 1005, 1006, 3500] {
                let expected: Vec<u64> = (6..=newest).collect();
                assert_eq!(printed(5, 1..=newest, page_size, 0), expected);
            }
        }
    }

    #[test]
    fn entries_that_arrive_between_pages_cause_no_gaps_or_duplicates() {
        for growth in [1, 300, 700, 1500] {
            let ids = printed(5, 1..=3500, PAGE_SIZE, growth);
            let newest = *ids.last().unwrap();
            assert!(newest >= 3500);
            assert_eq!(ids, (6..=newest).collect::<Vec<u64>>());
        }
    }

    #[test]
    fn an_outage_is_waited_for_but_a_refusal_is_not() {
        let statuses = std::cell::RefCell::new(vec![Status::NotAllowed, Status::Unavailable]);
        let request = || Err::<(), _>(refusal(statuses.borrow_mut().pop().unwrap(), "failed"));

        let failure = retry_while_unavailable(request).unwrap_err();

        assert_eq!(status_of(&failure), Status::NotAllowed);
    }

    #[test]
    fn after_deleted_entries_printing_resumes_at_the_oldest_one() {
        let expected: Vec<u64> = (100..=2500).collect();
        assert_eq!(printed(5, 100..=2500, PAGE_SIZE, 0), expected);
    }
}

//! Compliance search: finds messages across all users and rooms.
//!
//! A search reads the archive through in bounded steps. Its whole state is in a signed cursor, so any node can run the next
//! step, and a caller cancels a search by not continuing it.
//!
//! ```text
//! criteria   what to search for
//! query      the syntax of the search text
//! gaps       what a search does not cover
//! cursor     what is left to read
//! scanner    one step
//! parties    who wrote a record to whom
//! found      a result
//! report     results as CSV or as a transcript
//! download   a report as a stream
//! ```

mod criteria;
mod cursor;
mod download;
mod found;
mod gaps;
mod parties;
mod query;
mod report;
mod scanner;

use std::io;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::scopes::Area;
use hearth_state::messages::Audience;
use hearth_state::{Command, Refusal, audit};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

use self::criteria::Filter;
pub use self::criteria::SearchCriteria;
use self::cursor::{Cursor, Signer};
pub use self::found::{FoundMessage, FoundType};
pub use self::report::{ReportFormat, ReportWriter};
use self::scanner::Scanner;
use super::timeline::Timeline;
use super::{ArchiveError, ArchiveManager, Presenter, Resolver};
use crate::common::backend::Request;
use crate::{AuditText, Caller, Invalid, ServiceError};

/// The maximum number of messages that one step returns.
pub const STEP_MAX: usize = 1000;

/// Limits concurrent steps. Users' archive queries have permits of their own, so they never wait for a search.
static STEPS: Semaphore = Semaphore::const_new(2);

/// The results of one step of a compliance search.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SearchStep {
    /// The matches of this step. Later steps may have more, even if this one has none.
    pub messages: Vec<FoundMessage>,
    /// How much of the period has been searched, in percent.
    pub progress: u64,
    /// The cursor for the next step; null once the search is complete.
    pub next: Option<String>,
    /// Reasons why the search may find less than expected, such as an unknown name or a period that was not archived.
    pub warnings: Vec<String>,
    /// The criteria as the server has understood them, one in each line.
    #[serde(default)]
    pub query: Vec<String>,
    /// The kinds of content that the search does not cover in any period.
    #[serde(default, rename = "notSearched")]
    pub not_searched: Vec<String>,
}

impl SearchStep {
    /// The parsed query and what is not searched, as sentences for people.
    pub fn scope(&self) -> Vec<String> {
        vec![
            format!("Query: {}.", self.query.join("; ")),
            format!("Not searched: {}.", self.not_searched.join("; ")),
        ]
    }
}

impl ArchiveManager {
    /// Runs one step of a search. Without a cursor in `after`, it starts a search and writes its audit entry.
    ///
    /// # Errors
    /// The caller may not read all archives, an argument is invalid, or the cluster is unavailable.
    pub async fn search(
        &self,
        caller: &Caller,
        criteria: &SearchCriteria,
        after: Option<&str>,
        limit: usize,
    ) -> Result<SearchStep, ServiceError> {
        check_access(caller)?;
        if !(1..=STEP_MAX).contains(&limit) {
            let rule = format!("limit must be an integer from 1 to {STEP_MAX}");
            return Err(Invalid::Request(rule).into());
        }
        let state = self.backend.read().await?;
        let filter = Filter::parse(criteria, self, &state)?;
        let (key, cluster) = (state.properties.cluster_key(), self.backend.backups.cluster);
        let mut signer = Signer::new(key, &(cluster, &caller.name, caller.via, criteria))?;
        if filter.text.as_ref().is_some_and(|text| text.has_operators) {
            signer.require_operators();
        }
        let cursor = after
            .map(|text| signer.verify(text, Timestamp::now()))
            .transpose()?;
        if cursor.is_none() {
            self.audit_search(caller, criteria).await?;
        }
        let (query, days) = (filter.describe(), self.retention_days_in(&state));
        let mut warnings = filter.warnings(&state, self.backend.domain());
        warnings.extend(gaps::unarchived(&filter, &state.messages));
        warnings.extend(gaps::untracked(&filter, &state.messages));
        let backend = Arc::clone(&self.backend);
        let work = move |all: &Presenter| -> io::Result<_> {
            let archive = all.resolver.archive.seen_by(Audience::Compliance);
            let scanner = Scanner {
                resolver: Resolver::new(&archive, backend.domain()),
                index: &backend.archive_index,
                timeline: Timeline {
                    table: &*backend.tables,
                    times: &archive.state.messages.times,
                    backfill: &archive.state.messages.backfill,
                },
                filter: &filter,
            };
            let mut cursor: Cursor = cursor.map_or_else(|| scanner.start(), Ok)?;
            let messages = scanner.step(&mut cursor, limit)?;
            let expired = gaps::expired(&filter, &archive.state.messages, &scanner.timeline, days)?;
            Ok((messages, cursor, expired))
        };
        let done = self.present_within(&STEPS, caller, state, work).await?;
        let (messages, cursor, expired) = done.map_err(ArchiveError::from)?;
        warnings.extend(expired);
        Ok(SearchStep {
            messages,
            progress: cursor.progress(),
            next: (cursor.remaining() > 0)
                .then(|| signer.sign(&cursor))
                .transpose()?,
            warnings,
            query,
            not_searched: gaps::not_searched(),
        })
    }

    /// The words are left out, because they may reveal the content of a message.
    async fn audit_search(
        &self,
        caller: &Caller,
        criteria: &SearchCriteria,
    ) -> Result<(), ServiceError> {
        let redacted = SearchCriteria {
            text: criteria.text.as_ref().map(|_| "(not recorded)".to_owned()),
            ..criteria.clone()
        };
        let text = AuditText::with_details("started a compliance search", redacted.describe());
        let request = Request::audited(caller, text, Command::Audit(audit::Command::WriteEntry));
        // With a repeated idempotency key, a caller could search newer messages without a new entry.
        self.backend.execute(request.with_key(None)).await
    }
}

fn check_access(caller: &Caller) -> Result<(), Refusal> {
    if !caller.has_scope(Area::Archive.read()) {
        return Err(Refusal::LacksScope(Area::Archive.read()));
    }
    match caller.account() {
        Some(_) => Err(Refusal::LimitedToAccount),
        None => Ok(()),
    }
}

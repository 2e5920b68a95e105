//! Compliance search: finds messages across all users and rooms.
//!
//! A search reads the archive through in bounded steps. Its whole state is in a signed cursor, so any node can run the next
//! step, and a caller cancels a search by not continuing it.
//!
//! ```text
//! criteria   what to search for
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
mod parties;
mod report;
mod scanner;

use std::io;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::scopes::Area;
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
use crate::backend::Request;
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
    /// Reasons why the search may find less than expected, such as a name that no account has.
    pub warnings: Vec<String>,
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
        let signer = Signer::new(key, &(cluster, &caller.name, caller.via, criteria))?;
        let cursor = after
            .map(|text| signer.verify(text, Timestamp::now()))
            .transpose()?;
        if cursor.is_none() {
            self.audit_search(caller, criteria).await?;
        }
        let warnings = filter.warnings(&state, self.backend.domain());
        let backend = Arc::clone(&self.backend);
        let work = move |all: &Presenter| -> io::Result<_> {
            let archive = all.resolver.archive.listed();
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
            Ok((messages, cursor))
        };
        let done = self.present_within(&STEPS, caller, state, work).await?;
        let (messages, cursor) = done.map_err(ArchiveError::from)?;
        Ok(SearchStep {
            messages,
            progress: cursor.progress(),
            next: (cursor.remaining() > 0)
                .then(|| signer.sign(&cursor))
                .transpose()?,
            warnings,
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

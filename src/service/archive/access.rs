//! Reads archives on behalf of API callers and administrators. Such reads are audited.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use hearth_base::jid::{Jid, Localpart};
use hearth_base::scopes::Area;
use hearth_state::{Command, Refusal, audit};

use super::{ArchiveError, ArchiveManager, ChatMessage, Content, Owner, Query};
use crate::backend::Request;
use crate::{AuditText, Caller, Invalid, ServiceError};

/// For how long a node does not audit the same read again, so that polling and paging do not flood
/// the audit log.
const AUDIT_INTERVAL: Duration = Duration::from_secs(3600);
/// The maximum number of remembered reads. Beyond it, all are forgotten and audited again.
const REMEMBERED_MAX: usize = 10_000;

/// The caller's name and address, and a digest of the audit text.
type Read = (String, IpAddr, uuid::Uuid);

#[derive(Default)]
pub(super) struct AuditedReads(Mutex<HashMap<Read, Instant>>);

/// One page of an archive, in the order of the query.
pub struct MessagePage {
    pub messages: Vec<ChatMessage>,
    /// The archive id at which the next page continues.
    pub next: Option<String>,
}

impl ArchiveManager {
    /// Parses the `with` filter of a query: a JID, or the name of a local user.
    ///
    /// # Errors
    /// It is neither.
    pub fn contact(&self, text: &str) -> Result<Jid, Invalid> {
        let domain = self.backend.domain();
        let jid = match text.contains('@') || *domain == text {
            true => Jid::parse(text),
            false => Localpart::parse(text).map(|user| self.backend.jid(&user).into()),
        };
        jid.map_err(|_| Invalid::Jid(text.to_owned()))
    }

    /// Reads the messages that people wrote, without receipts and markers. The page continues from
    /// the archive id `cursor`, in the direction of the query.
    ///
    /// # Errors
    /// The caller may not read archives, the cursor is unknown, or the cluster is unavailable.
    pub async fn read_messages(
        &self,
        caller: &Caller,
        owner: Owner,
        mut query: Query,
        cursor: Option<&str>,
    ) -> Result<MessagePage, ServiceError> {
        self.audit_read(caller, audit_text(&owner, &query)).await?;
        if let Some(cursor) = cursor {
            let number = self.ids(&*self.backend.read().await?).number(cursor);
            let number = number.ok_or(ArchiveError::Unknown)?;
            match query.from_end {
                true => query.before.push(number),
                false => query.after.push(number),
            }
        }
        query.only_listed = true;
        let is_newest_first = query.from_end;
        let mut page = self.page(owner, query).await??;
        if is_newest_first {
            page.messages.reverse();
        }
        let state = self.backend.local();
        let ids = self.ids(&state);
        let last = page.resume.or(page.messages.last().map(|(id, _)| *id));
        let shown = page.messages.iter();
        let shown = shown.map(|(id, one)| ChatMessage::new(&ids, *id, one, &Content::of(one)));
        Ok(MessagePage {
            messages: shown.collect(),
            next: last.filter(|_| !page.is_complete).map(|id| ids.of(id)),
        })
    }

    /// Checks that the caller may read messages, and writes the audit entry before it does.
    pub(crate) async fn audit_read(
        &self,
        caller: &Caller,
        text: AuditText,
    ) -> Result<(), ServiceError> {
        if !caller.has_scope(Area::Archive.read()) {
            return Err(Refusal::LacksScope(Area::Archive.read()).into());
        }
        let digest = uuid::Uuid::new_v5(&uuid::Uuid::nil(), format!("{text:?}").as_bytes());
        let read = (caller.name.clone(), caller.address, digest);
        let audited = || {
            self.audited
                .0
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        if audited()
            .get(&read)
            .is_some_and(|at| at.elapsed() < AUDIT_INTERVAL)
        {
            return Ok(());
        }
        let note = Command::Audit(audit::Command::Note);
        self.backend
            .execute(Request::audited(caller, text, note))
            .await?;
        let mut audited = audited();
        if audited.len() >= REMEMBERED_MAX {
            audited.clear();
        }
        audited.insert(read, Instant::now());
        Ok(())
    }
}

/// The search text is left out, because it may reveal the content of a message.
fn audit_text(owner: &Owner, query: &Query) -> AuditText {
    let verb = match query.text {
        Some(_) => "searched",
        None => "read",
    };
    let summary = match owner {
        Owner::User(user) => format!("{verb} the messages of user {user}"),
        Owner::Room(room, _) => format!("{verb} the messages of MUC room {room}"),
    };
    match &query.with {
        Some(with) => AuditText::with_details(summary, format!("with = {with}")),
        None => AuditText::new(summary),
    }
}

impl From<ArchiveError> for ServiceError {
    fn from(error: ArchiveError) -> Self {
        let rule = match error {
            ArchiveError::Unknown => {
                "after is not the id of a message in this archive; it may have expired".to_owned()
            }
            ArchiveError::TooMany => error.to_string(),
            // Another node can answer, and this one once it has repaired the damage.
            ArchiveError::IndexNotReady | ArchiveError::Damaged(_) => {
                return Self::Temporary(error.to_string());
            }
        };
        Invalid::Request(rule).into()
    }
}

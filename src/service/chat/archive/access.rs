//! Reads archives on behalf of API callers and administrators. Such reads are audited.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use hearth_base::jid::{Jid, Localpart};
use hearth_base::scopes::Area;
use hearth_base::sync::Mutex;
use hearth_state::messages::Purpose;
use hearth_state::rooms::Address;
use hearth_state::{Command, Refusal, audit};

use super::{
    ArchiveError, ArchiveManager, ChatMessage, Owner, PAGE_READS_MAX, Presenter, Query, Selection,
    Stored,
};
use crate::common::backend::Request;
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

    /// Reads a page of messages. It continues from the archive id `cursor`, in the direction of the query.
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
        self.check_query(caller, &owner, &query).await?;
        self.audit_read(caller, audit_text(&owner, &query)).await?;
        if let Some(cursor) = cursor {
            let number = self.ids(&*self.backend.read().await?).number(cursor);
            let number = number.ok_or(ArchiveError::Unknown)?;
            match query.from_end {
                true => query.before.push(number),
                false => query.after.push(number),
            }
        }
        let (is_newest_first, selection, is_search) =
            (query.from_end, query.selection, query.text.is_some());
        let page = self.page(owner, query).await??;
        let mut numbers: Vec<u64> = page.messages.iter().map(|(number, _)| *number).collect();
        if is_newest_first {
            numbers.reverse();
        }
        let mut next = page
            .resume
            .or(numbers.last().copied())
            .filter(|_| !page.is_complete);
        self.present(caller, self.backend.local(), move |presenter| {
            let (resolver, mut messages) = (&presenter.resolver, Vec::new());
            for number in numbers {
                let shown = show(presenter, number, selection, is_search);
                messages.extend(shown.map_err(ArchiveError::from)?);
                if resolver.reads() > PAGE_READS_MAX {
                    next = Some(number);
                    break;
                }
            }
            let next = next.map(|number| resolver.ids.of(number));
            Ok(MessagePage { messages, next })
        })
        .await
    }

    /// Reads the current state of a message, by the archive id of any of its versions.
    ///
    /// # Errors
    /// As [`Self::read_messages`].
    pub async fn read_message(
        &self,
        caller: &Caller,
        owner: Owner,
        id: String,
    ) -> Result<Option<ChatMessage>, ServiceError> {
        let state = self.backend.read().await?;
        self.viewer(caller).check(&state, &owner)?;
        self.audit_read(caller, audit_text(&owner, &Query::default()))
            .await?;
        self.present(caller, state, move |presenter| {
            let found = presenter.message(&owner, &id).map_err(ArchiveError::from)?;
            let current = found.map(|original| presenter.current(&original));
            Ok(current.transpose().map_err(ArchiveError::from)?)
        })
        .await
    }

    async fn check_query(
        &self,
        caller: &Caller,
        owner: &Owner,
        query: &Query,
    ) -> Result<(), ServiceError> {
        if caller.account().is_none() {
            return Ok(());
        }
        let (viewer, state) = (self.viewer(caller), self.backend.read().await?);
        if let (Owner::Room(room, _), Some(with)) = (owner, &query.with)
            && with.bare != *room
            && !viewer.sees_user(&with.bare)
            && !viewer.sees_real_jids(&state, room)
        {
            return Err(Refusal::LimitedToAccount.into());
        }
        Ok(viewer.check(&state, owner)?)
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
        let read = (caller.name.clone(), caller.address.ip(), digest);
        let audited = || self.audited.0.lock();
        if audited()
            .get(&read)
            .is_some_and(|at| at.elapsed() < AUDIT_INTERVAL)
        {
            return Ok(());
        }
        let note = Command::Audit(audit::Command::WriteEntry);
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

impl Presenter<'_> {
    /// The first version of the message with this archive id, if that archive has it.
    pub(crate) fn message(&self, owner: &Owner, id: &str) -> io::Result<Option<Stored>> {
        let found = self.resolver.by_id(id)?;
        let is_listed = |one: &Stored| {
            owner.has(&self.resolver.archive.state, one) && one.content().is_message()
        };
        let Some(found) = found.filter(is_listed) else {
            return Ok(None);
        };
        Ok(Some(self.resolver.original(&found)?.unwrap_or(found)))
    }
}

/// What a list has in place of one record. With current states, it has each message once: where its first
/// version is, or in a search, where its latest is.
fn show(
    presenter: &Presenter,
    number: u64,
    selection: Selection,
    is_search: bool,
) -> io::Result<Option<ChatMessage>> {
    let Some(one) = presenter.resolver.get(number)? else {
        return Ok(None);
    };
    if selection != Selection::Messages {
        return presenter.as_sent(&one).map(Some);
    }
    let is_correction = matches!(one.purpose(), Purpose::Correction(_));
    let original = is_correction.then(|| presenter.resolver.original(&one));
    let original = original.transpose()?.flatten();
    if original.is_some() && !is_search {
        return Ok(None);
    }
    let (message, latest) = presenter.current_version(&original.unwrap_or(one))?;
    Ok((!is_search || latest == number).then_some(message))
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
    let text = match &query.with {
        Some(with) => AuditText::with_details(summary, format!("with = {with}")),
        None => AuditText::new(summary),
    };

    match owner {
        Owner::User(user) => text.about_user(user),
        Owner::Room(room, _) => Address::of(room).iter().fold(text, AuditText::about_room),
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

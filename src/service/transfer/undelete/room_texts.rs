//! The history and the subject of an undeleted room.
//!
//! The backup's copies of these texts may have been retracted or erased since, so the archive decides.

use std::sync::Arc;

use hearth_base::telemetry::trace;
use hearth_state::messages::find_author_key;
use hearth_state::rooms::{GroupchatMessage, Subject};
use hearth_state::undeletions::{DeletedRoom, RoomId};
use hearth_xml::ns;

use super::planner::Planner;
use crate::ServiceError;
use crate::chat::archive::{
    ArchiveError, ArchiveManager, Content, IndexedMessage, Owner, PAGE_MAX, Query,
};
use crate::chat::rooms::HISTORY_LENGTH;

#[derive(Debug, thiserror::Error)]
pub(super) enum RebuildError {
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Service(#[from] ServiceError),
}

/// Replaces the room's history with the newest messages of its archive, and drops a subject that the archive lacks. Returns
/// the notes for the plan.
pub(super) async fn rebuild(
    archive: &ArchiveManager,
    planner: &Planner<'_>,
    room: &mut DeletedRoom,
) -> Result<Vec<String>, RebuildError> {
    room.history = read_history(archive, planner, &room.id).await?;

    // Only a subject that an occupant has set has a message in the archive.
    let Some(subject) = room.subject.as_ref().filter(|subject| subject.by.is_some()) else {
        return Ok(Vec::new());
    };
    if is_archived(archive, &room.id, subject).await? {
        return Ok(Vec::new());
    }

    room.subject = None;
    Ok(vec![
        "does not return: the subject, whose message is not in the archive".into(),
    ])
}

/// The room's last messages, oldest first, without those of erased accounts.
async fn read_history(
    archive: &ArchiveManager,
    planner: &Planner<'_>,
    room: &RoomId,
) -> Result<Vec<Arc<GroupchatMessage>>, RebuildError> {
    let page = archive.page(owner_of(room), newest_page()).await??;

    // A page lacks the index keys, which identify the authors, so each message is read again.
    let view = archive.open(Arc::new(planner.state.clone())).await?;
    let read = trace::spawn_blocking(move || {
        let found = page
            .messages
            .iter()
            .rev()
            .filter_map(|(id, _)| view.get(*id).transpose());
        let entries = found.filter_map(|found| found.map(history_entry).transpose());
        entries
            .take(HISTORY_LENGTH as usize)
            .collect::<Result<Vec<_>, _>>()
    });
    let mut history = read
        .await
        .map_err(ServiceError::internal)?
        .map_err(ArchiveError::from)?;

    history.retain(|one| !planner.is_erased(&one.from.bare));
    history.reverse();
    Ok(history)
}

/// Whether the archive still has the message that set this subject.
async fn is_archived(
    archive: &ArchiveManager,
    room: &RoomId,
    subject: &Subject,
) -> Result<bool, RebuildError> {
    let at_that_time = Query {
        start: Some(subject.at),
        end: Some(subject.at),
        ..newest_page()
    };
    let page = archive.page(owner_of(room), at_that_time).await??;

    Ok(page.messages.iter().any(|(_, message)| {
        let Content(stanza) = Content::of(message);
        stanza
            .child("subject", ns::CLIENT)
            .is_some_and(|text| *text.text() == *subject.text)
    }))
}

fn owner_of(room: &RoomId) -> Owner {
    Owner::Room(room.address.jid(), room.since)
}

fn newest_page() -> Query {
    Query {
        from_end: true,
        limit: PAGE_MAX,
        ..Query::default()
    }
}

fn history_entry(found: IndexedMessage) -> Option<Arc<GroupchatMessage>> {
    let content =
        Some(Content::of(&found.archived)).filter(|one| one.is_written() && !one.is_tombstone())?;
    let body = content
        .bodies()
        .next()
        .map(|body| Box::<str>::from(body.text()));
    Some(Arc::new(GroupchatMessage {
        id: found.id,
        nick: found.archived.message.from.resource?,
        from: found.archived.publisher?,
        body: body.filter(|body| !body.trim().is_empty())?,
        at: found.archived.at,
        author: find_author_key(&found.index_keys),
    }))
}

//! The history and the subject of an undeleted room.
//!
//! The backup's copies of these texts may have been retracted or erased since, so the archive decides.

use std::sync::Arc;

use hearth_base::telemetry::trace;
use hearth_state::messages::find_author_key;
use hearth_state::rooms::GroupchatMessage;
use hearth_state::undeletions::DeletedRoom;
use hearth_xml::ns;

use super::planner::Planner;
use crate::ServiceError;
use crate::archive::{
    ArchiveError, ArchiveManager, Content, IndexedMessage, Owner, PAGE_MAX, Query,
};
use crate::rooms::HISTORY_LENGTH;

#[derive(Debug, thiserror::Error)]
pub(super) enum RebuildError {
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Service(#[from] ServiceError),
}

/// Returns the notes for the plan.
pub(super) async fn rebuild(
    archive: &ArchiveManager,
    planner: &Planner<'_>,
    room: &mut DeletedRoom,
) -> Result<Vec<String>, RebuildError> {
    let owner = Owner::Room(room.id.address.jid(), room.id.since);
    let newest = Query {
        from_end: true,
        limit: PAGE_MAX,
        ..Query::default()
    };
    let page = archive.page(owner.clone(), newest.clone()).await??;
    let mut notes = Vec::new();
    // A page lacks the index keys, which identify the authors.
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
    room.history = read
        .await
        .map_err(ServiceError::internal)?
        .map_err(ArchiveError::from)?;
    room.history
        .retain(|one| !planner.is_erased(&one.from.bare));
    room.history.reverse();

    let Some(subject) = room.subject.clone().filter(|subject| subject.by.is_some()) else {
        return Ok(notes);
    };
    let at_that_time = Query {
        start: Some(subject.at),
        end: Some(subject.at),
        ..newest
    };
    let page = archive.page(owner, at_that_time).await??;
    let is_archived = page.messages.iter().any(|(_, message)| {
        let Content(stanza) = Content::of(message);
        stanza
            .child("subject", ns::CLIENT)
            .is_some_and(|text| *text.text() == *subject.text)
    });
    let removed = room.subject.take_if(|_| !is_archived);
    notes.extend(
        removed.map(|_| "does not return: the subject, whose message is not in the archive".into()),
    );
    Ok(notes)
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

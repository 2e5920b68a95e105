//! Turns feed entries into the change events that a caller may see.

use hearth_base::position::{Epoch, Position};
use hearth_base::scopes::{Area, Scope};
use hearth_state::changes::{ChangeKind, Entry, ItemChange, Kind};

use super::UnreadEntry;
use super::event::{CLOUDEVENTS_VERSION, ChangeEvent, source};
use crate::{Caller, DateTime};

/// The events that a caller has requested and is permitted to see.
pub struct Filter {
    kinds: Vec<Kind>,
    /// Whether the caller may see who made a change.
    sees_audit: bool,
    /// The caller's name: callers always see which changes were their own.
    caller_name: String,
}

impl Filter {
    /// Selects those of `kinds` that the caller may currently read. An empty `kinds` means all.
    pub fn permitted(kinds: &[Kind], caller: &Caller) -> Self {
        let all = Kind::ALL.into_iter().map(|(kind, ..)| kind);
        let is_wanted = |kind: &Kind| kinds.is_empty() || kinds.contains(kind);
        let (area, writes) = (Area::Audit, false);
        Self {
            kinds: all
                .filter(|kind| is_wanted(kind) && caller.has_scope(kind.scope()))
                .collect(),
            sees_audit: caller.has_scope(Scope { area, writes }),
            caller_name: caller.name.clone(),
        }
    }

    /// The events of a feed entry, each with its offset among the entry's changes.
    pub fn events<'n>(
        &'n self,
        epoch: Epoch,
        news: &'n UnreadEntry,
    ) -> impl Iterator<Item = (usize, Position, ChangeEvent)> + use<'n> {
        let entry = &*news.entry;
        let touches = entry.touches.iter().enumerate().skip(news.skip);
        let wanted = touches.filter(|(_, touch)| self.kinds.contains(&touch.kind));
        wanted.map(move |(offset, touch)| {
            let event = u32::try_from(offset).unwrap_or(u32::MAX);
            let position = Position {
                epoch,
                index: entry.index,
                event: Some(entry.offset.saturating_add(event)),
            };
            (offset, position, self.event(position, entry, touch))
        })
    }

    fn event(&self, position: Position, entry: &Entry, touch: &ItemChange) -> ChangeEvent {
        let (kind, epoch) = (touch.kind.name(), position.epoch);
        let change = match touch.change_kind {
            ChangeKind::Created => "created",
            ChangeKind::Updated => "updated",
            ChangeKind::Deleted => "deleted",
            ChangeKind::Invalidated => "invalidated",
        };
        let subject = match touch.change_kind {
            ChangeKind::Invalidated => kind.to_owned(),
            _ => format!("{kind}/{}", touch.name),
        };
        let mut event = ChangeEvent {
            specversion: CLOUDEVENTS_VERSION,
            id: position.to_string(),
            source: source(epoch),
            kind: format!("{kind}.{change}"),
            subject,
            time: DateTime(entry.at),
            by: None,
            audit: None,
            from: None,
            to: None,
        };
        if let Some((by, audit)) = &entry.origin.audited
            && (self.sees_audit || *by == self.caller_name)
        {
            event.by = Some(by.clone());
            event.audit = Some(*audit);
        }
        let renamed = match touch.kind {
            Kind::Users => entry.origin.renamed.as_ref(),
            Kind::Groups => entry.origin.renamed_group.as_ref(),
            _ => None,
        };
        if let Some((from, to)) = renamed {
            match touch.change_kind {
                ChangeKind::Deleted if touch.name == *from => {
                    event.to = Some(format!("{kind}/{to}"))
                }
                ChangeKind::Created if touch.name == *to => {
                    event.from = Some(format!("{kind}/{from}"))
                }
                _ => {}
            }
        }
        event
    }
}

//! What a request appends to the audit log and the change feed, collected while it is executed.

use crate::audit::NewEntry;
use crate::changes::{ChangeSet, ItemChange, Origin, merge_changes};

#[derive(Debug)]
pub(super) struct Appends {
    pub(super) audit: Option<NewEntry>,
    pub(super) touches: Vec<ItemChange>,
    /// Attribution for the change feed.
    pub(super) origin: Origin,
    /// How many touches of this log entry are already in the feed.
    touches_written: usize,
}

impl Appends {
    pub(super) fn new(audit: Option<NewEntry>) -> Self {
        Self {
            audit,
            touches: Vec::new(),
            origin: Origin::default(),
            touches_written: 0,
        }
    }

    pub(super) fn discard(&mut self) {
        *self = Self::new(None);
    }

    /// Taken after all effects, so that the entry includes their notes.
    pub(super) fn take_audit_entry(&mut self) -> Option<NewEntry> {
        let entry = self.audit.take()?;
        self.origin.audited = Some((entry.username.clone(), 0));
        Some(entry)
    }

    /// Records the number that the audit log gave the entry, which the feed refers to.
    pub(super) fn set_audit_number(&mut self, number: u64) {
        if let Some((_, known)) = &mut self.origin.audited {
            *known = number;
        }
    }

    /// Taken last. Most requests have touched nothing.
    pub(super) fn take_changes(&mut self) -> Option<ChangeSet> {
        let origin = std::mem::take(&mut self.origin);
        if self.touches.is_empty() {
            return None;
        }
        let touches = merge_changes(std::mem::take(&mut self.touches));
        let offset = u32::try_from(self.touches_written).unwrap_or(u32::MAX);
        self.touches_written += touches.len();
        Some(ChangeSet {
            origin,
            offset,
            touches,
        })
    }
}

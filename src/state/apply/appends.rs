//! What a request appends to the audit log and the change feed, collected while it is executed.

use crate::State;
use crate::audit::{MAX_SUBJECTS, NewEntry, Subject};
use crate::changes::{ChangeSet, ItemChange, Origin, merge_changes};

#[derive(Debug)]
pub(super) struct Appends {
    pub(super) audit: Option<NewEntry>,
    /// The subjects of the audit entry that have been identified. The entry itself holds the others until then.
    identified: Vec<Subject>,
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
            identified: Vec::new(),
            touches: Vec::new(),
            origin: Origin::default(),
            touches_written: 0,
        }
    }

    pub(super) fn discard(&mut self) {
        *self = Self::new(None);
    }

    fn pending_subjects(&mut self) -> Option<&mut Vec<Subject>> {
        self.audit.as_mut()?.subjects.as_mut()
    }

    pub(super) fn add_subjects(&mut self, subjects: impl Iterator<Item = Subject>) {
        if let Some(pending) = self.pending_subjects() {
            pending.extend(subjects);
        }
    }

    /// Finds the accounts and rooms that the audit entry is about. Call it when the command is complete.
    pub(super) fn identify_subjects(&mut self, state: &State) {
        let Some(mut pending) = self.pending_subjects().map(std::mem::take) else {
            return;
        };

        pending.sort_unstable();
        pending.dedup();
        if pending.len() <= MAX_SUBJECTS {
            let identified = pending.into_iter().filter_map(|one| one.identified(state));
            self.identified.extend(identified);
        } else if let Some(entry) = &mut self.audit {
            entry.subjects = None;
        }
    }

    /// Taken after all effects, so that the entry includes their notes.
    pub(super) fn take_audit_entry(&mut self) -> Option<NewEntry> {
        let mut entry = self.audit.take()?;

        let mut identified = std::mem::take(&mut self.identified);
        identified.sort_unstable();
        identified.dedup();
        entry.subjects = entry.subjects.map(|_| identified);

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

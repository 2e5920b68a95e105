//! What a request appends to the audit log and the change feed, collected while it is executed.

use crate::audit::{MAX_SUBJECTS, NewEntry, Subject};
use crate::changes::{ChangeSet, ItemChange, Origin, merge_changes};
use crate::{Lookup, ReadSet};

#[derive(Debug)]
pub(super) struct Appends {
    pub(super) audit: Option<NewEntry>,
    /// The subjects of the audit entry that have been looked up. The entry itself holds the others until then.
    identified: Vec<Subject>,
    /// Whether the lookups of those others have been requested.
    is_identifying: bool,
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
            is_identifying: false,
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

    /// Call it when the command is complete. It first returns the lookups that the audit entry's subjects need, and the
    /// next call takes their results.
    pub(super) fn identify_subjects(&mut self, reads: &ReadSet) -> Vec<Lookup> {
        let has_results = std::mem::take(&mut self.is_identifying);
        let Some(pending) = self.pending_subjects() else {
            return Vec::new();
        };

        if has_results {
            let pending = std::mem::take(pending);
            self.identified
                .extend(pending.into_iter().filter_map(|one| one.identified(reads)));
            return Vec::new();
        }

        pending.sort_unstable();
        pending.dedup();
        if pending.len() > MAX_SUBJECTS {
            self.audit
                .iter_mut()
                .for_each(|entry| entry.subjects = None);
            return Vec::new();
        }

        let lookups = Vec::from_iter(pending.iter().map(Subject::lookup));
        self.is_identifying = !lookups.is_empty();
        lookups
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

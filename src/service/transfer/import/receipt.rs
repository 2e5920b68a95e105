//! Keeps an import from adding what an earlier one has stored.
//!
//! Before a batch, each item that the cluster lacks is looked up in the receipt, and left out if it
//! is there. After the batch, each item that the cluster has is added to the receipt. So an item that
//! is absent but has a receipt was removed, whoever did that and by whatever means.
//!
//! Imports in an older store format have left no receipt. The audit log tells which kinds of items
//! they stored and when, and an absent item that they could have stored is presumed to be removed.

use std::collections::HashSet;

use hearth_base::clock::Timestamp;
use hearth_state::audit::Command as Audit;
use hearth_state::{Command, State};

use super::history::Precedents;
use super::holders::REASSIGNED;
use super::inventory::Inventory;
use super::item::{Container, Holder, Item, Key, Kind};
use super::line::Line;
use super::{ImportOutcome, ImportResult, ImportRun, ServiceError};
use crate::Invalid;
use crate::common::backend::Request;

/// The maximum number of digests in one command.
const COMMAND_DIGESTS: usize = 50_000;

const REMOVED: &str = "removed or changed since an earlier import";
const HOLDER_REMOVED: &str = "their account, group, room or service was removed or renamed";
const PRESUMED: &str = "presumed removed, because an import before store format 6 covered them and left no receipt; if they were never imported, use hearth import --assume-new";
const UNKNOWN: &str = "cannot tell whether missing items were imported before and then removed, because the audit entries from before store format 6 have expired or the import receipt is full: use --only messages,history to add only messages, or --assume-new if nothing in the dump was removed here";

/// What the receipt says about an item. Stored receipts depend on the numbers.
#[derive(Clone, Copy)]
enum Mark {
    Stored = 0,
    /// Its account, group or room was missing.
    Skipped = 1,
    /// See [`Verdict::Presumed`]. The mark outlasts the audit entries that led to it.
    Presumed = 2,
    /// An import with a receipt has created this account or group, so no other has stored its data.
    Created = 3,
}

impl Mark {
    fn digest(self, key: Key) -> u64 {
        key.0 ^ self as u64
    }
}

/// Why the cluster lacks an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    NeverImported,
    /// An earlier import had to skip it, so it is added even to a group or room that has changed.
    Skipped,
    Removed(&'static str),
    /// An import without a receipt has probably stored it.
    Presumed,
    Unknown,
}

/// What [`ImportRun::leave_out_removed`] has found in a batch.
#[derive(Default)]
pub(super) struct Findings {
    pub has_removals: bool,
    skipped: HashSet<Key>,
    presumed: Vec<Key>,
    /// The accounts and groups that the batch is about to create.
    arriving: HashSet<Key>,
}

impl Findings {
    /// Whether the item is missing because an earlier import had to skip it.
    pub(super) fn was_skipped(&self, key: Key) -> bool {
        self.skipped.contains(&key)
    }
}

impl ImportRun<'_> {
    /// Takes the items that were removed here out of the lines, which are all of one kind, and reports them.
    ///
    /// # Errors
    /// Nothing shows whether a missing item was imported before.
    pub(super) fn leave_out_removed(
        &self,
        kind: &'static str,
        lines: &mut Vec<Line>,
        done: &mut ImportResult,
    ) -> Result<Findings, ServiceError> {
        let is_dry_run = self.caller.is_dry_run();
        let precedents = self
            .history
            .precedents(kind, &self.state, self.import, is_dry_run);
        let mut findings = Findings::default();
        let mut has_unknown = false;

        let mut visit = |item: &Item| {
            if item.is_present {
                if is_dry_run && let Some(at) = self.revived(item, &precedents) {
                    done.add_revived(format!("{} (removed {})", item.id, at.to_stamp()));
                }
                return true;
            }

            let key = item.id.key();
            let outcome = match self.judge(item, key, &precedents) {
                Verdict::NeverImported => {
                    if matches!(item.id.kind, Kind::Account | Kind::Group) {
                        findings.arriving.insert(key);
                    }
                    return true;
                }
                Verdict::Skipped => {
                    findings.skipped.insert(key);
                    return true;
                }
                Verdict::Removed(reason) => ImportOutcome::Removed(reason),
                Verdict::Presumed => {
                    findings.presumed.push(key);
                    ImportOutcome::Removed(PRESUMED)
                }
                Verdict::Unknown => {
                    has_unknown = true;
                    ImportOutcome::Refused(UNKNOWN.into())
                }
            };
            findings.has_removals = true;
            let kind = item.id.kind.report_key().unwrap_or(kind);
            done.add(kind, vec![(item.id.to_string(), outcome)]);
            false
        };
        let mut inventory = self.inventory(&self.state, &mut visit);
        lines.retain_mut(|line| inventory.retain(line));

        match has_unknown && !is_dry_run {
            true => Err(Invalid::Import(UNKNOWN.into()).into()),
            false => Ok(findings),
        }
    }

    /// Adds the outcome of a batch to the receipt. `lines` are the batch as it was sent.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub(super) async fn write_receipt(&self, mut lines: Vec<Line>) -> Result<(), ServiceError> {
        let backend = &self.importer.backend;
        let state = backend.read_for(self.caller).await?;
        let presumed = self.findings.presumed.iter();
        let mut digests: Vec<u64> = presumed.map(|key| Mark::Presumed.digest(*key)).collect();

        let mut visit = |item: &Item| {
            let key = item.id.key();
            if item.is_present {
                digests.push(Mark::Stored.digest(key));
                if self.findings.arriving.contains(&key) && self.has_unreceipted_past() {
                    digests.push(Mark::Created.digest(key));
                }
            } else if item.needs.iter().any(|holder| !holder.exists(&state)) {
                digests.push(Mark::Skipped.digest(key));
            }
            true
        };
        let mut inventory = self.inventory(&state, &mut visit);
        for line in &mut lines {
            inventory.retain(line);
        }

        digests.retain(|digest| !state.audit.receipt().contains(*digest));
        for chunk in digests.chunks(COMMAND_DIGESTS) {
            let command = Command::Audit(Audit::ExtendReceipt(chunk.to_vec()));
            backend
                .execute(Request::unaudited(self.caller, command))
                .await?;
        }
        Ok(())
    }

    fn inventory<'a>(
        &'a self,
        state: &'a State,
        visit: &'a mut dyn FnMut(&Item) -> bool,
    ) -> Inventory<'a> {
        Inventory {
            importer: self.importer,
            state,
            replaces: self.import.replaces,
            visit,
        }
    }

    fn has(&self, mark: Mark, key: Key) -> bool {
        self.state.audit.receipt().contains(mark.digest(key))
    }

    /// Whether there may have been imports that are not in the receipt.
    fn has_unreceipted_past(&self) -> bool {
        let receipt = self.state.audit.receipt();
        receipt.starts_after() > 0 || receipt.is_incomplete()
    }

    /// Decides about an item that the cluster lacks.
    fn judge(&self, item: &Item, key: Key, precedents: &Precedents) -> Verdict {
        // The next holder of a name gets nothing, and the report has another reason for that.
        if item
            .needs
            .iter()
            .any(|holder| self.has_changed_hands(holder))
        {
            return Verdict::NeverImported;
        }

        let is_removed =
            |key: Key| self.has(Mark::Stored, key) || self.history.removed_at(key).is_some();
        let mut holders = item.needs.iter().chain(&item.mentions);
        if holders.any(|holder| !holder.exists(&self.state) && is_removed(holder.key())) {
            return Verdict::Removed(HOLDER_REMOVED);
        }
        if self.has(Mark::Stored, key) {
            return Verdict::Removed(REMOVED);
        }
        if item.needs.iter().any(|holder| !holder.exists(&self.state)) {
            return Verdict::NeverImported;
        }
        if self.has(Mark::Skipped, key) {
            return Verdict::Skipped;
        }
        if item.container == Container::Absent {
            return Verdict::NeverImported;
        }

        let removed_at = self.history.removal_of(item);
        if precedents.first.is_some() && removed_at >= precedents.first {
            return Verdict::Removed(REMOVED);
        }
        match self.presume(item, key, precedents) {
            Verdict::Presumed | Verdict::Unknown if self.import.assumes_new => Verdict::Skipped,
            verdict => verdict,
        }
    }

    /// Decides about an item of which neither the receipt nor the audit log knows.
    fn presume(&self, item: &Item, key: Key, precedents: &Precedents) -> Verdict {
        if self.has(Mark::Presumed, key) {
            return Verdict::Presumed;
        }

        let mut holders = item.needs.iter();
        let has_new_holder = holders.any(|holder| self.has(Mark::Created, holder.key()));
        if precedents.are_unknown && !has_new_holder {
            return Verdict::Unknown;
        }

        // The audit log has every deletion and rename of these.
        if matches!(item.id.kind, Kind::Account | Kind::Group) {
            return Verdict::NeverImported;
        }

        // An interrupted import may not have reached the item, unless it has stored its container.
        let interrupted = precedents
            .last_interrupted
            .filter(|_| item.container == Container::Present);
        let Some(imported) = precedents.last_complete.or(interrupted) else {
            return Verdict::NeverImported;
        };
        let arrived_later =
            |holder: &Holder| self.history.arrival(holder, &self.state) > Some(imported);
        if has_new_holder || item.needs.iter().any(arrived_later) {
            return Verdict::Skipped;
        }
        match item.created > Some(imported) {
            true => Verdict::NeverImported,
            false => Verdict::Presumed,
        }
    }

    fn has_changed_hands(&self, holder: &Holder) -> bool {
        match holder {
            Holder::User(name) => self.is_reassigned(name),
            Holder::Group(name) => self.group_skip_reason(name) == Some(REASSIGNED),
            Holder::Room(_) | Holder::Service(_) => false,
        }
    }

    /// When an item that the cluster has was removed, if an import without a receipt came after that.
    fn revived(&self, item: &Item, precedents: &Precedents) -> Option<Timestamp> {
        let last_import = precedents.last_begun?;
        let removed_at = self.history.removal_of(item)?;
        (removed_at <= last_import).then_some(removed_at)
    }
}

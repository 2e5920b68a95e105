//! Applies one log entry, in this order:
//!
//! 1. A retry gets the remembered outcome, and the remaining steps are skipped.
//! 2. The caller's permissions and the precondition are checked.
//! 3. The command is executed.
//! 4. Other collections react to its effects, [`occupants`] who are denied their rooms leave, and the messages that
//!    collections offer are delivered.
//! 5. The audit entry's subjects are identified. The audit log and the change feed get their entries, and the outcome is
//!    remembered.
//!
//! For an entry that executes lines of a job, 2 to 5 are repeated for each line. Before format 3,
//! the feed gets one merged entry for all lines. They are also repeated for each command of an [`atomic`] change.
//!
//! A [`Transaction`] reads the state, yields one [`Step`] at a time and takes its result. The owner of the
//! collections performs the steps: [`State`] directly, or the actor of each step's collection. It ends
//! as an [`Executed`], which holds the last appends to the audit log and the feed.

mod atomic;
mod occupants;

use std::collections::VecDeque;
use std::sync::Arc;

use hearth_base::formats;

use super::appends::Appends;
use super::offers::Offers;
use super::{ldap_ownership, quotes};
use crate::audit::{Audit, Subject};
use crate::changes::Changes;
use crate::communication_rules::AffectedOccupants;
use crate::jobs::Batch;
use crate::quotas::QuotaLimits;
use crate::requests::Requests;
use crate::util::vec;
use crate::{
    Authority, CollectionId, Command, Context, Credential, Effect, Event, LogEntry, Outcome,
    Output, Precondition, Proposal, Refusal, Reply, RequestId, State, Step, Table, TablePut, Task,
    cleanups,
};

/// An entry starts no further line of a job once it has produced this many events, effects and
/// changes.
const MAX_BATCH_OUTPUTS: usize = 4_000;
/// An entry starts no further line of a job once it has written this many bytes to tables.
const MAX_BATCH_BYTES: usize = 4 << 20;

/// The result of applying one log entry.
#[derive(Debug)]
pub struct Applied {
    /// The reply to the proposer.
    pub outcome: Outcome,
    /// The events to notify clients of, in order.
    pub events: Vec<Event>,
    pub table: Vec<TablePut>,
}

impl From<Outcome> for Applied {
    fn from(outcome: Outcome) -> Self {
        Self {
            outcome,
            events: Vec::new(),
            table: Vec::new(),
        }
    }
}

/// A log entry that is applied, except for its appends to the audit log and then to the feed.
///
/// Later entries can be executed before these appends, up to the first step that
/// [must wait for them](Executed::must_precede). Both collections must get their appends in log
/// order.
#[derive(Debug)]
pub struct Executed {
    pub cx: Context,
    pub applied: Applied,
    appends: Appends,
}

impl Executed {
    /// Whether the appends of earlier entries must be made before `step`.
    pub fn must_precede(step: &Step) -> bool {
        matches!(step, Step::Audit(_) | Step::Changes(_))
    }

    pub fn has_audit_entry(&self) -> bool {
        self.appends.audit.is_some()
    }

    pub fn has_changes(&self) -> bool {
        !self.appends.touches.is_empty()
    }

    pub fn append_to_audit(&mut self, audit: &mut Audit) {
        if let Some(entry) = self.appends.take_audit_entry() {
            let put = formats::with_format(self.cx.format, || audit.append(&self.cx, entry));
            self.appends.set_audit_number(put.key);
            self.applied.table.push(put);
        }
    }

    /// Call it after [`Executed::append_to_audit`].
    pub fn append_to_feed(&mut self, feed: &mut Changes) {
        if let Some(changes) = self.appends.take_changes() {
            let table = &mut self.applied.table;
            formats::with_format(self.cx.format, || feed.append(&self.cx, changes, table));
        }
    }
}

/// A log entry that is being applied.
#[derive(Debug)]
pub struct Transaction {
    pub cx: Context,
    id: Option<RequestId>,
    fingerprint: Option<[u8; 16]>,
    command: Option<Command>,
    precondition: Option<Box<Precondition>>,
    authority: Authority,
    credential: Option<Credential>,
    effects: VecDeque<(CollectionId, Effect)>,
    offers: Offers,
    appends: Appends,
    /// The remaining lines of a job.
    batch: Option<Box<Batch>>,
    /// How many events, effects and changes there were so far.
    outputs: usize,
    table_bytes: usize,
    /// Whether a deleted account has data left, which the next line of a job must not see.
    has_pending_cleanup: bool,
    /// Within an atomic change, [`Effect::AdminsChanged`] is only noted in `has_admin_changes`, and the
    /// check of the `affected_occupants` waits.
    defers_reconciliation: bool,
    has_admin_changes: bool,
    /// The rules before and after, if the entry raises the format.
    raise: Option<(crate::FormatRules, crate::FormatRules)>,
    affected_occupants: Option<AffectedOccupants>,
    applied: Applied,
}

impl Transaction {
    /// Begins to apply the entry at `index`. A retry has no steps.
    pub fn begin(index: u64, entry: LogEntry, requests: &Requests) -> Self {
        let earlier_outcome = requests.deduplicate(&entry);
        let is_new = earlier_outcome.is_none();

        let format = entry.format;
        let Proposal {
            id,
            fingerprint,
            at,
            domain,
            audit,
            command,
            precondition,
            authority,
            quotas,
            credential,
        } = entry.proposal;
        let cx = Context {
            id_offset: requests.id_offset,
            quotas,
            ..Context::new(index, at, domain, format)
        };

        Self {
            cx,
            id: id.filter(|_| is_new),
            fingerprint,
            command: is_new.then_some(command),
            precondition,
            authority,
            credential,
            effects: VecDeque::new(),
            offers: Offers::default(),
            appends: Appends::new(audit.filter(|_| is_new)),
            batch: None,
            outputs: 0,
            table_bytes: 0,
            has_pending_cleanup: false,
            defers_reconciliation: false,
            has_admin_changes: false,
            raise: None,
            affected_occupants: None,
            applied: earlier_outcome.unwrap_or(Ok(Reply::Done)).into(),
        }
    }

    /// The id of the request, unless the entry is a retry.
    pub fn request_id(&self) -> Option<RequestId> {
        self.id
    }

    /// The next step, until there is none. `state` must have the changes of all earlier steps.
    pub fn next_step(&mut self, state: &State) -> Option<Step> {
        loop {
            let step = self
                .execute(state)
                .or_else(|| self.follow())
                .or_else(|| self.check_occupants(state))
                .or_else(|| self.deliver_offers())
                .or_else(|| {
                    self.report_undelivered();
                    self.appends.identify_subjects(state);
                    self.append_before_line()
                });
            if step.is_some() || !self.begin_line() {
                return step;
            }
        }
    }

    /// Begins the next line of a job, once the previous one is complete. After the last line, the
    /// job records their results.
    fn begin_line(&mut self) -> bool {
        let Some(mut batch) = self.batch.take() else {
            return false;
        };

        let outcome = std::mem::replace(&mut self.applied.outcome, Ok(Reply::Done));
        let Some(part) = batch.next(&outcome, self.has_room_for_line()) else {
            let progress = Box::new(batch.into_progress(self.cx.format));
            let effect = Effect::JobProgressed(progress);
            self.effects.push_back((CollectionId::Jobs, effect));
            return true;
        };

        self.authority = batch.authority.clone();
        self.credential = None;
        self.command = Some(part.command);
        self.precondition = part.precondition;
        self.appends.audit = part.audit;
        self.batch = Some(batch);
        true
    }

    /// Before format 3, an entry executes all lines of its batch.
    fn has_room_for_line(&self) -> bool {
        let is_full = self.outputs >= MAX_BATCH_OUTPUTS || self.table_bytes >= MAX_BATCH_BYTES;
        !self.cx.rules().splits_job_batches() || (!is_full && !self.has_pending_cleanup)
    }

    fn execute(&mut self, state: &State) -> Option<Step> {
        let command = self.command.take()?;

        // A new key or login token records who issued it.
        if matches!(command, Command::Keys(_) | Command::LoginTokens(_))
            && self.cx.rules().records_issuers()
        {
            let name = self
                .appends
                .audit
                .as_ref()
                .map_or("", |entry| &entry.username);
            self.cx.provenance = Some(self.authority.provenance(name, state));
        }

        let allowed = self.check_allowed(&command, self.precondition.as_deref(), state);
        Some(Step::execute(command, allowed))
    }

    fn check_allowed(
        &self,
        command: &Command,
        precondition: Option<&Precondition>,
        state: &State,
    ) -> Result<(), Refusal> {
        self.authority.check(command, state, &self.cx)?;
        if let Some(credential) = self.credential {
            credential.check(&self.authority, state, self.cx.at)?;
        }
        ldap_ownership::check(command, state)?;
        cleanups::check(command, state)?;

        if precondition.is_some_and(|one| !one.holds(state, self.cx.format)) {
            return Err(Refusal::PreconditionFailed);
        }
        Ok(())
    }

    /// Passes the oldest pending effect to a collection that reacts to it.
    fn follow(&mut self) -> Option<Step> {
        let (collection, effect) = self.effects.pop_front()?;
        Some(Step::follow(collection, effect))
    }

    /// Delivers the offered messages in batches.
    fn deliver_offers(&mut self) -> Option<Step> {
        let batch = self.offers.take_batch()?;
        Some(Step::Messages(Task::Deliver(batch)))
    }

    /// Notes in the audit entry how many offered messages were refused. A command without a reply of
    /// its own also gets that as its reply.
    fn report_undelivered(&mut self) {
        let Some(refusals) = self.offers.take_refusals() else {
            return;
        };

        if let Some(entry) = &mut self.appends.audit {
            let rejected = refusals.rejected;
            let all = rejected + refusals.accepted;
            entry.add_note(format!("not delivered to {rejected} of {all} users, because too many messages wait for them"));
        }
        if self.applied.outcome == Ok(Reply::Done) {
            self.set_outcome(Ok(Reply::Posted(Box::new(refusals))));
        }
    }

    /// The appends of a job are steps, because their size decides whether another line starts.
    fn append_before_line(&mut self) -> Option<Step> {
        self.batch.as_ref()?;
        if let Some(entry) = self.appends.take_audit_entry() {
            let effect = Effect::Audited(Box::new(entry));
            return Some(Step::follow(CollectionId::Audit, effect));
        }

        if !self.cx.rules().reports_each_job_line() {
            return None;
        }
        let effect = Effect::Touched(Box::new(self.appends.take_changes()?));
        Some(Step::follow(CollectionId::Changes, effect))
    }

    /// Records the result of the last step.
    pub fn record(&mut self, result: Result<Output, Refusal>) {
        // Both are only for the command, which is the first step.
        self.cx.quotas = QuotaLimits::default();
        self.cx.provenance = None;

        match result {
            Ok(output) => self.collect(output),
            Err(refusal) => {
                self.set_outcome(Err(refusal));
                self.appends.audit = None; // nothing has changed
            }
        }
    }

    fn set_outcome(&mut self, outcome: Outcome) {
        self.applied.outcome = outcome;
        if self.cx.rules().bounds_outcomes() {
            quotes::shorten(&mut self.applied.outcome);
        }
    }

    /// Adds the output of a step to the entry's reply, audit entry, feed changes, effects and events.
    fn collect(&mut self, output: Output) {
        self.appends
            .add_subjects(Subject::changed_by(&output, &self.cx.domain));

        match output.reply {
            // The delivery of offered messages must not replace the command's own reply.
            Some(Reply::Posted(reply)) if self.offers.count_if_delivering(&reply) => {}
            Some(reply) => self.set_outcome(Ok(reply)),
            None => {}
        }

        if let Some(entry) = &mut self.appends.audit {
            entry.changes = output.changes.or(entry.changes.take());
            if let Some(personal) = &mut entry.personal {
                personal.spans.extend(output.personal);
            }
            if let Some(note) = output.note {
                entry.add_note(note);
            }
        }

        // These totals decide whether another line of a job fits into the entry.
        self.outputs += output.events.len() + output.effects.len() + output.touched.len();
        self.table_bytes += output
            .table
            .iter()
            .map(|put| put.value.len())
            .sum::<usize>();

        vec::append(&mut self.appends.touches, output.touched);
        self.batch = self.batch.take().or(output.batch);
        for effect in output.effects {
            self.queue_effect(effect);
        }
        vec::append(&mut self.applied.events, output.events);

        if let Some(put) = output.table.iter().find(|put| put.table == Table::Audit) {
            self.appends.set_audit_number(put.key);
        }
        vec::append(&mut self.applied.table, output.table);
    }

    /// Queues an effect for each collection that reacts to it, or an offered message for delivery.
    fn queue_effect(&mut self, effect: Effect) {
        self.note_affected_occupants(&effect);

        match &effect {
            Effect::MessageOffered(message) if self.cx.rules().has_one_delivery_path() => {
                self.offers.push(Arc::clone(message));
                return;
            }
            Effect::AdminsChanged { .. } if self.defers_reconciliation => {
                self.has_admin_changes = true;
                return;
            }
            Effect::UserRenamed { from, to } => {
                self.appends.origin.renamed = Some((from.to_string(), to.to_string()));
            }
            Effect::GroupRenamed { from, to, .. } => {
                self.appends.origin.renamed_group = Some((from.to_string(), to.to_string()));
            }
            Effect::Rewound(rewind) => {
                self.cx.id_offset = rewind.first_id.saturating_sub(self.cx.index);
            }
            Effect::FormatRaised { from, to } => self.raise = Some((*from, *to)),
            Effect::CleanupPending(_) => self.has_pending_cleanup = true,
            _ => {}
        }

        let followers = effect.followers();
        let copies = std::iter::repeat_n(effect, followers.len());
        self.effects.extend(followers.iter().copied().zip(copies));
    }

    /// Ends the transaction and remembers its outcome for retries.
    pub fn finish(self, requests: &mut Requests) -> Executed {
        requests.id_offset = self.cx.id_offset;
        if let Some((from, to)) = self.raise {
            requests.migrate(from, to);
        }
        if let Some(id) = self.id {
            let outcome = self.applied.outcome.clone();
            requests.remember(self.cx.index, id, self.fingerprint, outcome);
            if self.cx.rules().bounds_outcomes() {
                requests.forget_large_outcomes();
            }
        }

        Executed {
            cx: self.cx,
            applied: self.applied,
            appends: self.appends,
        }
    }
}

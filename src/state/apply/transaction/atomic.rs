//! Applies an [atomic change](crate::atomic).
//!
//! Permissions and preconditions are checked in the state before the change, so the order of its commands can neither
//! lock the caller out nor give them more rights. What cannot be undone by a later command waits for the last one:
//! the removal of occupants, and the end of a former administrator's logins and keys.

use std::collections::BTreeSet;

use hearth_base::jid::BareJid;

use super::Transaction;
use crate::atomic::{self, AdminAccess, Change};
use crate::audit::NewEntry;
use crate::quotas::QuotaLimits;
use crate::{Applied, CollectionId, Command, Effect, Part, Refusal, Reply, State, Step};

impl Transaction {
    /// Whether the entry is an atomic change, which needs [`Self::apply_change`] before any step.
    pub fn has_change(&self) -> bool {
        matches!(self.command, Some(Command::Atomic(_)))
    }

    /// Applies the entry's atomic change to the whole state, which must have the appends of all earlier entries. Returns the
    /// collections that may have changed.
    pub fn apply_change(&mut self, state: &mut State) -> BTreeSet<CollectionId> {
        let Some(Command::Atomic(atomic::Command::Apply(change))) = self
            .command
            .take_if(|one| matches!(one, Command::Atomic(_)))
        else {
            return BTreeSet::new();
        };

        self.cx.quotas = QuotaLimits::default();
        let own_audit_entry = self.appends.audit.take();
        let mut run = Run {
            state: state.clone(),
            changed: BTreeSet::new(),
            transaction: self,
        };

        if let Err(refusal) = run.apply(change, state) {
            self.applied = Applied::from(Ok(Reply::Done));
            self.appends.discard();
            self.affected_occupants = None;
            self.set_outcome(Err(refusal));
            return BTreeSet::new();
        }

        let Run {
            state: after,
            changed,
            ..
        } = run;
        *state = after;
        self.applied.outcome = Ok(Reply::Done);
        self.appends.audit = own_audit_entry;
        changed
    }
}

/// A change that is being applied to a copy of the state.
struct Run<'t> {
    transaction: &'t mut Transaction,
    state: State,
    changed: BTreeSet<CollectionId>,
}

impl Run<'_> {
    fn apply(&mut self, change: Change, before: &State) -> Result<(), Refusal> {
        let whole = Part {
            command: Change::default().into(),
            audit: None,
            precondition: self.transaction.precondition.take(),
        };
        // A false precondition gives way to any other refusal (RFC 9110 §13.2.1).
        let precondition = match self.check_allowed(&whole, before) {
            result @ (Ok(()) | Err(Refusal::PreconditionFailed)) => result,
            Err(refusal) => return Err(refusal),
        };

        self.state.rooms.defer_occupants();

        for (position, part) in (0..).zip(change.requests) {
            // The previous command's entry is written here, so that the last one includes the notes of the reconciliation.
            self.append();

            let allowed = self.check_allowed(&part, before);
            self.execute(part.command, part.audit, allowed)
                .map_err(|refusal| Refusal::InChange((position, Box::new(refusal))))?;
        }

        self.reconcile(before);
        self.append();

        let Transaction { authority, cx, .. } = &*self.transaction;
        let access = |state| AdminAccess::of(state, authority, &cx.domain);
        if !change.allows_lockout
            && let Some(lockout) = access(before).lockout(access(&self.state))
        {
            return Err(Refusal::AdminLockout(lockout));
        }

        precondition
    }

    fn check_allowed(&self, part: &Part, before: &State) -> Result<(), Refusal> {
        let precondition = part.precondition.as_deref();
        self.transaction
            .check_allowed(&part.command, precondition, before)
    }

    fn execute(
        &mut self,
        command: Command,
        audit: Option<NewEntry>,
        allowed: Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        let rules = self.transaction.cx.rules();
        let is_guarded = rules.guards_last_administrator() && atomic::ends_access(&command);
        if !atomic::can_contain(&command) && !is_guarded {
            return Err(Refusal::NotAtomic);
        }

        self.transaction.appends.audit = audit;
        self.transaction.defers_reconciliation = true;
        self.perform(Step::execute(command, allowed));
        self.finish_steps();
        self.transaction.defers_reconciliation = false;

        std::mem::replace(&mut self.transaction.applied.outcome, Ok(Reply::Done)).map(drop)
    }

    /// Applies the final affiliations to the occupants, and the final list of administrators to their logins and keys.
    fn reconcile(&mut self, before: &State) {
        // Those whom a communication rule denies their room leave first, so they hear of no other change to it.
        self.finish_steps();

        let output = self.state.rooms.reconcile_occupants();
        self.transaction.collect(output);

        if std::mem::take(&mut self.transaction.has_admin_changes) {
            let domain = &self.transaction.cx.domain;
            let admins = |state: &State| Vec::<BareJid>::from_iter(state.properties.admins(domain));
            let effect = Effect::AdminsChanged {
                before: admins(before),
                after: admins(&self.state),
            };
            self.transaction.queue_effect(effect);
        }
        self.finish_steps();
    }

    /// Writes the audit entry and the feed entry of the last command.
    fn append(&mut self) {
        if let Some(entry) = self.transaction.appends.take_audit_entry() {
            self.perform(Step::follow(
                CollectionId::Audit,
                Effect::Audited(Box::new(entry)),
            ));
        }
        if let Some(changes) = self.transaction.appends.take_changes() {
            self.perform(Step::follow(
                CollectionId::Changes,
                Effect::Touched(Box::new(changes)),
            ));
        }
    }

    fn finish_steps(&mut self) {
        while let Some(step) = self.transaction.next_step(&self.state) {
            self.perform(step);
        }
    }

    fn perform(&mut self, step: Step) {
        self.changed.insert(step.collection());
        let result = self.state.perform(&self.transaction.cx, step);
        self.transaction.record(result);
    }
}

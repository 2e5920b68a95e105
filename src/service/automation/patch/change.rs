//! Executes commands as an [atomic change](hearth_state::atomic), or in parts where one log entry cannot hold them.

use std::sync::Arc;

use hearth_actors::Transition;
use hearth_state::atomic::Change;
use hearth_state::{Command, Part, Refusal, State};

use super::{PatchManager, split};
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// A command of a change, with the number of the item that it is for.
#[derive(Clone)]
pub(crate) struct Step {
    pub item: usize,
    pub part: Part,
}

/// The log entries of a change.
#[derive(Clone)]
pub(crate) struct Entries {
    /// The commands of each entry.
    entries: Vec<Vec<Step>>,
}

/// Why a change has stopped.
pub(crate) struct Stopped {
    pub error: ServiceError,
    /// The item whose command was refused.
    pub item: Option<usize>,
    /// How many log entries were applied before.
    pub applied: usize,
}

impl Entries {
    /// `before` and `after` are the states around a draft of the steps.
    pub(crate) fn new(
        steps: Vec<Step>,
        draft: &Transition,
        caller: &Caller,
        patches: &PatchManager,
    ) -> Self {
        let entries = split::into_entries(steps, draft, caller, patches.backend.domain());
        Self { entries }
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the state machine checks it as a whole. Otherwise it needs a dry run first.
    pub(crate) fn is_one_change(&self) -> bool {
        self.len() == 1
    }
}

impl PatchManager {
    /// Executes a command that patches or creates one item.
    pub(super) async fn execute(
        &self,
        caller: &Caller,
        text: AuditText,
        command: Command,
    ) -> Result<(), ServiceError> {
        let request = Request::audited(caller, text, command);

        // A draft and a job put their commands into log entries themselves.
        if caller.is_drafting() || caller.is_recording() {
            return self.backend.execute(request).await;
        }

        let change = Change {
            requests: vec![self.backend.part(request)],
            allows_lockout: !caller.refuses_lockout,
        };
        let executed = self.backend.execute(Request::change(caller, change)).await;
        executed.map_err(|error| refused_part(error).1)
    }

    /// Executes the entries in their order, and returns the states before the first and after the last. Those are
    /// `None` if this node has not seen the entry being applied.
    pub(crate) async fn execute_entries(
        &self,
        caller: &Caller,
        entries: Entries,
        allows_lockout: bool,
    ) -> Result<Option<Transition>, Stopped> {
        let count = entries.len();
        let before = self.backend.local_for(caller);
        let mut transition = None;

        for (applied, steps) in entries.entries.into_iter().enumerate() {
            // A retry computes the earlier entries anew, so only the last one is recorded under the key.
            let caller = Caller {
                idempotency_key: caller.idempotency_key.filter(|_| applied + 1 == count),
                // The entries were checked together.
                refuses_lockout: false,
                ..caller.clone()
            };
            let (items, requests): (Vec<_>, Vec<_>) =
                steps.into_iter().map(|step| (step.item, step.part)).unzip();

            let change = Change {
                requests,
                allows_lockout,
            };
            let executed = self.backend.execute_change(&caller, change).await;
            transition = executed.map_err(|error| {
                let (position, error) = refused_part(error);
                let item = position.and_then(|position| items.get(position).copied());
                Stopped {
                    error,
                    item,
                    applied,
                }
            })?;
        }

        if count == 1 {
            return Ok(transition);
        }
        let after: Arc<State> = self.backend.local_for(caller);
        Ok(Some(Transition { before, after }))
    }
}

/// The position of the command that a change was refused for, and that command's own error.
pub(crate) fn refused_part(error: ServiceError) -> (Option<usize>, ServiceError) {
    let (position, refusal) = match error {
        ServiceError::Refused(Refusal::InChange((position, refusal))) => {
            (Some(position as usize), *refusal)
        }
        ServiceError::Refused(refusal) => (None, refusal),
        error => return (None, error),
    };

    match refusal {
        // A patch creates a group only on the condition that there is none.
        Refusal::GroupExists(_) => (position, Refusal::PreconditionFailed.into()),
        refusal => (position, refusal.into()),
    }
}

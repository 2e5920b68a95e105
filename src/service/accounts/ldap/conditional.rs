//! The writes of a sync, with optimistic concurrency.
//!
//! A manual sync runs on the node that received the request, so it can overlap with the leader's.
//! Both then find the same differences, and only one may write and audit each of them.

use std::sync::Arc;

use hearth_state::{Command, Item, Precondition, Refusal, State};

use super::LdapManager;
use crate::common::backend::Request;
use crate::{AuditText, Caller, Condition, ServiceError};

/// How often a write is planned before the sync gives up.
const MAX_ATTEMPTS: usize = 8;

/// A command that is valid as long as one item is unchanged.
pub(super) struct ConditionalWrite {
    /// For a batch, its first item.
    pub(super) item: Item,
    pub(super) text: AuditText,
    pub(super) command: Command,
}

impl LdapManager {
    /// Executes what `plan` finds left to do in the current state, and plans again after a conflict.
    pub(super) async fn write_remaining(
        &self,
        caller: &Caller,
        plan: impl Fn(&State) -> Option<ConditionalWrite>,
    ) -> Result<(), ServiceError> {
        for _ in 0..MAX_ATTEMPTS {
            let state = self.backend.local_for(caller);
            let Some(write) = plan(&state) else {
                return Ok(());
            };
            let key = self.backend.tag_key();
            let tag = state.tag(&key, &write.item);
            drop(state);
            let unchanged = Condition::new(Precondition::unchanged(key, write.item, tag));
            let caller = Caller {
                condition: Some(Arc::new(unchanged)),
                ..caller.clone()
            };
            let written =
                self.backend
                    .execute(Request::audited(&caller, write.text, write.command));
            match written.await {
                Err(ServiceError::Refused(Refusal::PreconditionFailed)) => {}
                result => return result,
            }
        }
        Err(ServiceError::Temporary(
            "an account or group keeps changing during the LDAP sync; try again".into(),
        ))
    }
}

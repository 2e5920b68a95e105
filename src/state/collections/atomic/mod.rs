//! Atomic changes: several commands in one log entry, which apply completely or not at all.
//!
//! This collection stores nothing. A change needs the whole state, so that a refusal can undo the commands before it,
//! and [`Transaction::apply_change`](crate::Transaction::apply_change) executes it.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
mod lockout;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

use hearth_base::formats::Since;
use serde::{Deserialize, Serialize};

pub use self::lockout::{AdminAccess, AdminLockout};
use crate::encoding::DecodeError;
use crate::{Collection, Context, Output, Part, Records, Refusal, State, lockouts, users};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    #[serde(serialize_with = "Since::<7>::variant")]
    Apply(Change),
}

/// The commands of an atomic change, in the order of their execution.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Change {
    pub requests: Vec<Part>,
    /// Whether the caller accepts an [`AdminLockout`].
    pub allows_lockout: bool,
}

impl From<Change> for crate::Command {
    fn from(change: Change) -> Self {
        Self::Atomic(Command::Apply(change))
    }
}

/// Whether a change can contain this command. Others can leave work for a later entry, or change the rules of this one.
pub fn can_contain(command: &crate::Command) -> bool {
    use crate::Command::*;
    matches!(
        command,
        Groups(_)
            | Services(_)
            | Rooms(_)
            | SharedBookmarks(_)
            | Federation(_)
            | CommunicationRules(_)
            | Properties(_)
    )
}

/// Whether the command can end the administrative access of one account. From format 8 on, a change can contain it, so
/// that the state machine checks it for an [`AdminLockout`].
pub fn ends_access(command: &crate::Command) -> bool {
    use crate::Command::{Lockouts, Users};
    matches!(
        command,
        Users(
            users::Command::Delete(_)
                | users::Command::DeleteKeepingKeys(_)
                | users::Command::SetDelegation(_)
        ) | Lockouts(lockouts::Command::Lock(_))
    )
}

#[derive(Clone, Debug, Default)]
pub struct Atomic {}

impl Collection for Atomic {
    type Command = Command;

    /// Only a change that is a line of a job gets here.
    fn execute(&mut self, _: &Context, _: Command, _: &State) -> Result<Output, Refusal> {
        Err(Refusal::NotAtomic)
    }

    fn records(&self) -> Records<'_> {
        Box::new(std::iter::empty())
    }

    fn restore(&mut self, _: &[u8]) -> Result<(), DecodeError> {
        Err(DecodeError::Corrupt(
            "atomic changes have no records".into(),
        ))
    }
}

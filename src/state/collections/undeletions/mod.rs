//! Brings a deleted account, group, room or file back, with data that the proposer has from a backup.
//!
//! An [`Undeletion`] is the inverse of a deletion: one effect, from which each collection takes what it
//! had removed. It is one log entry, so an account never exists without its lockout, bans and deny rules.
//!
//! The proposer decides who holds the names of the backup today. This collection records when that
//! last changed, and refuses a plan that is older.
//! The [`Journal`] tells the proposer what has happened since the backup, with a [`Tombstone`] for each deletion.

mod access;
#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
pub(crate) mod journal;
mod legacy_formats;
mod link;
mod name;
mod object;
pub mod restrictive;
#[cfg(test)]
pub(crate) mod tests;

use std::sync::Arc;

use hearth_base::formats::Since;
use serde::{Deserialize, Serialize};

pub use self::access::{Access, Digest, EXCLUDED_FROM_SSO, HAS_IDENTITY, Tombstone};
pub use self::journal::{Change, Journal, JournalEntry};
pub use self::legacy_formats::{LastDeletion, LastDeletions};
pub use self::link::{Link, NodeId, RoomId};
pub use self::name::Name;
pub use self::object::{Account, DeletedGroup, DeletedRoom, HostedNode, Object};
use crate::affiliations::MAX_AFFILIATES;
use crate::communication_rules::MAX_RULES;
use crate::encoding::{self, DecodeError};
use crate::groups::MAX_GROUP_SIZE;
use crate::rooms::ROOMS_MAX;
use crate::users::EntryId;
use crate::{Collection, Context, Effect, Exceeded, Output, Records, Refusal, State};

/// Precedes the number of a deleted account's archive, in the changes of the deletion's audit entry.
pub const ARCHIVE_LABEL: &str = "message archive: ";

/// Precedes the new number of an undeleted file, in the details of its audit entry.
pub const FILE_NUMBER_LABEL: &str = "new id = ";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undeletion {
    pub object: Object,
    /// The PubSub nodes of the account or room.
    pub nodes: Vec<HostedNode>,
    /// Whatever exists already in the place of a link stays.
    pub links: Vec<Link>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// An undeletion, and the log index of the state for which it was planned.
    #[serde(serialize_with = "Since::<5>::variant")]
    Undelete((Arc<Undeletion>, u64)),
}

impl Undeletion {
    pub fn account(&self) -> Option<&Account> {
        match &self.object {
            Object::Account(account) => Some(account),
            _ => None,
        }
    }

    /// Checks the limits of shared objects. The proposer does that, because an effect cannot be refused.
    ///
    /// # Errors
    /// The first limit that would be exceeded.
    pub fn check_limits(&self, state: &State) -> Result<(), Refusal> {
        if matches!(self.object, Object::Room(_)) && state.rooms.len() >= ROOMS_MAX {
            return Err(Refusal::TooMany(Exceeded::Rooms));
        }

        let rules = &state.communication_rules;
        let is_new_rule =
            |link: &&Link| matches!(link, Link::Rule { id, .. } if rules.index_of(*id).is_err());
        if rules.list().len() + self.links.iter().filter(is_new_rule).count() > MAX_RULES {
            return Err(Refusal::TooMany(Exceeded::CommunicationRules));
        }

        let members = |name: &str| state.groups.get(name).map_or(0, |group| group.len());
        let affiliates = |id: &RoomId| {
            id.find(&state.rooms)
                .map_or(0, |room| room.affiliations.len())
        };
        self.links.iter().try_for_each(|link| match link {
            Link::Member { group, .. } if members(group) >= MAX_GROUP_SIZE => {
                Err(Refusal::GroupFull(group.to_string()))
            }
            Link::Affiliation { room, .. } if affiliates(room) >= MAX_AFFILIATES => {
                Err(Refusal::TooMany(Exceeded::RoomAffiliations))
            }
            _ => Ok(()),
        })
    }
}

#[derive(Clone, Debug, Default)]
pub struct Undeletions {
    /// The log index of the last undeletion, or deletion or rename of an account or a group.
    names_changed: u64,
    pub format_5: LastDeletions,
}

#[derive(Serialize, Deserialize)]
enum Record {
    NamesChanged(u64),
    Tombstone(Digest, Arc<LastDeletion>),
}

impl Collection for Undeletions {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let Command::Undelete((new, planned_at)) = command;

        // A directory entry that has returned has a new account or group, which gets the data of the deleted one.
        let is_same_entry = |own: Option<EntryId>, other: Option<EntryId>| {
            cx.rules().journals_deletions() && own.is_some() && own == other
        };
        let is_taken = match &new.object {
            Object::Account(account) if cx.is_guest(&account.name) => {
                return Err(Refusal::UserExists(account.name.to_string()));
            }
            Object::Account(account) => state
                .users
                .get(&account.name)
                .is_some_and(|user| !is_same_entry(user.entry_id(), account.user.entry_id())),
            Object::Group(group) => state
                .groups
                .get(&group.name)
                .is_some_and(|live| !is_same_entry(live.entry_id(), group.entry_id())),
            Object::Room(room) => state.rooms.at(&room.id.address).is_some(),
            Object::File(_) => false,
        };

        // The proposer plans again. After a change of names, the links of its plan may refer to other holders.
        if is_taken || planned_at < self.names_changed {
            return Err(Refusal::PreconditionFailed);
        }

        self.names_changed = cx.index;
        if let Some(name) = Name::of(&new.object) {
            self.format_5.mark_returned(cx, name.digest(&cx.domain));
        }
        Ok(Output::with_effect(Effect::Undeleted(new)))
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let releases_name = matches!(
            effect,
            Effect::UserDeleted(_)
                | Effect::UserRenamed { .. }
                | Effect::GroupDeleted { .. }
                | Effect::GroupRenamed { .. }
        );
        if releases_name && cx.rules().has_undeletion() {
            self.names_changed = cx.index;
        }

        // From format 6 on, the journal keeps the tombstones.
        if let Effect::AccessEnded(item, access) = effect
            && !cx.rules().journals_deletions()
        {
            self.format_5.record(cx, item, *access);
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        // Omitted while unset, because older releases do not know this collection.
        let record = (self.names_changed > 0).then_some(Record::NamesChanged(self.names_changed));
        let tombstones = self
            .format_5
            .by_item
            .iter()
            .map(|(item, one)| Record::Tombstone(*item, Arc::clone(one)));
        Box::new(
            record
                .into_iter()
                .chain(tombstones)
                .map(|one| encoding::record(&one)),
        )
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::NamesChanged(index) => self.names_changed = index,
            Record::Tombstone(item, one) => self.format_5.insert(item, one),
        }
        Ok(())
    }
}

//! Room affiliations of groups that do not exist yet, such as LDAP groups outside the search filter.
//!
//! The room is imported without them and the report names them. A later run adds them.

use crate::state::Command;
use crate::state::affiliations::{Affiliate, Affiliation};
use crate::state::rooms::{
    AffiliationEntry, Command as Rooms, Definition, Grant, Room, UserOrGroup,
};

use super::{Fate, Fates, Run, ServiceError};

/// What the report calls them. It counts only those that are skipped or changed later.
pub const AFFILIATIONS: &str = "room affiliations";
pub const NO_SUCH_GROUP: &str =
    "there is no such group here or in the directory: add it and import again";

impl Run<'_> {
    /// Removes the affiliations of missing groups, and returns a line of the report for each.
    pub(super) fn skip_missing_groups(&self, room: &mut Definition) -> Fates {
        let mut skipped = Vec::new();
        let address = room.address.jid();
        // A dry run has not created the groups that a new room needs.
        if self.caller.is_trying() && self.stored_room(room).is_none() {
            return skipped;
        }
        room.affiliations.retain(|one| match &one.name {
            UserOrGroup::Group(name) if self.state.groups.get(name).is_none() => {
                let rank = one.affiliation.as_str();
                let what = format!("{name} as {rank} of {address}");
                skipped.push((what, Fate::Skipped(Some(NO_SUCH_GROUP.into()))));
                false
            }
            _ => true,
        });
        if !room.affiliations.iter().any(is_owner) {
            room.affiliations.extend(self.fallback_owner());
        }
        skipped
    }

    pub(super) fn stored_room(&self, room: &Definition) -> Option<&Room> {
        let address = &room.address;
        let stored = self.state.rooms.get(&address.service, &address.room)?;
        Some(&**stored)
    }

    /// Owns a room whose owners are all missing.
    fn fallback_owner(&self) -> Option<AffiliationEntry> {
        let admin = self.state.properties.admins(self.service.domain()).next()?;
        Some(AffiliationEntry {
            affiliation: Affiliation::Owner,
            name: UserOrGroup::Jid(admin.into()),
            once: false,
        })
    }

    /// The commands that give a previously imported room the group affiliations that it lacks.
    /// An unrelated room of the same name gets none.
    pub(super) fn add_group_affiliations(&self, old: &Room, new: &Definition) -> Vec<Command> {
        let is_imported = match new.created {
            Some(created) => created == old.created,
            None => *old.settings == new.settings,
        };
        let is_absent = |one: &&AffiliationEntry| match &one.name {
            UserOrGroup::Group(name) => {
                let group = Affiliate::Group(name.clone());
                old.affiliations.of(&group).is_none()
            }
            _ => false,
        };
        let absent: Vec<_> = new.affiliations.iter().filter(is_absent).collect();
        if !is_imported || absent.is_empty() {
            return Vec::new();
        }
        let grant = |one: &AffiliationEntry| {
            Rooms::Grant(Grant {
                address: new.address.clone(),
                affiliation: one.affiliation,
                names: vec![one.name.clone()],
                replace: false,
                invite: false,
            })
        };
        let mut commands: Vec<Rooms> = absent.iter().copied().map(grant).collect();
        let mut owners = new.affiliations.iter().filter(|one| is_owner(one));
        // The real owners have arrived, so the fallback owner gets the affiliation from the dump.
        if owners.all(|one| absent.contains(&one))
            && let Some(fallback) = self.fallback_owner()
            && let UserOrGroup::Jid(jid) = &fallback.name
            && old.affiliations.list(Affiliation::Owner) == [&Affiliate::User(jid.bare.clone())]
        {
            let mut listed = new.affiliations.iter();
            let listed = listed.rfind(|one| one.name == fallback.name);
            commands.push(listed.map(grant).unwrap_or_else(|| Rooms::Revoke {
                address: new.address.clone(),
                affiliation: Affiliation::Owner,
                name: fallback.name.clone(),
            }));
        }
        commands.into_iter().map(Command::Rooms).collect()
    }

    /// Applies the commands of [`Self::add_group_affiliations`] in order.
    pub(super) async fn apply_completion(
        &self,
        room: &str,
        commands: Vec<Command>,
    ) -> Result<Fates, ServiceError> {
        let mut fates = Vec::new();
        for command in commands {
            let is_group = |name: &UserOrGroup| matches!(name, UserOrGroup::Group(_));
            let fate = match &command {
                Command::Rooms(Rooms::Grant(grant)) if grant.names.iter().all(is_group) => {
                    Fate::New
                }
                _ => Fate::Replaced,
            };
            let plan = (room.to_owned(), fate, vec![command]);
            fates.extend(self.carry_out(vec![plan]).await?);
        }
        Ok(fates)
    }
}

fn is_owner(entry: &AffiliationEntry) -> bool {
    entry.affiliation == Affiliation::Owner
}

//! Room affiliations of users and groups that do not exist yet, such as those outside the LDAP filter.
//!
//! The room is imported without them and the report names them. A later run adds them.

use hearth_state::Command;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{
    AffiliationEntry, Command as Rooms, Definition, Grant, Registration, Room, UserOrGroup,
};

use super::holders::skipped;
use super::inventory::affiliate_name;
use super::item::Kind;
use super::{ImportOutcome, ImportRun, Outcomes, Plan};

impl ImportRun<'_> {
    /// Removes the affiliations and nicknames that have no holder, and reports each affiliation.
    pub(super) fn skip_affiliations(&self, room: &mut Definition) -> Outcomes {
        let mut outcomes = Vec::new();
        let address = room.address.jid();
        room.affiliations.retain(|one| {
            let (name, reason) = match &one.name {
                UserOrGroup::Jid(jid) => (jid.to_string(), self.jid_skip_reason(&jid.bare)),
                UserOrGroup::Bare(name) => (
                    name.account().to_string(),
                    self.jid_skip_reason(name.account()),
                ),
                UserOrGroup::Group(name) | UserOrGroup::Either(name, _) => {
                    if one.affiliation == Affiliation::Outcast && self.is_lost_ban(name) {
                        return true;
                    }
                    (name.clone(), self.group_skip_reason(name))
                }
            };
            let rank = one.affiliation.as_str();
            outcomes.extend(
                reason.map(|reason| skipped(format!("{name} as {rank} of {address}"), reason)),
            );
            reason.is_none()
        });

        if let Some(past) = &mut room.imported {
            past.nicks
                .retain(|(user, _)| self.jid_skip_reason(user).is_none());
        }

        if !room.affiliations.iter().any(is_owner) {
            let owners = self.substitute_owners(room);
            room.affiliations.extend(owners);
        }
        outcomes
    }

    /// Whether a room lists the ban of a deleted group under this name.
    fn is_lost_ban(&self, name: &str) -> bool {
        let group = Affiliate::Group(name.to_owned());
        !self.state.groups.contains(name) && self.state.rooms.banning(&group).next().is_some()
    }

    pub(super) fn stored_room(&self, room: &Definition) -> Option<&Room> {
        let address = &room.address;
        let stored = self.state.rooms.get(&address.service, &address.room)?;
        Some(&**stored)
    }

    /// A room whose owners were all skipped keeps those it has. A new one gets an administrator.
    fn substitute_owners(&self, room: &Definition) -> Vec<AffiliationEntry> {
        let stored = self.stored_room(room).into_iter();
        let stored = stored.flat_map(|old| old.affiliations.list(Affiliation::Owner));
        let mut owners: Vec<Affiliate> = stored.cloned().collect();
        if owners.is_empty() {
            owners.extend(self.fallback_owner().map(Affiliate::User));
        }

        let entry = |owner| AffiliationEntry {
            affiliation: Affiliation::Owner,
            name: match owner {
                Affiliate::User(user) => UserOrGroup::Jid(user.into()),
                Affiliate::Group(name) => UserOrGroup::Group(name),
            },
            must_be_unique: false,
        };
        owners.into_iter().map(entry).collect()
    }

    /// The plans that give a previously imported room the affiliations that were skipped, to be applied
    /// in order. An unrelated room of the same name gets none.
    pub(super) fn complete_room(&self, name: &str, old: &Room, new: &Definition) -> Vec<Plan> {
        let is_imported = match new.created {
            Some(created) => created == old.created,
            None => *old.settings == new.settings,
        };
        let skipped = self.skipped_affiliations(new);
        if !is_imported || skipped.is_empty() {
            return Vec::new();
        }

        let mut plans = Vec::new();
        for entry in skipped.iter().copied() {
            let mut commands = vec![grant(new, entry)];
            commands.extend(reserve_nickname(old, new, entry));
            plans.push(Plan::new(name.to_owned(), ImportOutcome::New, commands));
        }

        // The real owners have arrived, so the fallback owner gets the affiliation from the dump.
        let mut owners = new.affiliations.iter().filter(|one| is_owner(one));
        if owners.all(|one| skipped.contains(&one))
            && let Some(command) = self.demote_fallback_owner(old, new)
        {
            plans.push(Plan::new(
                name.to_owned(),
                ImportOutcome::Replaced,
                vec![command],
            ));
        }
        plans
    }

    /// The affiliations of the room that an earlier run had to skip.
    fn skipped_affiliations<'d>(&self, new: &'d Definition) -> Vec<&'d AffiliationEntry> {
        let room = new.address.jid();
        let was_skipped = |one: &&AffiliationEntry| {
            let affiliate = affiliate_name(&match &one.name {
                UserOrGroup::Jid(jid) => Affiliate::User(jid.bare.clone()),
                UserOrGroup::Bare(name) => Affiliate::User(name.account().clone()),
                UserOrGroup::Group(name) | UserOrGroup::Either(name, _) => {
                    Affiliate::Group(name.clone())
                }
            });
            self.findings
                .was_skipped(Kind::Affiliation.within(&room, &affiliate).key())
        };
        new.affiliations.iter().filter(was_skipped).collect()
    }

    /// The command that gives the fallback owner its affiliation in the dump, or none at all. `None`
    /// unless an administrator is the only owner.
    fn demote_fallback_owner(&self, old: &Room, new: &Definition) -> Option<Command> {
        let owners = old.affiliations.list(Affiliation::Owner);
        let [Affiliate::User(owner)] = owners.as_slice() else {
            return None;
        };

        // The import may have replaced `admin` as administrator after making it the owner.
        let domain = self.importer.backend.domain();
        let is_admin = owner.local_user(domain).is_some_and(|name| name == "admin")
            || self
                .state
                .properties
                .admins(domain)
                .any(|admin| admin == *owner);
        if !is_admin {
            return None;
        }

        let fallback = UserOrGroup::Jid(owner.clone().into());
        Some(
            match new.affiliations.iter().rfind(|one| one.name == fallback) {
                Some(listed) => grant(new, listed),
                None => Command::Rooms(Rooms::Revoke {
                    address: new.address.clone(),
                    affiliation: Affiliation::Owner,
                    name: fallback,
                }),
            },
        )
    }
}

fn grant(room: &Definition, entry: &AffiliationEntry) -> Command {
    Command::Rooms(Rooms::Grant(Grant {
        address: room.address.clone(),
        affiliation: entry.affiliation,
        names: vec![entry.name.clone()],
        replace: false,
        invite: false,
    }))
}

/// Reserves the nickname of a user who is added later, if the room allows it and the nickname is free.
fn reserve_nickname(old: &Room, new: &Definition, one: &AffiliationEntry) -> Option<Command> {
    let UserOrGroup::Jid(jid) = &one.name else {
        return None;
    };
    let nicks = &new.imported.as_ref()?.nicks;
    let (user, nick) = nicks.iter().find(|(user, _)| *user == jid.bare)?;
    let is_possible = old.settings.registration_enabled
        && one.affiliation != Affiliation::Outcast
        && old.affiliations.holder(nick).is_none();
    is_possible.then(|| {
        Command::Rooms(Rooms::Register(Registration {
            address: new.address.clone(),
            user: user.clone(),
            nick: Some(nick.clone()),
            approval_request: "".into(),
        }))
    })
}

fn is_owner(entry: &AffiliationEntry) -> bool {
    entry.affiliation == Affiliation::Owner
}

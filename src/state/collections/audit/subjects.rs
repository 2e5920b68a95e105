//! The accounts and rooms that an audit entry is about.
//!
//! An entry does not store the name of such an account, but a tag that only the account's
//! [key](super::personal::AccountKeys) can reproduce. That key follows a rename, is not passed on to a later account with
//! the name, and is deleted by an erasure. A room is told from an earlier one by the index at which it was created.

use hearth_base::jid::{BareJid, Domain, Localpart};
use ring::digest;
use serde::{Deserialize, Serialize};

use super::{Entry, KeyBytes};
use crate::changes::Kind;
use crate::rooms::Address;
use crate::{Effect, Output, State};

/// An entry about more subjects than this names none, and is found by its text.
pub(crate) const MAX_SUBJECTS: usize = 10_000;

/// A subject of a new entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject {
    Account(Localpart),
    Room {
        address: Address,
        /// [`Room::since`](crate::rooms::Room::since), if the room exists after the change. The state machine sets it.
        since: Option<u64>,
    },
}

impl Subject {
    pub fn room(address: Address) -> Self {
        Self::Room {
            address,
            since: None,
        }
    }

    /// The accounts and rooms that a step has changed, and the accounts whose groups or affiliations it has changed.
    pub(crate) fn changed_by<'o>(
        output: &'o Output,
        own: &'o Domain,
    ) -> impl Iterator<Item = Self> + 'o {
        let items = output.touched.iter().filter_map(|item| match item.kind {
            Kind::Users | Kind::Vcards => Localpart::parse(&item.name).ok().map(Self::Account),
            Kind::Rooms => Address::of(&BareJid::parse(&item.name).ok()?).map(Self::room),
            _ => None,
        });

        let regrouped = output.effects.iter().filter_map(|effect| match effect {
            Effect::GroupChanged { joined, left, .. } => Some(joined.iter().chain(left)),
            _ => None,
        });
        let users = regrouped.flatten().chain(&output.reaffiliated);
        items.chain(users.filter_map(|jid| jid.local_user(own).map(Self::Account)))
    }

    /// What the subject is after the change. A name without an account is none, or a later account would inherit the entry.
    pub(crate) fn identified(self, state: &State) -> Option<Self> {
        match self {
            Self::Account(name) => state.users.contains(&name).then_some(Self::Account(name)),
            Self::Room { address, .. } => Some(Self::Room {
                since: state.rooms.at(&address).map(|room| room.since),
                address,
            }),
        }
    }
}

/// The subjects of a stored entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subjects {
    pub(super) accounts: Vec<[u8; 8]>,
    pub(super) rooms: Vec<(Address, Option<u64>)>,
}

/// Recognises the entries about one account.
#[derive(Clone, Copy, Debug)]
pub struct AccountKey(pub(super) KeyBytes);

impl AccountKey {
    /// It differs for each entry, so that the entries of an erased account cannot be linked to each other.
    pub(super) fn tag(self, entry: u64) -> [u8; 8] {
        let mut hasher = digest::Context::new(&digest::SHA256);
        hasher.update(b"subject");
        hasher.update(&self.0.0);
        hasher.update(&entry.to_be_bytes());
        hasher
            .finish()
            .as_ref()
            .first_chunk()
            .copied()
            .unwrap_or_default()
    }
}

impl Entry {
    /// Whether it is about the account that has this key, or none. `None` if the entry does not name its subjects.
    pub fn is_about_account(&self, key: Option<AccountKey>) -> Option<bool> {
        let tags = &self.subjects.as_ref()?.accounts;
        Some(!tags.is_empty() && key.is_some_and(|key| tags.contains(&key.tag(self.id))))
    }

    /// Whether it is about the room that was created at the index `since`, or without that about any room with this
    /// address. `None` if the entry does not name its subjects.
    pub fn is_about_room(&self, address: &Address, since: Option<u64>) -> Option<bool> {
        let mut rooms = self.subjects.as_ref()?.rooms.iter();
        Some(rooms.any(|room| room.0 == *address && (since.is_none() || room.1 == since)))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::audit::{Command, NewEntry, PersonalDetails};
    use crate::testing::{World, arbitrary, domain, name};
    use crate::{Proposal, Table, groups, users};

    fn audited(world: &mut World, declared: &[&str], command: crate::Command) -> Entry {
        let entry = NewEntry {
            personal: Some(PersonalDetails {
                seed: KeyBytes([u8::try_from(world.state.index).unwrap(); 16]),
                spans: Vec::new(),
            }),
            subjects: Some(
                declared
                    .iter()
                    .map(|one| Subject::Account(name(one)))
                    .collect(),
            ),
            ..arbitrary::audit_entry("changed".into())
        };
        let proposal = Proposal {
            id: None,
            audit: Some(entry),
            ..arbitrary::command(command)
        };

        let applied = world.state.apply(world.state.index + 1, proposal.into());
        let put = applied.table.iter().find(|put| put.table == Table::Audit);
        Entry::decode(&put.unwrap().value).unwrap()
    }

    fn is_about(world: &World, entry: &Entry, account: &str) -> bool {
        entry
            .is_about_account(world.state.audit.key_of(account))
            .unwrap()
    }

    #[test]
    fn an_entry_follows_its_account_until_that_is_erased() {
        let mut world = World::with_users(&["ann", "bob"]);
        let join = groups::Command::Join {
            jid: BareJid::new(Some(&name("ann")), &domain()),
            groups: vec!["Crew".into()],
        };
        let entry = audited(&mut world, &[], join.into());
        assert!(is_about(&world, &entry, "ann") && !is_about(&world, &entry, "bob"));

        world.rename("ann", "anna");
        world.apply(arbitrary::create("ann"));
        assert!(is_about(&world, &entry, "anna") && !is_about(&world, &entry, "ann"));

        world.apply(Command::EraseDetails(name("anna")));
        assert!(!is_about(&world, &entry, "anna"));
        assert!(entry.follows(&[0; 32]));
    }

    #[test]
    fn a_name_without_an_account_leaves_nothing_to_a_later_one() {
        let mut world = World::with_users(&["ann"]);
        let entries = [
            audited(&mut world, &["ann", "bob"], Command::WriteEntry.into()),
            audited(
                &mut world,
                &["ann"],
                users::Command::Delete(name("ann")).into(),
            ),
        ];

        for account in ["ann", "bob"] {
            let creation = audited(&mut world, &[], arbitrary::create(account));
            assert!(is_about(&world, &creation, account));
            assert!(!entries.iter().any(|entry| is_about(&world, entry, account)));
        }
    }

    #[test]
    fn the_chain_covers_the_subjects() {
        let mut world = World::with_users(&["ann"]);
        let mut entry = audited(&mut world, &["ann"], Command::WriteEntry.into());

        entry.subjects = Some(Subjects::default());
        assert!(!entry.follows(&[0; 32]));
    }
}

//! An index over all contact lists: in whose list is somebody?
//!
//! Renaming or deleting an account changes its entry in every list, and there may be millions of
//! lists.

use imbl::{OrdMap, OrdSet};
use sha2::{Digest, Sha256};

use crate::base::jid::{BareJid, Localpart};

/// The number of a list in the index. None is used twice.
pub(super) type RosterNumber = u64;

/// The first half of the SHA-256 of a contact's JID.
type Fingerprint = [u8; 16];

/// Every contact of every user is a pair here. A pair has numbers only: a change copies many of its
/// neighbours, and copying pointers would touch the counter behind each of them. The numbers are
/// not part of the replicated facts.
#[derive(Clone, Debug, Default)]
pub(super) struct ContactIndex {
    pairs: OrdSet<(Fingerprint, RosterNumber)>,
    owners: OrdMap<RosterNumber, Localpart>,
    last: RosterNumber,
}

impl ContactIndex {
    /// Gives the list of this user a number.
    pub(super) fn add_roster(&mut self, owner: &Localpart) -> RosterNumber {
        self.last += 1;
        self.owners.insert(self.last, owner.clone());
        self.last
    }

    /// Forgets a list that is empty.
    pub(super) fn remove_roster(&mut self, roster: RosterNumber) {
        self.owners.remove(&roster);
    }

    pub(super) fn insert(&mut self, contact: &BareJid, roster: RosterNumber) {
        self.pairs.insert((fingerprint(contact), roster));
    }

    pub(super) fn remove(&mut self, contact: &BareJid, roster: RosterNumber) {
        self.pairs.remove(&(fingerprint(contact), roster));
    }

    /// The owners of the lists with this contact, by name, and no more than `max`.
    pub(super) fn owners_with(&self, contact: &BareJid, max: usize) -> Vec<Localpart> {
        let contact = fingerprint(contact);
        let all = (contact, RosterNumber::MIN)..=(contact, RosterNumber::MAX);
        let rosters = self.pairs.range(all).map(|(_, roster)| roster);
        let mut owners: Vec<_> = rosters
            .filter_map(|roster| self.owners.get(roster))
            .collect();
        if owners.len() > max {
            owners.select_nth_unstable(max);
            owners.truncate(max);
        }
        owners.sort_unstable();
        owners.into_iter().cloned().collect()
    }
}

fn fingerprint(contact: &BareJid) -> Fingerprint {
    let digest: [u8; 32] = Sha256::digest(contact.as_bytes()).into();
    let mut half = Fingerprint::default();
    half.copy_from_slice(&digest[..size_of::<Fingerprint>()]);
    half
}

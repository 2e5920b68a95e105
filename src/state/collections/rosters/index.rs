//! A reverse index from a contact to the rosters that contain it.
//!
//! Renaming or deleting an account changes its entry in every roster, and there may be millions of
//! rosters.

use hearth_base::jid::{BareJid, Localpart};
use imbl::{OrdMap, OrdSet};
use sha2::{Digest, Sha256};

/// The number of a roster in the index. Numbers are never reused.
pub(super) type RosterNumber = u64;

/// The first half of the SHA-256 of a contact's JID.
type Fingerprint = [u8; 16];

/// Holds one pair for every contact of every user. Pairs contain only numbers, because a change
/// copies many neighbouring entries, and copying pointers would update each one's reference count.
/// The numbers are not part of the replicated state.
#[derive(Clone, Debug, Default)]
pub(super) struct ContactIndex {
    pairs: OrdSet<(Fingerprint, RosterNumber)>,
    owners: OrdMap<RosterNumber, Localpart>,
    last: RosterNumber,
}

impl ContactIndex {
    /// Assigns a number to this user's roster.
    pub(super) fn add_roster(&mut self, owner: &Localpart) -> RosterNumber {
        self.last += 1;
        self.owners.insert(self.last, owner.clone());
        self.last
    }

    /// Removes an empty roster.
    pub(super) fn remove_roster(&mut self, roster: RosterNumber) {
        self.owners.remove(&roster);
    }

    pub(super) fn insert(&mut self, contact: &BareJid, roster: RosterNumber) {
        self.pairs.insert((fingerprint(contact), roster));
    }

    pub(super) fn remove(&mut self, contact: &BareJid, roster: RosterNumber) {
        self.pairs.remove(&(fingerprint(contact), roster));
    }

    /// The first `max` owners, sorted by name, of the rosters that contain this contact.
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

//! Occupants from other servers. They have no session and belong to no node, so they stay when a node
//! goes down.

use std::sync::Arc;

use hearth_base::jid::{Domain, Jid};
use imbl::{OrdMap, OrdSet};
use sha2::{Digest, Sha256};

use super::{Address, Occupant, Room, Rooms};
use crate::changes::diff_maps;
use crate::federation::{Item, LinkId, Outbound};
use crate::limit::Limit;
use crate::{Context, Effect, Exceeded, Refusal};

/// The serials of sessions are log indexes, which stay below this.
const FIRST_REMOTE_SERIAL: u64 = 1 << 63;
/// The limits on remote occupants, in all rooms together.
pub(crate) const MAX_PER_DOMAIN: Limit = Limit {
    real: 5_000,
    reduced: 3,
};
pub(crate) const MAX_TOTAL: usize = 50_000;

/// What stands for the serial of a session if the client is at another server.
pub fn remote_serial(jid: &Jid) -> u64 {
    let hash: [u8; 32] = Sha256::digest(jid.to_string()).into();
    u64::from_be_bytes(*hash.first_chunk().unwrap_or(&[0; 8])) | FIRST_REMOTE_SERIAL
}

/// Whether a command is from a client at another server, and not from a session.
pub(crate) fn is_remote_sender(cx: &Context, jid: &Jid, serial: u64) -> bool {
    cx.rules().has_federation()
        && jid.domain() != cx.domain.as_str()
        && serial == remote_serial(jid)
}

impl Occupant {
    pub fn is_remote(&self) -> bool {
        self.serial >= FIRST_REMOTE_SERIAL
    }
}

impl Room {
    pub fn remote_occupants(&self) -> impl Iterator<Item = &Arc<Occupant>> {
        let remote = self.occupants.range(FIRST_REMOTE_SERIAL..);
        remote.map(|(_, occupant)| occupant)
    }
}

/// The room and the serial of each remote occupant, by domain.
#[derive(Clone, Debug, Default)]
pub struct RemoteOccupants {
    by_domain: OrdMap<Domain, OrdSet<(Address, u64)>>,
    count: usize,
}

impl RemoteOccupants {
    pub fn domains(&self) -> impl Iterator<Item = &Domain> {
        self.by_domain.keys()
    }

    pub fn at(&self, domain: &str) -> impl Iterator<Item = &(Address, u64)> + use<'_> {
        self.by_domain.get(domain).into_iter().flatten()
    }

    pub(super) fn check_capacity(&self, domain: &str) -> Result<(), Refusal> {
        let at_domain = self.by_domain.get(domain).map_or(0, OrdSet::len);
        match at_domain < MAX_PER_DOMAIN.get() && self.count < MAX_TOTAL {
            true => Ok(()),
            false => Err(Refusal::TooMany(Exceeded::RemoteOccupants)),
        }
    }

    /// Follows the creation, change or removal of a room.
    pub(super) fn follow(&mut self, address: &Address, old: Option<&Room>, new: Option<&Room>) {
        let has_remote = |room: &Room| room.remote_occupants().next().is_some();
        if !old.is_some_and(has_remote) && !new.is_some_and(has_remote) {
            return;
        }
        let none = OrdMap::new();
        let [old, new] = [old, new].map(|room| room.map_or(&none, |room| &room.occupants));
        for (serial, old, new) in diff_maps(old, new) {
            let key = (address.clone(), *serial);
            match (old, new) {
                (None, Some(new)) if new.is_remote() => {
                    let domain = new.session.bare.to_domain();
                    self.by_domain.entry(domain).or_default().insert(key);
                    self.count += 1;
                }
                (Some(old), None) if old.is_remote() => self.remove(old.session.domain(), &key),
                _ => {}
            }
        }
    }

    fn remove(&mut self, domain: &str, key: &(Address, u64)) {
        if let Some(all) = self.by_domain.get_mut(domain) {
            self.count -= usize::from(all.remove(key).is_some());
            if all.is_empty() {
                self.by_domain.remove(domain);
            }
        }
    }
}

impl Rooms {
    /// Queues an archived message of a room once for each server that has occupants in it.
    pub(super) fn send_to_remote(&self, address: &Address, message: u64) -> Vec<Effect> {
        let room = self.get(&address.service, &address.room);
        let mut by_domain = std::collections::BTreeMap::<Domain, Vec<Jid>>::new();
        for occupant in room.iter().flat_map(|room| room.remote_occupants()) {
            let at_domain = by_domain.entry(occupant.session.bare.to_domain());
            at_domain.or_default().push(occupant.session.clone());
        }
        let effect = |(remote, to): (Domain, Vec<Jid>)| {
            let (local, to) = (address.service.clone(), to.into());
            Effect::ForRemoteServer(Box::new(Outbound {
                link: LinkId { remote, local },
                sender: address.jid(),
                item: Item::Groupchat { message, to },
            }))
        };
        by_domain.into_iter().map(effect).collect()
    }
}

//! The addresses at a component or another server that have a session's directed presence, such as the
//! rooms that it has joined there. They are owed unavailable presence when the session ends (RFC 6121
//! §4.6.3), even if its node is gone.

use hearth_base::jid::{Domain, Jid};
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::sessions::SessionRef;
use crate::{Exceeded, Refusal, State};

pub(crate) const MAX_PER_SESSION: usize = 256;
/// The limit on the size of all recipients of one component, or of all other servers, in bytes.
pub(crate) const MAX_BYTES: usize = 16 << 20;
/// What a recipient costs besides the text of the two JIDs.
const OVERHEAD_BYTES: usize = 32;

/// One recipient of one session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Directed {
    pub session: SessionRef,
    pub to: Jid,
}

impl Directed {
    pub(super) fn domain(&self) -> Domain {
        self.to.bare.to_domain()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DirectedPresence {
    /// The JID and the recipients of each session, by serial.
    by_session: OrdMap<u64, (Jid, OrdSet<Jid>)>,
    bytes: usize,
}

fn size(from: &Jid, to: &Jid) -> usize {
    let len = |jid: &Jid| jid.bare.len() + jid.resource.as_ref().map_or(0, |one| one.len());
    OVERHEAD_BYTES + len(from) + len(to)
}

impl DirectedPresence {
    /// The JID and the recipients of a session.
    pub fn of(&self, serial: u64) -> Option<&(Jid, OrdSet<Jid>)> {
        self.by_session.get(&serial)
    }

    pub fn sessions(&self) -> impl Iterator<Item = u64> {
        self.by_session.keys().copied()
    }

    pub fn iter(&self) -> impl Iterator<Item = Directed> {
        self.by_session
            .iter()
            .flat_map(|(serial, (jid, recipients))| {
                recipients.iter().map(|to| Directed {
                    session: SessionRef {
                        jid: jid.clone(),
                        serial: *serial,
                    },
                    to: to.clone(),
                })
            })
    }

    pub fn contains(&self, directed: &Directed) -> bool {
        let recipients = self.of(directed.session.serial);
        recipients.is_some_and(|(_, all)| all.contains(&directed.to))
    }

    /// Adds a recipient within the limits.
    pub(super) fn add_checked(&mut self, new: Directed, state: &State) -> Result<(), Refusal> {
        let SessionRef { jid, serial } = &new.session;
        state.sessions.current(jid, *serial)?;

        let count = self.of(*serial).map_or(0, |(_, all)| all.len());
        if count >= MAX_PER_SESSION || self.bytes >= MAX_BYTES {
            return Err(Refusal::TooMany(Exceeded::DirectedPresence));
        }
        self.add(new);
        Ok(())
    }

    pub(super) fn add(&mut self, Directed { session, to }: Directed) {
        let entry = self.by_session.entry(session.serial);
        let (jid, recipients) = entry.or_insert_with(|| (session.jid, OrdSet::new()));
        let size = size(jid, &to);
        if recipients.insert(to).is_none() {
            self.bytes += size;
        }
    }

    /// Removes one recipient of a session, or all of them.
    pub(super) fn remove(&mut self, serial: u64, only: Option<&Jid>) {
        let Some((jid, mut recipients)) = self.by_session.remove(&serial) else {
            return;
        };
        let removed: Vec<Jid> = match only {
            Some(to) => recipients.remove(to).into_iter().collect(),
            None => std::mem::take(&mut recipients).into_iter().collect(),
        };
        self.bytes -= removed.iter().map(|to| size(&jid, to)).sum::<usize>();
        if !recipients.is_empty() {
            self.by_session.insert(serial, (jid, recipients));
        }
    }
}

//! The invitations that occupants have sent, so that a room forwards only the declines that answer one
//! (XEP-0045 §7.8.2).

use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{Address, Room, Rooms};
use crate::{Context, Output, Refusal, State};

/// How many invitations a room remembers. Older ones can still be accepted, but not declined.
const MAX_REMEMBERED_INVITATIONS: usize = 1_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decline {
    pub address: Address,
    pub invitee: BareJid,
    pub inviter: BareJid,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SentInvitation {
    /// A digest of both JIDs, which has a fixed size and leaves nothing to erase.
    parties: [u8; 16],
    at: Timestamp,
}

fn parties(invitee: &BareJid, inviter: &BareJid) -> [u8; 16] {
    let digest: [u8; 32] = Sha256::digest([invitee.as_str(), inviter.as_str()].join(" ")).into();
    digest.first_chunk().copied().unwrap_or_default()
}

impl Room {
    pub fn has_invitation(&self, decline: &Decline) -> bool {
        self.invitation(decline).is_some()
    }

    /// The position of the newest invitation that `decline` answers.
    fn invitation(&self, decline: &Decline) -> Option<usize> {
        let parties = parties(&decline.invitee, &decline.inviter);
        self.invitations
            .iter()
            .rposition(|one| one.parties == parties)
    }

    pub(super) fn remember_invitation(
        &mut self,
        at: Timestamp,
        invitee: &BareJid,
        inviter: &BareJid,
    ) {
        let parties = parties(invitee, inviter);
        self.invitations.push_back(SentInvitation { parties, at });
        if self.invitations.len() > MAX_REMEMBERED_INVITATIONS {
            self.invitations.pop_front();
        }
    }
}

impl Rooms {
    pub(super) fn decline(
        &mut self,
        cx: &Context,
        state: &State,
        decline: &Decline,
    ) -> Result<Output, Refusal> {
        let mut room = self.find(state, &decline.address)?;
        let position = room.invitation(decline).ok_or(Refusal::NotAllowed)?;
        let invitation = room.invitations.remove(position);
        let is_later_account = |jid: &BareJid| {
            let user = jid
                .local_name(&cx.domain)
                .and_then(|name| state.users.get(name));
            user.is_some_and(|user| user.created > invitation.at)
        };
        if is_later_account(&decline.invitee) || is_later_account(&decline.inviter) {
            return Err(Refusal::NotAllowed);
        }
        self.insert(&decline.address, room);
        Ok(Output::default())
    }
}

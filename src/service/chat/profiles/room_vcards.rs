//! Room vCards, mainly used for room avatars (XEP-0486).

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;
use hearth_state::pubsub::config::ROOM_VCARD;
use hearth_state::pubsub::{
    Address, Command as PubSub, Host, ImportedItem, Limits, NodeImport, Revision,
};
use hearth_state::rooms::{self, NewVcard};
use hearth_state::{Command, State};

use super::ProfileManager;
use super::VCARD_MAX;
use super::photo::{self, Photo};
use crate::chat::pubsub::item_change;
use crate::common::backend::Request;
use crate::common::properties::MUC_VCARDS;
use crate::{Caller, ServiceError};

/// The maximum number of image formats of a room's avatar.
const FORMATS_MAX: usize = 8;
/// The item id of a vCard without an avatar.
const NO_AVATAR: &str = "none";

/// Whether rooms can have vCards.
pub fn has_vcards(state: &State) -> bool {
    MUC_VCARDS.get(state)
}

/// The SHA-1 of a room's avatar in each of its formats.
pub fn room_avatar_hashes<'s>(
    state: &'s State,
    room: &rooms::Address,
) -> impl Iterator<Item = &'s str> + use<'s> {
    let ids = state.pubsub.vcard_of(room).into_iter();
    let ids = ids.flat_map(|item| item.id.split(' '));
    ids.filter(|id| *id != NO_AVATAR)
}

impl ProfileManager {
    /// The vCard of a room, if it has one.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub async fn room_vcard(
        &self,
        state: &State,
        room: &rooms::Address,
    ) -> Result<Option<Arc<str>>, ServiceError> {
        let item = state.pubsub.vcard_of(room).cloned();
        let read = self
            .pubsub
            .read_payloads(item.into_iter().collect())
            .await?;
        Ok(read.into_iter().map(|(_, vcard)| vcard).next())
    }

    /// Replaces the vCard of a room for its owner; `None` removes it.
    ///
    /// # Errors
    /// [`ServiceError::TooLarge`], a refusal by the room, or the cluster is unavailable.
    pub async fn set_room_vcard(
        &self,
        room: rooms::Address,
        by: BareJid,
        vcard: Option<String>,
    ) -> Result<(), ServiceError> {
        let host = Host::Room(room.clone());
        let limits = self.pubsub.limits(&host);
        let max_bytes = usize::try_from(limits.payload).unwrap_or(usize::MAX);
        if vcard.as_ref().is_some_and(|vcard| vcard.len() > max_bytes) {
            return Err(ServiceError::TooLarge);
        }
        let state = self.backend.read().await?;
        let node = state.pubsub.get(&Address::new(host, ROOM_VCARD));
        let old = state.pubsub.vcard_of(&room).map(|item| item.id.to_string());
        let id = match &vcard {
            Some(vcard) => Some(id(vcard)),
            None => old,
        };
        let changes = id.map(|id| item_change(node, ROOM_VCARD, &id, vcard));
        let revision = Revision {
            changes: changes.into_iter().collect(),
            session: 0,
            settings: Vec::new(),
            limits,
        };
        let new = NewVcard {
            address: room,
            by,
            revision: revision.into(),
        };
        let command = Command::Rooms(rooms::Command::SetVcard(new));
        self.backend.execute(Request::as_node(command)).await
    }

    /// The avatar of a room, if it has one.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the disk fails.
    pub async fn room_avatar(
        &self,
        state: &State,
        room: &rooms::Address,
    ) -> Result<Option<Photo>, ServiceError> {
        let vcard = self.room_vcard(state, room).await?;
        Ok(vcard.and_then(|vcard| Some(photo::extract(&vcard)?.1)))
    }

    /// Removes a room's vCard and avatar, as an administrator.
    ///
    /// # Errors
    /// [`Fault::NoNode`](hearth_state::pubsub::Fault::NoNode), or the cluster is unavailable.
    pub async fn remove_room_vcard(
        &self,
        caller: &Caller,
        room: rooms::Address,
    ) -> Result<(), ServiceError> {
        let address = Address::new(Host::Room(room), ROOM_VCARD);
        self.pubsub.remove_node(caller, address).await
    }

    /// The command that imports a room's vCard from another server, replacing any existing one.
    pub(crate) fn restore_vcard_command(&self, room: rooms::Address, vcard: String) -> Command {
        let (host, now) = (Host::Room(room), Timestamp::now());
        let limits = Limits {
            payload: u32::try_from(VCARD_MAX).unwrap_or(u32::MAX),
            ..self.pubsub.limits(&host)
        };
        Command::PubSub(PubSub::Restore(NodeImport {
            address: Address::new(host, ROOM_VCARD),
            created: now,
            settings: Vec::new(),
            affiliations: Vec::new(),
            subscriptions: Vec::new(),
            items: vec![ImportedItem {
                id: id(&vcard).into(),
                payload: vcard.into(),
                at: now,
                publisher: None,
            }],
            replaces: true,
            limits,
        }))
    }
}

/// The item id of a vCard: the digests of its images.
fn id(vcard: &str) -> String {
    let mut digests = photo::digests(vcard);
    digests.truncate(FORMATS_MAX);
    match digests.is_empty() {
        true => NO_AVATAR.to_owned(),
        false => digests.join(" "),
    }
}

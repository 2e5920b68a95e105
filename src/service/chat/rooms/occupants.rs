//! Room operations by XMPP clients (XEP-0045).

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Jid};
use hearth_base::secrets::ScramHash;
use hearth_base::worker::{Next, Worker};
use hearth_state::Reply;
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{
    Address, Change, Command as Chat, Decline, JoinRequest, ModerationAction, Password,
    Registration, Room, RoomOrigin, Settings, UserOrGroup, affiliation,
};
use hearth_state::{Command, Refusal, State};
use hearth_xml::{Element, ns};

use super::RoomManager;
use super::permissions;
use crate::common::backend::Request;
use crate::common::reach::{reach, reach_from};
use crate::{AuditText, Caller, ServiceError};

/// How long a room is kept for occupants whose node failed, in milliseconds.
const ABANDONED_ROOM_TIMEOUT_MS: i64 = 10 * 60 * 1000;
/// How long before the other occupants are notified that such an occupant has left, in
/// milliseconds.
const LOST_OCCUPANT_TIMEOUT_MS: i64 = 60 * 1000;
/// How often the leader checks these two timeouts.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(10);
/// How many messages the history of a room keeps.
pub(crate) const HISTORY_LENGTH: u32 = 25;
/// The default occupant limit of a room created by a client.
const DEFAULT_MAX_USERS: u32 = 30;

/// The initial settings of a room created by a client.
fn default_room_settings(address: &Address) -> Settings {
    let name: Box<str> = address.room.as_str().into();
    Settings {
        natural_name: Some(name.clone()),
        description: Some(name),
        max_users: DEFAULT_MAX_USERS,
        ..Settings::initial(RoomOrigin::Client)
    }
}

/// Whether a user may read what is said in the room at `jid`, through XMPP or with an API key for their account.
pub fn may_read(
    state: &State,
    own: &Domain,
    (jid, room): (&BareJid, &Room),
    user: &BareJid,
    is_occupant: bool,
) -> bool {
    room.check_access(affiliation(state, room, user), is_occupant)
        .is_ok()
        && !reach(state, own, user, jid).is_denied_by_rule()
}

/// The secret from which occupant ids are derived.
pub fn occupant_id_secret(state: &State) -> String {
    state.properties.cluster_key().to_owned()
}

/// A pseudonymous id for a user that is stable across nickname changes (XEP-0421). Given a full
/// JID, it identifies a single client.
pub fn occupant_id(secret: &str, room: &BareJid, user: &str) -> String {
    let text = [room.as_bytes(), &[0], user.as_bytes()].concat();
    let mac = ScramHash::Sha256.hmac(secret.as_bytes(), &text);
    data_encoding::HEXLOWER.encode(mac.get(..16).unwrap_or_default())
}

/// A user's `<occupant-id/>` in a room.
pub fn occupant_id_element(state: &State, room: &BareJid, user: &BareJid) -> Element {
    let id = occupant_id(&occupant_id_secret(state), room, user);
    Element::new("occupant-id", ns::OCCUPANT_ID).with_attr("id", id)
}

impl RoomManager {
    /// Enters a room, or changes the occupant's nickname or presence. A missing room is created if
    /// the user is allowed to create rooms.
    ///
    /// # Errors
    /// The room refuses, a presence update comes from a non-occupant, the user has tried too many
    /// passwords, or the cluster is unavailable.
    pub async fn enter_room(
        &self,
        address: Address,
        entrant: JoinRequest,
    ) -> Result<(), ServiceError> {
        let enter = {
            let (state, own) = (self.backend.local(), self.backend.domain());
            let admitted = self.passwords.admit(&state, own, &address, &entrant);
            admitted.map_err(|_| ServiceError::Temporary("too many wrong passwords".into()))?;
            self.enter_command(&state, address, entrant)?
        };
        self.change_room(enter).await
    }

    pub(crate) fn enter_command(
        &self,
        state: &State,
        address: Address,
        mut entrant: JoinRequest,
    ) -> Result<Chat, Refusal> {
        if entrant.is_update {
            let room = state.rooms.get(&address.service, &address.room);
            let inside = room.and_then(|room| room.occupant(entrant.serial));
            inside.ok_or(Refusal::NotAnOccupant)?;
        } else {
            let owner = UserOrGroup::Jid(entrant.session.clone());
            let may_create = permissions::may_create(state, self.backend.domain(), Some(&owner));
            let creator = &entrant.session.bare;
            let has_account =
                creator.domain() == self.backend.domain().as_str() && !creator.is_guest();
            entrant.create =
                (may_create && has_account).then(|| Box::new(default_room_settings(&address)));
        }

        Ok(Chat::Enter { address, entrant })
    }

    /// Leaves a room with an optional parting message. Does nothing if the session is not an
    /// occupant.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn leave_room(
        &self,
        address: Address,
        serial: u64,
        farewell: Arc<str>,
    ) -> Result<(), ServiceError> {
        if !self
            .backend
            .local()
            .rooms
            .entered_by(&serial)
            .any(|one| *one == address)
        {
            return Ok(());
        }
        let leave = Chat::Leave {
            address,
            serial,
            presence: farewell,
        };
        match self.change_room(leave).await {
            // The occupant was removed concurrently.
            Err(ServiceError::Refused(_)) => Ok(()),
            left => left,
        }
    }

    /// Removes a remote occupant whom stanzas no longer reach.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn evict_occupant(&self, address: Address, serial: u64) -> Result<(), ServiceError> {
        match self.change_room(Chat::Evict((address, serial))).await {
            // The occupant has already left.
            Err(ServiceError::Refused(_)) => Ok(()),
            evicted => evicted,
        }
    }

    /// Makes a user a member of a room, or asks its admins to do that.
    ///
    /// # Errors
    /// As [`Self::enter_room`].
    pub async fn register_with_room(&self, registration: Registration) -> Result<(), ServiceError> {
        self.change_room(Chat::Register(registration)).await
    }

    /// Changes roles and affiliations on behalf of an occupant or an owner.
    ///
    /// # Errors
    /// The room refuses, or the cluster is unavailable.
    pub async fn moderate_room(
        &self,
        address: Address,
        by: Jid,
        serial: u64,
        changes: Vec<Change>,
    ) -> Result<(), ServiceError> {
        // A members-only room sends an invitation to each new member.
        let (state, own) = (self.backend.local(), self.backend.domain());
        let room = state.rooms.get(&address.service, &address.room);
        let reach = reach_from(&state, own, &by.bare);
        let is_unreachable = |change: &Change| match &change.action {
            ModerationAction::Affiliation(user, Some(affiliation)) => {
                *affiliation != Affiliation::Outcast && !reach(user).is_allowed()
            }
            _ => false,
        };
        if room.is_some_and(|room| room.settings.members_only) && changes.iter().any(is_unreachable)
        {
            return Err(Refusal::NotAllowed.into());
        }
        drop(reach);
        drop(state);
        self.change_room(Chat::Moderate {
            address,
            by,
            serial,
            changes,
        })
        .await
    }

    /// Changes the settings on behalf of an owner. Pausing or resuming the archive is audited.
    ///
    /// # Errors
    /// As [`Self::moderate_room`].
    pub async fn configure_room(
        &self,
        caller: &Caller,
        address: Address,
        by: BareJid,
        settings: Settings,
    ) -> Result<(), ServiceError> {
        let state = self.backend.read().await?;
        let room = state.rooms.get(&address.service, &address.room);
        let text = room
            .filter(|room| room.settings.log_enabled != settings.log_enabled)
            .map(|_| {
                let verb = if settings.log_enabled {
                    "resumed"
                } else {
                    "paused"
                };
                AuditText::new(format!("{verb} the archive of MUC room {}", address.jid()))
                    .about_room(&address)
            });
        drop(state);
        let command = Command::Rooms(Chat::Configure {
            address,
            by: Some(by),
            settings: Box::new(settings),
        });
        let request = match text {
            Some(text) => Request::by_user(caller, text, command),
            None => Request::as_node(command),
        };
        self.backend.execute(request).await
    }

    /// Destroys a room on behalf of an owner, who may name an alternative room and its password.
    ///
    /// # Errors
    /// As [`Self::moderate_room`].
    pub async fn destroy_room_as_owner(
        &self,
        caller: &Caller,
        address: Address,
        by: BareJid,
        reason: Option<Box<str>>,
        (alternative, password): (Option<BareJid>, Option<Password>),
    ) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let text = AuditText::new(format!("destroyed MUC room {}", address.room));
        let destroy = Chat::Destroy {
            address,
            retire: permissions::retires_names(&state),
            by: Some(by),
            reason,
            alternative,
            password,
        };
        drop(state);

        let request = Request::by_user(caller, text, Command::Rooms(destroy));
        self.backend.execute(request).await
    }

    /// Invites users on behalf of an occupant.
    ///
    /// # Errors
    /// As [`Self::moderate_room`]. With [`Refusal::TooMany`], the invitees who had room for it have been invited.
    pub async fn invite_to_room(
        &self,
        address: Address,
        names: Vec<UserOrGroup>,
        reason: Option<String>,
        by: (Jid, u64),
    ) -> Result<(), ServiceError> {
        let invite = Chat::Invite {
            address,
            names,
            reason,
            by: Some(by),
        };
        match self
            .backend
            .execute_with_reply(Request::as_node(Command::Rooms(invite)))
            .await?
        {
            Reply::Posted(tally) => Err(super::undelivered_invitations(&tally)),
            _ => Ok(()),
        }
    }

    /// Uses up the invitation that `invitee` declines.
    ///
    /// # Errors
    /// [`Refusal::NotAllowed`] if `inviter` has sent none, or the room does not exist.
    pub async fn decline_invitation(
        &self,
        address: Address,
        invitee: BareJid,
        inviter: BareJid,
    ) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let room = state.rooms.get(&address.service, &address.room);
        let room = room.ok_or_else(|| Refusal::RoomNotFound(address.room.to_string()))?;
        let decline = Decline {
            address,
            invitee,
            inviter,
        };
        // Anybody can send a decline, so one without an invitation does not reach the log.
        if !room.has_invitation(&decline) {
            return Err(Refusal::NotAllowed.into());
        }
        drop(state);
        self.change_room(Chat::Decline(Box::new(decline))).await
    }

    async fn change_room(&self, command: Chat) -> Result<(), ServiceError> {
        self.backend
            .execute(Request::as_node(Command::Rooms(command)))
            .await
    }
}

/// Starts the worker that removes occupants of failed nodes, and destroys the rooms that were kept
/// for them.
pub(crate) fn start_expiry(manager: &Arc<RoomManager>) {
    let worker = Worker::leader_only("room-expiry").every(EXPIRY_INTERVAL);
    manager
        .backend
        .spawn_worker(worker, manager, |manager| async move {
            let Some(command) = next_expiry_command(&manager.backend.local(), Timestamp::now())
            else {
                return Ok(Next::Idle);
            };
            manager.change_room(command).await?;
            Ok(Next::Continue)
        });
}

fn next_expiry_command(state: &State, now: Timestamp) -> Option<Chat> {
    let passed = |since: Option<Timestamp>, time| {
        let before = Timestamp(now.millis() - time);
        since.filter(|since| *since < before).map(|_| before)
    };
    let away =
        passed(state.rooms.lost_since(), LOST_OCCUPANT_TIMEOUT_MS).map(Chat::ExpireLostOccupants);
    away.or_else(|| passed(state.rooms.abandoned(), ABANDONED_ROOM_TIMEOUT_MS).map(Chat::Expire))
}

//! The occupants and recent history of a chat room.

use std::sync::Arc;

use hearth_base::jid::{Jid, Resource};
use hearth_state::State;
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{Address, GroupchatMessage, Occupant, Role, Room};

use crate::entities::{self, Occupants, Participant, Participants, RoomMessage, RoomMessages};
use crate::handlers::messaging::rooms::lookup::{RoomPath, item};
use crate::handlers::prelude::*;

/// The occupant JID: the room's address with the nickname as resource.
fn occupant_jid(address: &Address, nick: &Resource) -> String {
    Jid::new(address.jid(), Some(nick.clone())).to_string()
}

fn affiliation(occupant: &Occupant) -> Option<String> {
    let name = occupant.affiliation.map_or("none", Affiliation::as_str);
    Some(name.to_owned())
}

/// The occupants, in order of entry. Occupants whose node has failed are removed from the room in
/// batches, but are omitted here immediately.
fn live_occupants<'s>(state: &'s State, room: &'s Room) -> impl Iterator<Item = &'s Arc<Occupant>> {
    let is_open = |one: &&Arc<Occupant>| {
        let session = state.sessions.get(&one.session);
        one.is_remote() || session.is_some_and(|session| session.serial == one.serial)
    };
    room.occupants().into_iter().filter(is_open)
}

/// List the occupants whose role is participant.
///
/// Moderators and visitors are not included.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
#[endpoint(
    GET "/plugins/restapi/v1/chatrooms/{roomName}/participants",
    ROOMS, key("jid"), duplicate_keys, version(item)
)]
async fn participants(call: &Call, room: RoomPath) -> Result<Listing<Participants>> {
    let state = call.state().await?;
    let (address, room) = room.find(&state)?;
    // COMPAT(openfire): neither moderators nor visitors.
    let only = live_occupants(&state, room).filter(|occupant| occupant.role == Role::Participant);
    let participants = only
        .map(|occupant| Participant {
            affiliation: affiliation(occupant),
            jid: Some(occupant_jid(&address, &occupant.nick)),
            role: Some(occupant.role.as_str().to_owned()),
        })
        .collect();
    Ok(listing::buffered(call.accept, participants))
}

/// List the occupants.
///
/// Listed in the order in which they joined. A user who has joined with two clients appears twice.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
#[endpoint(GET "/plugins/restapi/v1/chatrooms/{roomName}/occupants", ROOMS, key("jid"), duplicate_keys, version(item))]
async fn occupants(call: &Call, room: RoomPath) -> Result<Listing<Occupants>> {
    let state = call.state().await?;
    let (address, room) = room.find(&state)?;
    let occupants = live_occupants(&state, room)
        .map(|occupant| entities::Occupant {
            affiliation: affiliation(occupant),
            jid: Some(occupant_jid(&address, &occupant.nick)),
            role: Some(occupant.role.as_str().to_owned()),
            user_address: Some(occupant.session.to_string()),
        })
        .collect();
    Ok(listing::buffered(call.accept, occupants))
}

/// Read the recent message history.
///
/// Returns the history that a joining user would receive: the last 25 messages with a body, oldest first, without
/// private and expired messages. The `body` of a removed message is `[retracted by the author]` or `[removed by a moderator]`. The
/// stanza that announced the removal is listed with its fallback text, or as `[retracted a message]` or `[removed a
/// message]`.
///
/// # Errors
/// - `ServiceNotFound`
/// - `RoomNotFound`, `Chat room does not exist or is not accessible.`
#[endpoint(
    GET "/plugins/restapi/v1/chatrooms/{roomName}/chathistory",
    ROOM_HISTORY, key("delay_stamp"), duplicate_keys, version(item)
)]
async fn history(call: &Call, room: RoomPath) -> Result<Listing<RoomMessages>> {
    let state = call.state().await?;
    let (address, room) = room.find(&state)?;
    let messages = room
        .retained_history(&state.messages)
        .map(|entry| message(&address, room, entry))
        .collect();
    Ok(listing::buffered(call.accept, messages))
}

fn message(address: &Address, room: &Room, entry: &GroupchatMessage) -> RoomMessage {
    let from = occupant_jid(address, &entry.nick);
    let delay_from = if room.settings.can_anyone_discover_jid {
        entry.from.to_string()
    } else {
        from.clone()
    };
    RoomMessage {
        to: Some(address.jid().to_string()),
        from: Some(from),
        kind: Some("groupchat".to_owned()),
        body: Some(entry.body.to_string()),
        delay_stamp: Some(entry.at.to_stamp()),
        delay_from: Some(delay_from),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use hearth_base::clock::Timestamp;
    use hearth_base::jid::{Domain, Localpart};
    use hearth_state::rooms::Settings;

    use super::*;

    #[test]
    fn the_real_sender_is_shown_only_in_non_anonymous_rooms() {
        let address = Address {
            service: Domain::parse("conference.example.org").unwrap(),
            room: Localpart::parse("tea").unwrap(),
        };
        let from = Jid::parse("ann@example.org/phone").unwrap();
        let entry = GroupchatMessage {
            author: None,
            id: 1,
            nick: Resource::parse("Ann").unwrap(),
            from,
            body: "hi".into(),
            at: Timestamp(1_935_648_000_000),
        };
        let mut room = Room::new(Timestamp(0), 1);
        let shown = message(&address, &room, &entry);
        assert_eq!(
            shown.delay_from.as_deref(),
            Some("tea@conference.example.org/Ann")
        );
        assert_eq!(
            (shown.to.as_deref(), shown.from),
            (Some("tea@conference.example.org"), shown.delay_from)
        );
        assert_eq!(
            shown.delay_stamp.as_deref(),
            Some("2031-05-04T08:00:00.000Z")
        );
        room.settings = Arc::new(Settings {
            can_anyone_discover_jid: true,
            ..Settings::default()
        });
        assert_eq!(
            message(&address, &room, &entry).delay_from.as_deref(),
            Some("ann@example.org/phone")
        );
    }
}

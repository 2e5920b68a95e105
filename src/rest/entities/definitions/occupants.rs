//! Entities of a room's occupants and message history.

use crate::entities::codec::describe::{entity, list};

entity! {
    /// An occupant of a room, with their real JID.
    pub struct Occupant("occupant") {
        /// Their affiliation: owner, admin, member or none.
        affiliation: Option<String> => element("affiliation"),
        /// Their JID in the room.
        jid: Option<String> => element("jid"),
        /// Their role: moderator, participant or visitor.
        role: Option<String> => element("role"),
        /// Their real full JID.
        user_address: Option<String> => element("userAddress"),
    }
    json { jid, user_address, role, affiliation }
}

list! {
    /// The occupants of a room.
    pub struct Occupants("occupants") {
        /// The occupants.
        occupants: Vec<Occupant> => bare("occupants", "occupant")
    } of Occupant
}

entity! {
    /// An occupant whose role is participant.
    pub struct Participant("participant") {
        /// Their affiliation: owner, admin, member or none.
        affiliation: Option<String> => element("affiliation"),
        /// Their JID in the room.
        jid: Option<String> => element("jid"),
        /// Always participant.
        role: Option<String> => element("role"),
    }
    json { jid, role, affiliation }
}

list! {
    /// The participants of a room.
    pub struct Participants("participants") {
        /// The participants.
        participants: Vec<Participant> => bare("participants", "participant")
    } of Participant
}

entity! {
    /// A message in a room's history.
    pub struct RoomMessage("message") {
        /// The room's JID.
        to: Option<String> => element("to"),
        /// The sender's JID in the room.
        from: Option<String> => element("from"),
        /// Always groupchat.
        kind: Option<String> => element("type"),
        /// The text of the message.
        body: Option<String> => element("body"),
        /// When it was sent: a UTC string with milliseconds, in both XML and JSON.
        delay_stamp: Option<String> => element("delay_stamp").iso_date(),
        /// The sender's real JID if the room shows real JIDs to everyone, otherwise their JID in
        /// the room.
        delay_from: Option<String> => element("delay_from"),
    }
}

list! {
    /// The message history of a room, oldest first.
    pub struct RoomMessages("messages") {
        // COMPAT(openfire): the key is singular in JSON.
        /// The messages.
        messages: Vec<RoomMessage> => bare("message", "message")
    } of RoomMessage
}

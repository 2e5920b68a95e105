//! Who is in a room, and what was said there.

use super::describe::{entity, list};

entity! {
    /// Someone in a room, with the address they came from.
    pub struct Occupant("occupant") {
        /// What they are to the room: owner, admin, member, none.
        affiliation: Option<String> => element("affiliation"),
        /// Their JID in the room.
        jid: Option<String> => element("jid"),
        /// What they may do: moderator, participant, visitor.
        role: Option<String> => element("role"),
        /// Their real full JID.
        user_address: Option<String> => element("userAddress"),
    }
    json { jid, user_address, role, affiliation }
}

list! {
    /// Everyone in a room.
    pub struct Occupants("occupants") {
        /// The occupants.
        occupants: Vec<Occupant> => bare("occupants", "occupant")
    } of Occupant
}

entity! {
    /// Someone in a room whose role is participant.
    pub struct Participant("participant") {
        /// What they are to the room: owner, admin, member, none.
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
    /// A message said in a room.
    pub struct RoomMessage("message") {
        /// The room's JID.
        to: Option<String> => element("to"),
        /// The JID in the room of who said it.
        from: Option<String> => element("from"),
        /// Always groupchat.
        kind: Option<String> => element("type"),
        /// What was said.
        body: Option<String> => element("body"),
        /// When, as text: in UTC and with milliseconds in both formats.
        delay_stamp: Option<String> => element("delay_stamp").iso_date(),
        /// The real JID of who said it.
        delay_from: Option<String> => element("delay_from"),
    }
}

list! {
    /// What was said in a room, oldest first.
    pub struct RoomMessages("messages") {
        // COMPAT(openfire): the key is singular in JSON.
        /// The messages.
        messages: Vec<RoomMessage> => bare("message", "message")
    } of RoomMessage
}

//! Entities of chat rooms and of the results of bulk creation.

use std::borrow::Cow;

use crate::entities::codec::date::Date;
use crate::entities::codec::describe::{entity, list, readable};
use crate::entities::codec::secret::Secret;

entity! {
    /// A chat room.
    pub struct ChatRoom<'a>("chatRoom") {
        /// The localpart of the room's JID.
        room_name: Option<Cow<'a, str>> => element("roomName"),
        /// The display name.
        natural_name: Option<Cow<'a, str>> => element("naturalName"),
        /// What the room is for.
        description: Option<Cow<'a, str>> => element("description"),
        /// The password required to enter.
        password: Option<Secret> => element("password"),
        /// The current subject.
        subject: Option<Cow<'a, str>> => element("subject"),
        /// When the room was created.
        creation_date: Option<Date> => element("creationDate"),
        /// When its settings last changed.
        modification_date: Option<Date> => element("modificationDate"),
        /// The maximum number of occupants; 0 means unlimited.
        max_users: Option<i32> => element("maxUsers"),
        /// Whether the room outlives its last occupant.
        persistent: Option<bool> => element("persistent"),
        /// Whether the room is listed.
        public_room: Option<bool> => element("publicRoom"),
        /// Whether users may register with the room.
        registration_enabled: Option<bool> => element("registrationEnabled"),
        /// Whether everyone sees the occupants' real JIDs.
        can_anyone_discover_jid: Option<bool> => element("canAnyoneDiscoverJID"),
        /// Whether occupants may change the subject.
        can_occupants_change_subject: Option<bool> => element("canOccupantsChangeSubject"),
        /// Whether occupants may invite others.
        can_occupants_invite: Option<bool> => element("canOccupantsInvite"),
        /// Whether occupants may change their nickname.
        can_change_nickname: Option<bool> => element("canChangeNickname"),
        /// Whether messages are archived.
        log_enabled: Option<bool> => element("logEnabled"),
        /// Whether members may only enter under their registered nickname.
        login_restricted_to_nickname: Option<bool> => element("loginRestrictedToNickname"),
        /// Whether only members may enter.
        members_only: Option<bool> => element("membersOnly"),
        /// Whether only those with voice may speak.
        moderated: Option<bool> => element("moderated"),
        /// The roles whose presence is broadcast: moderator, participant, visitor.
        broadcast_presence_roles: Option<Vec<Cow<'a, str>>> =>
            wrapped("broadcastPresenceRoles", "broadcastPresenceRole"),
        /// Owners, as bare JIDs.
        owners: Option<Vec<Cow<'a, str>>> => wrapped("owners", "owner"),
        /// Admins, as bare JIDs.
        admins: Option<Vec<Cow<'a, str>>> => wrapped("admins", "admin"),
        /// Members, as bare JIDs.
        members: Option<Vec<Cow<'a, str>>> => wrapped("members", "member"),
        /// Banned users, as bare JIDs.
        outcasts: Option<Vec<Cow<'a, str>>> => wrapped("outcasts", "outcast"),
        /// Groups whose members are owners, by name.
        owner_groups: Option<Vec<Cow<'a, str>>> => wrapped("ownerGroups", "ownerGroup"),
        /// Groups whose members are admins, by name.
        admin_groups: Option<Vec<Cow<'a, str>>> => wrapped("adminGroups", "adminGroup"),
        /// Groups whose members are members, by name.
        member_groups: Option<Vec<Cow<'a, str>>> => wrapped("memberGroups", "memberGroup"),
        /// Groups whose members are banned, by name.
        outcast_groups: Option<Vec<Cow<'a, str>>> => wrapped("outcastGroups", "outcastGroup"),
        /// Who may send private messages: anyone, participants, moderators, none.
        allow_pm: Option<Cow<'a, str>> => element("allowPM"),
    }
}

list! {
    /// A list of chat rooms.
    pub struct ChatRooms("chatRooms") {
        /// The rooms.
        chat_rooms: Option<Vec<ChatRoom<'static>>> => bare("chatRooms", "chatRoom")
    } of ChatRoom<'a>
}

readable!(ChatRoom<'static>, ChatRooms);

entity! {
    /// The result of creating one room.
    pub struct RoomResult("result") {
        /// The room's name; absent if it had none.
        room_name: Option<String> => element("roomName"),
        /// Success or Failure.
        result_type: Option<String> => element("resultType"),
        /// A description of the result.
        message: Option<String> => element("message"),
    }
}

entity! {
    /// The results of a bulk creation, in request order.
    pub struct RoomResults("results") {
        /// The rooms that were created.
        success: Vec<RoomResult> => wrapped("success", "result"),
        /// The rooms that could not be created.
        failure: Vec<RoomResult> => wrapped("failure", "result"),
        /// Always empty.
        other: Vec<RoomResult> => wrapped("other", "result"),
    }
}

//! Invitations to a room.
//!
//! COMPAT(openfire): the documentation mixes up the two root elements, so both entities accept
//! both.

use crate::entities::codec::describe::{entity, readable};

entity! {
    /// An invitation for the invitee in the path.
    pub struct Invitation("mucInvitation", "mucInvitations") {
        /// The reason for the invitation.
        reason: Option<String> => element("reason"),
    }
}

entity! {
    /// An invitation for several invitees.
    pub struct Invitations("mucInvitations", "mucInvitation") {
        /// The reason for the invitation.
        reason: Option<String> => element("reason"),
        /// JIDs, names of local users, or names of groups.
        jids_to_invite: Option<Vec<String>> => wrapped("jidsToInvite", "jid"),
    }
}

readable!(Invitation, Invitations);

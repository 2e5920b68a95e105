//! Room operations for server administrators, who need not own the room.

use hearth_base::jid::Resource;
use hearth_state::Command;
use hearth_state::rooms::{Command as Chat, Role};

use super::RoomManager;
use super::names::NamedRoom;
use crate::common::backend::Request;
use crate::{AuditText, Caller, Invalid, ServiceError};

/// The longest reason for a role change, in characters.
const REASON_MAX: usize = 1024;

impl RoomManager {
    /// Changes the role of occupants. A `role` of `None` kicks them.
    ///
    /// # Errors
    /// The room or an occupant does not exist, an owner cannot have that role, or the cluster is
    /// unavailable.
    pub async fn set_roles(
        &self,
        caller: &Caller,
        room: &NamedRoom<'_>,
        nicks: Vec<Resource>,
        role: Option<Role>,
        reason: Option<Box<str>>,
    ) -> Result<(), ServiceError> {
        if let Some(reason) = &reason {
            Invalid::check_length(reason, REASON_MAX, "the reason", room.display_name())?;
            Invalid::check_xml_chars(reason, "the reason")?;
        }
        let address = self.address(caller, room).await?;
        let nick_names: Vec<&str> = nicks.iter().map(Resource::as_str).collect();
        let summary = match role {
            Some(role) => format!("set MUC role to {} in {}", role.as_str(), address.room),
            None => format!("removed occupants of MUC room {}", address.room),
        };
        let reason_text = reason.as_deref().unwrap_or_default();
        let details = [
            format!("who = {}", nick_names.join(", ")),
            format!("reason = {reason_text}"),
        ];

        let state = self.backend.local_for(caller);
        let occupants = state
            .rooms
            .get(&address.service, &address.room)
            .into_iter()
            .flat_map(|room| room.iter());
        let users = occupants
            .filter(|one| nicks.contains(&one.nick))
            .map(|one| &one.session.bare);
        let text = AuditText::with_details(summary, details)
            .about_room(&address)
            .about_users(users, self.backend.domain());
        drop(state);

        let command = Command::Rooms(Chat::SetRole {
            address,
            nicks,
            role,
            reason,
        });
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }
}

//! Grants and revokes room affiliations: owner, admin, member and outcast.

use hearth_state::Command;
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{Address, Command as Chat, Grant};

use super::RoomManager;
use super::names::{AffiliateName, EditedList, ListEdit, NamedRoom};
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// How an affiliation is granted.
#[derive(Clone, Copy, Debug)]
pub struct GrantOptions {
    pub affiliation: Affiliation,
    /// Whether all others lose the affiliation.
    pub replace: bool,
    /// Whether to invite those who did not have it before.
    pub invite: bool,
}

impl GrantOptions {
    pub fn list(self, room: &Address) -> EditedList<'_> {
        EditedList {
            room,
            affiliation: self.affiliation,
            edit: match self.replace {
                true => ListEdit::Replace,
                false => ListEdit::Add,
            },
        }
    }
}

impl RoomManager {
    /// Grants an affiliation to users and groups.
    ///
    /// # Errors
    /// Those of `POST /chatrooms/{roomName}/{affiliation}`.
    pub async fn grant_affiliation(
        &self,
        caller: &Caller,
        room: &NamedRoom<'_>,
        options: GrantOptions,
        names: &[AffiliateName<'_>],
    ) -> Result<(), ServiceError> {
        let GrantOptions {
            affiliation,
            replace,
            invite,
        } = options;
        // An invalid name takes precedence over a missing room.
        names
            .iter()
            .try_for_each(|name| name.parse(self.backend.domain()).map(drop))?;
        let address = self.address(caller, room).await?;
        let state = self.backend.read_for(caller).await?;
        let parse = |name: &AffiliateName| {
            name.parse_affiliate(&state, self.backend.domain(), options.list(&address))
        };
        let parsed = names.iter().map(parse).collect::<Result<_, _>>()?;
        drop(state);
        let targets: Vec<String> = names.iter().map(ToString::to_string).collect();
        let text = AuditText {
            summary: format!(
                "set MUC affiliation to {} for {} in {}",
                affiliation.as_str(),
                targets.join(", "),
                address.room
            ),
            details: replace.then(|| format!("all {}s", affiliation.as_str())),
            ..AuditText::default()
        }
        .about_room(&address);
        let grant = Grant {
            address,
            affiliation,
            names: parsed,
            replace,
            invite,
        };
        self.backend
            .execute(Request::audited(
                caller,
                text,
                Command::Rooms(Chat::Grant(grant)),
            ))
            .await
    }

    /// Revokes an affiliation of a user or group.
    ///
    /// # Errors
    /// Those of `DELETE /chatrooms/{roomName}/{affiliation}/{jid}`.
    pub async fn revoke_affiliation(
        &self,
        caller: &Caller,
        room: &NamedRoom<'_>,
        affiliation: Affiliation,
        target: AffiliateName<'_>,
    ) -> Result<(), ServiceError> {
        target.parse(self.backend.domain())?;
        let address = self.address(caller, room).await?;
        let state = self.backend.read_for(caller).await?;
        let list = EditedList {
            room: &address,
            affiliation,
            edit: ListEdit::Remove,
        };
        let name = target.parse_affiliate(&state, self.backend.domain(), list)?;
        drop(state);
        let text = AuditText::with_details(
            format!(
                "set MUC affiliation to none for {target} in {}",
                address.room
            ),
            format!("was {}", affiliation.as_str()),
        );
        let revoke = Chat::Revoke {
            address,
            affiliation,
            name,
        };
        self.backend
            .execute(Request::audited(caller, text, Command::Rooms(revoke)))
            .await
    }
}

//! The parameters that the endpoints of rooms share, and the errors if they name nothing.

use std::sync::Arc;

use hearth_base::jid::Domain;
use hearth_service::Invalid;
use hearth_service::rooms::{NamedRoom, services};
use hearth_state::State;
use hearth_state::rooms::{Address, Room};

use crate::handlers::prelude::*;

text_segment! {
    /// A chat room
    RoomName = "roomName", example "tea"
}

text_segment! {
    /// A JID; for a room also a user or a group by name
    pub(crate) JidOrName = "jid", example "tobias@example.org"
}

#[derive(Parameters)]
pub(super) struct ServiceName {
    /// The chat service; the default is `conference`.
    servicename: Option<String>,
}

impl ServiceName {
    pub(super) fn as_str(&self) -> &str {
        self.servicename.as_deref().unwrap_or(services::DEFAULT)
    }
}

#[derive(Parameters)]
pub(crate) struct Invite {
    /// Whether newly affiliated users are invited.
    pub send_invitations: Flag,
}

/// The room that `{roomName}` and `servicename` name. It may not exist.
pub(crate) struct RoomPath {
    /// As the client wrote it.
    pub name: String,
    pub(super) service: ServiceName,
    server: Domain,
}

impl Extract for RoomPath {
    const INPUTS: &[Input] = &[
        Input::Path(RoomName::PARAMETER),
        Input::Query(ServiceName::ALL),
    ];

    fn extract(call: &Call) -> Result<Self> {
        let (Path(RoomName(name)), Query(service)) = (Path::extract(call)?, Query::extract(call)?);
        Ok(Self::new(call, service, name))
    }
}

pub(crate) fn item(room: RoomPath) -> Option<Item> {
    room.named().address().map(Item::Room)
}

impl RoomPath {
    pub(super) fn new(call: &Call, service: ServiceName, name: String) -> Self {
        let server = call.service.domain().clone();
        Self {
            name,
            service,
            server,
        }
    }

    pub(crate) fn named(&self) -> NamedRoom<'_> {
        NamedRoom::new(self.service.as_str(), &self.name, &self.server)
    }

    pub(crate) fn find<'s>(&self, state: &'s State) -> Result<(Address, &'s Arc<Room>)> {
        let found = self.named().find(state).map_err(ServiceError::from);
        found.reword(|error| self.error(error, &self.name))
    }

    /// For `reword`: Openfire's messages. Invalid input is reported as an error about `resource`.
    pub(crate) fn error(&self, error: &ServiceError, resource: &str) -> Option<ApiError> {
        Some(match error {
            ServiceError::Refused(Refusal::ServiceNotFound(_)) => {
                ServiceNotFound.about(self.service.as_str())
            }
            ServiceError::Refused(Refusal::RoomNotFound(name)) => {
                RoomNotFound.with("Chat room does not exist or is not accessible.", name)
            }
            ServiceError::Refused(Refusal::NotAnEntity(entry))
            | ServiceError::Invalid(Invalid::Jid(entry)) => {
                IllegalArgument.with(format!("Unable to parse value as jid: {entry}"), resource)
            }
            ServiceError::Invalid(Invalid::TooLong { .. }) => {
                IllegalArgument.with(error.to_string(), resource)
            }
            _ => return None,
        })
    }
}

//! MUC services: the subdomains that host chat rooms.

use hearth_base::jid::Domain;
use hearth_state::services::{Command as Chat, MucService, domain_of, label};
use hearth_state::{Command, Refusal, State};

use super::RoomManager;
use crate::common::backend::Request;
use crate::common::properties::API_CREATE_SERVICES;
use crate::{AuditText, Caller, Invalid, ServiceError};

/// The name of the service that every new cluster has.
pub const DEFAULT: &str = "conference";
/// The maximum length of a description, in characters.
pub(crate) const DESCRIPTION_MAX: usize = 1_000;

/// Creates the default service in a new cluster.
pub fn seed(server: &Domain) -> Option<Command> {
    let service = MucService {
        name: DEFAULT.into(),
        description: None,
        hidden: false,
    };
    let domain = domain_of(DEFAULT, server)?;
    Some(Command::Services(Chat::Seed { domain, service }))
}

/// Whether creating a room also creates its service if that is missing.
pub(crate) fn creates_missing(state: &State) -> bool {
    API_CREATE_SERVICES.get(state)
}

impl RoomManager {
    /// Creates a MUC service. A blank description counts as absent.
    ///
    /// # Errors
    /// Those of `POST /chatservices`.
    pub async fn create_service(
        &self,
        caller: &Caller,
        name: Option<String>,
        description: Option<String>,
        hidden: bool,
    ) -> Result<(), ServiceError> {
        let name = name.ok_or(Invalid::Missing("serviceName"))?;
        let domain = domain_of(&name, self.backend.domain());
        let domain = domain.ok_or_else(|| Invalid::ServiceName(name.clone()))?;
        let state = self.backend.local_for(caller);
        if state.components.get(&domain).is_some() {
            return Err(Refusal::DomainInUse(domain.to_string()).into());
        }
        let description = description.filter(|text| !text.trim().is_empty());
        let shown = description.as_deref().unwrap_or_default();
        Invalid::check_length(shown, DESCRIPTION_MAX, "description", &name)?;
        let name = label(&name, self.backend.domain()).to_owned();
        let text = AuditText::with_details(
            format!("created MUC service {name}"),
            [format!("name = {name}"), format!("description = {shown}")],
        );
        let service = MucService {
            name,
            description,
            hidden,
        };
        let command = Command::Services(Chat::Create { domain, service });
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }
}

//! Chat services.

use hearth_service::Invalid;
use hearth_state::services::MucService;

use crate::entities::{ChatService, ChatServices};
use crate::handlers::prelude::*;

/// The description shown for a service that has none.
const DEFAULT_DESCRIPTION: &str = "Public Chatrooms";
const NOT_CREATED: &str = "Could not create the chat service";

/// List chat services.
///
/// Sorted by name. Hidden services are included.
#[endpoint(GET "/plugins/restapi/v1/chatservices", SERVICES, key("serviceName"))]
async fn list(call: &Call) -> Result<Listing<ChatServices>> {
    let state = call.state().await?;
    let mut services: Vec<_> = state.services.iter().map(|(_, one)| entity(one)).collect();
    services.sort_by(|a, b| a.service_name.cmp(&b.service_name));
    Ok(listing::buffered(call.accept, services))
}

/// Create a chat service.
///
/// Requires `serviceName`, the subdomain under the server's domain. A service cannot be changed or deleted.
///
/// # Errors
/// - `IllegalArgument`, `Could not create the chat service: …`: the name is missing or invalid, or the description has
///   more than 1,000 characters.
/// - `ServiceExists`, `Could not create the chat service`
/// - `DomainInUse`, `Could not create the chat service: its domain belongs to an external component`
/// - `NotAllowed`, `Could not create the chat service`: the limit of 1,000 services has been reached.
#[endpoint(POST "/plugins/restapi/v1/chatservices", SERVICES)]
async fn create(call: &Call, Body(body): Body<ChatService>) -> Result<Created> {
    let new = body.ok_or_else(|| IllegalArgument.with(NOT_CREATED, ""))?;
    let name = new.service_name.clone().unwrap_or_default();
    let rooms = &call.service.rooms;
    let created = rooms.create_service(&call.caller, new.service_name, new.description, new.hidden);
    created.await.reword(|error| match error {
        ServiceError::Refused(Refusal::ServiceExists(_)) => {
            Some(ServiceExists.with(NOT_CREATED, name))
        }
        ServiceError::Refused(Refusal::DomainInUse(domain)) => {
            let message = format!("{NOT_CREATED}: its domain belongs to an external component");
            Some(DomainInUse.with(message, domain))
        }
        ServiceError::Refused(Refusal::TooMany(_)) => Some(NotAllowed.with(NOT_CREATED, name)),
        ServiceError::Invalid(
            Invalid::Missing(_) | Invalid::ServiceName(_) | Invalid::TooLong { .. },
        ) => Some(IllegalArgument.with(format!("{NOT_CREATED}: {error}"), name)),
        _ => None,
    })?;
    Ok(Created(Done))
}

fn entity(service: &MucService) -> ChatService {
    let description = service.description.as_deref();
    ChatService {
        service_name: Some(service.name.clone()),
        description: Some(description.unwrap_or(DEFAULT_DESCRIPTION).to_owned()),
        hidden: service.hidden,
    }
}

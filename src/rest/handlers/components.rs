//! External components (XEP-0114): `/hearth/v1/components`.

use actix_web::http::StatusCode;
use hearth_base::jid::Domain;
use hearth_service::ServiceError;
use hearth_state::components::Component;
use hearth_state::services::label;
use hearth_state::{Refusal, State};

use crate::bodies::DateTime;
use crate::bodies::components as body;
use crate::bodies::components::{ComponentRequest, ComponentSecret, Components};
use crate::request::error::{ApiError, Result, map};
use crate::request::{CREATED, Call, DONE, Response};

/// `GET /hearth/v1/components`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let all = state.components.iter();
    let all = all.map(|(domain, component)| entity(&call, &state, domain, component));
    let components = all.collect();
    Ok(Response::json_list(Components { components }))
}

/// `GET /hearth/v1/components/{component}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let (name, state) = (call.param(0), call.state().await?);
    let domain = call.service.components.domain_of(name);
    let domain = domain.ok_or_else(|| not_found(name))?;
    let component = state.components.get(&domain);
    let component = component.ok_or_else(|| not_found(name))?;
    let entity = entity(&call, &state, &domain, component);
    Ok(Response::json(StatusCode::OK, &entity))
}

/// `POST /hearth/v1/components`
pub(crate) async fn create(call: Call) -> Result<Response> {
    let ComponentRequest {
        name,
        secret,
        upload,
    } = call.read_json()?;
    let created = call
        .service
        .components
        .create(&call.caller, &name, &secret, upload);
    created.await.map_err(|error| map_error(error, &name))?;
    Ok(CREATED)
}

/// `PUT /hearth/v1/components/{component}`
pub(crate) async fn update(call: Call) -> Result<Response> {
    let (name, ComponentSecret { secret, upload }) = (call.param(0), call.read_json()?);
    let changed = call
        .service
        .components
        .update(&call.caller, name, secret.as_ref(), upload);
    changed.await.map_err(|error| map_error(error, name))?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/components/{component}`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    let name = call.param(0);
    let deleted = call.service.components.delete(&call.caller, name);
    deleted.await.map_err(|error| map_error(error, name))?;
    Ok(DONE)
}

fn entity(call: &Call, state: &State, domain: &Domain, component: &Component) -> body::Component {
    // In a request, a name with a dot is a whole domain.
    let name = match label(domain, call.service.domain()) {
        labels if labels.contains('.') => domain.as_str(),
        label => label,
    };
    let connection = state.component_connection(domain);
    body::Component {
        name: name.to_owned(),
        domain: domain.to_string(),
        created: DateTime(component.created),
        upload: component.may_upload,
        connected: connection.is_some(),
        node: connection.map(|connection| connection.endpoint.node.to_string()),
        connected_since: connection.map(|connection| DateTime(connection.opened)),
        queued: component.queue.len(),
    }
}

fn not_found(name: &str) -> ApiError {
    let message = "There is no such component";
    ApiError::not_found("ComponentNotFoundException", message, name)
}

fn map_error(error: ServiceError, name: &str) -> ApiError {
    map(error, |error| match error {
        ServiceError::Refused(Refusal::ComponentNotFound(_)) => Some(not_found(name)),
        ServiceError::Refused(Refusal::DomainInUse(domain)) => {
            let message = "The domain already belongs to a component or to a service";
            Some(ApiError::conflict("DomainInUseException", message, domain))
        }
        ServiceError::Refused(refusal @ Refusal::TooMany(_)) => {
            let message = refusal.to_string();
            Some(ApiError::conflict(
                "TooManyException",
                message,
                "components",
            ))
        }
        _ => None,
    })
}

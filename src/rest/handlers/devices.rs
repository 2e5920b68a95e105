//! The devices of a user, in JSON: `/hearth/v1/users/{username}/devices`.

use hearth_state::State;
use hearth_state::devices::Device;
use uuid::Uuid;

use super::users::{local_user, not_found, unknown_user};
use crate::bodies::DateTime;
use crate::bodies::devices as body;
use crate::bodies::devices::Devices;
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};

/// `GET /hearth/v1/users/{username}/devices`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let (state, name) = (call.state().await?, local_user(&call, unknown_user)?);
    if !state.users.contains(&name) {
        return Err(unknown_user(call.param(0)));
    }
    let devices = state.devices.of(&name).iter();
    let devices = devices.map(|one| entity(&state, &name, one)).collect();
    Ok(Response::json_list(Devices { devices }))
}

/// `DELETE /hearth/v1/users/{username}/devices`
pub(crate) async fn revoke_all(call: Call) -> Result<Response> {
    revoke(&call, None).await
}

/// `DELETE /hearth/v1/users/{username}/devices/{id}`
pub(crate) async fn revoke_one(call: Call) -> Result<Response> {
    let raw_id = call.param(1);
    let id = Uuid::try_parse(raw_id);
    let id = id.map_err(|_| ApiError::illegal("This is not the id of a device", raw_id))?;
    revoke(&call, Some(id)).await
}

async fn revoke(call: &Call, device: Option<Uuid>) -> Result<Response> {
    let name = local_user(call, unknown_user)?;
    let revoked = call
        .service
        .devices
        .revoke_devices(&call.caller, name, device)
        .await;
    revoked.map_err(|error| map(error, |error| not_found(error, call.param(0))))?;
    Ok(DONE)
}

fn entity(state: &State, username: &str, device: &Device) -> body::Device {
    let mut sessions = state.sessions.of(username);
    let session = sessions.find(|one| one.serial == device.session);
    body::Device {
        id: device.id.to_string(),
        software: device.software.as_deref().map(str::to_owned),
        name: device.name.as_deref().map(str::to_owned),
        first_login: DateTime(device.first_login),
        last_login: DateTime(device.last_login),
        token_until: device.token_expires_at().map(DateTime),
        session: session.map(|session| session.jid.to_string()),
    }
}

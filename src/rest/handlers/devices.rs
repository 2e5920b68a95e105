//! The devices of a user, in JSON: `/hearth/v1/users/{username}/devices`.

use hearth_state::State;
use hearth_state::devices::Device;
use uuid::Uuid;

use super::users::{local, not_found, unknown};
use crate::bodies::DateTime;
use crate::bodies::devices as body;
use crate::bodies::devices::Devices;
use crate::request::error::{ApiError, Result, map};
use crate::request::{Answer, Call, DONE};

/// `GET /hearth/v1/users/{username}/devices`
pub async fn list(call: Call) -> Result<Answer> {
    let (state, name) = (call.state().await?, local(&call, unknown)?);
    if !state.users.contains(&name) {
        return Err(unknown(call.param(0)));
    }
    let devices = state.devices.of(&name).iter();
    let devices = devices.map(|one| entity(&state, &name, one)).collect();
    Ok(Answer::json_list(Devices { devices }))
}

/// `DELETE /hearth/v1/users/{username}/devices`
pub async fn end_all(call: Call) -> Result<Answer> {
    end(&call, None).await
}

/// `DELETE /hearth/v1/users/{username}/devices/{id}`
pub async fn end_one(call: Call) -> Result<Answer> {
    let given = call.param(1);
    let id = Uuid::try_parse(given);
    let id = id.map_err(|_| ApiError::illegal("This is not the id of a device", given))?;
    end(&call, Some(id)).await
}

async fn end(call: &Call, device: Option<Uuid>) -> Result<Answer> {
    let name = local(call, unknown)?;
    let ended = call.service.end_devices(&call.caller, name, device).await;
    ended.map_err(|error| map(error, |error| not_found(error, call.param(0))))?;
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
        token_until: device.token_ends().map(DateTime),
        session: session.map(|session| session.jid.to_string()),
    }
}

//! The devices of a user, in JSON: `/hearth/v1/users/{username}/devices`.

use hearth_state::State;
use hearth_state::devices::Device;
use uuid::Uuid;

use crate::bodies::DateTime;
use crate::bodies::devices as body;
use crate::bodies::devices::Devices;
use crate::handlers::prelude::*;

struct DeviceId(Uuid);

impl Segment for DeviceId {
    const PARAMETER: Parameter = Parameter::text("id", "The `id` of a device")
        .example("d4565fa7-4d72-4749-b3d3-740edbf87770");

    fn parse(text: &str, _: &Call) -> Result<Self> {
        let id = Uuid::try_parse(text).map(Self);
        id.map_err(|_| IllegalArgument.with("This is not the id of a device", text))
    }
}

/// List the devices of a user.
///
/// Lists the devices that the user's clients have identified. `software` and `name` are reported by the client and may
/// be null. `tokenUntil` is the expiry of the device's login token, which each use extends, or null if the device needs
/// the password. `session` is the full JID while the device is connected.
///
/// ```json
/// {"devices": [{"id": "d4565fa7-4d72-4749-b3d3-740edbf87770", "software": "Gajim", "name": "laptop", "firstLogin": "2026-01-01T08:00:00.000Z", "lastLogin": "2026-01-08T07:58:12.000Z", "tokenUntil": "2026-02-07T07:58:12.000Z", "session": "mira@example.org/Gajim/7k2mq4x5"}]}
/// ```
///
/// # Errors
/// - `UserNotFound`
#[endpoint(GET "/hearth/v1/users/{username}/devices", DEVICES, key("id"))]
async fn list(call: &Call, Path(user): Path<LocalUser>) -> Result<JsonListing<Devices>> {
    let state = call.state().await?;
    user.find(&state)?;
    let devices = state.devices.of(&user.name).iter();
    let devices = devices.map(|one| entity(&state, &user.name, one)).collect();
    Ok(JsonListing(Devices { devices }))
}

/// Revoke all devices of a user and close their sessions.
///
/// The devices' sessions are closed, and they must log in with the password again. A password change also revokes the
/// tokens, but does not close sessions.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(DELETE "/hearth/v1/users/{username}/devices", DEVICES)]
async fn revoke_all(call: &Call, Path(user): Path<LocalUser>) -> Result<Done> {
    revoke(call, user, None).await
}

/// Revoke a device of a user and close its session.
///
/// Succeeds even if the device does not exist.
///
/// # Errors
/// - `IllegalArgument`, `This is not the id of a device`
/// - `UserNotFound`
#[endpoint(DELETE "/hearth/v1/users/{username}/devices/{id}", DEVICES)]
async fn revoke_one(
    call: &Call,
    Path(user): Path<LocalUser>,
    Path(DeviceId(id)): Path<DeviceId>,
) -> Result<Done> {
    revoke(call, user, Some(id)).await
}

async fn revoke(call: &Call, user: LocalUser, id: Option<Uuid>) -> Result<Done> {
    let devices = &call.service.devices;
    let revoked = devices.revoke_devices(&call.caller, user.name.clone(), id);
    revoked.await.reword(user.missing())?;
    Ok(Done)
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

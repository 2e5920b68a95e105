//! The push registrations of a user (XEP-0357): `/hearth/v1/users/{username}/push`.

use hearth_state::messages::push::Registration;

use crate::bodies::DateTime;
use crate::bodies::push::{PushRegistration, PushRegistrations};
use crate::handlers::prelude::*;

text_segment! {
    /// The `id` of a push registration
    RegistrationId = "registration", example "1048702"
}

/// List the push registrations of a user.
///
/// Lists the devices that have enabled push notifications (XEP-0357). The node and the options that a device registered
/// are credentials, and are never returned. A registration ends when `failures` reaches 16.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(GET "/hearth/v1/users/{username}/push", DEVICES, key("id"))]
async fn list(call: &Call, Path(user): Path<LocalUser>) -> Result<JsonListing<PushRegistrations>> {
    let state = call.state().await?;
    user.find(&state)?;
    let all = state.messages.push.of(&user.name);
    let mut registrations: Vec<_> = all.iter().map(entity).collect();
    registrations.sort_by_key(|one| one.id);
    Ok(JsonListing(PushRegistrations { registrations }))
}

/// Delete a push registration of a user.
///
/// The device gets no more notifications until it enables them again, which clients usually do at every login.
///
/// # Errors
/// - `UserNotFound`
/// - `PushRegistrationNotFound`
#[endpoint(DELETE "/hearth/v1/users/{username}/push/{registration}", DEVICES)]
async fn delete(
    call: &Call,
    Path(user): Path<LocalUser>,
    Path(id): Path<RegistrationId>,
) -> Result<Done> {
    user.find(&*call.state().await?)?;
    let not_found = || PushRegistrationNotFound.about(&*id);
    let id = id.parse().map_err(|_| not_found())?;
    let deleted = call.service.push.delete(&call.caller, user.name, id);
    deleted.await.reword(|error| match error {
        ServiceError::Refused(Refusal::PushRegistrationNotFound(_)) => Some(not_found()),
        _ => None,
    })?;
    Ok(Done)
}

/// The node and the options are credentials, so they are left out.
fn entity(registration: &Registration) -> PushRegistration {
    PushRegistration {
        id: registration.id,
        service: registration.target.service.to_string(),
        created: DateTime(registration.created),
        connected: registration.is_connected,
        failures: registration.rejections,
    }
}

//! Lockouts.

use super::users::{local_user, not_found, unknown_user};
use crate::request::error::{Result, map};
use crate::request::{CREATED, Call, DONE, Response};

/// `POST /lockouts/{username}`
pub(crate) async fn lock(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_user)?;
    call.service
        .auth
        .lock_user(&call.caller, name)
        .await
        .map_err(|error| map(error, |error| not_found(error, call.param(0))))?;
    Ok(CREATED)
}

/// `DELETE /lockouts/{username}`
pub(crate) async fn unlock(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_user)?;
    call.service
        .auth
        .unlock_user(&call.caller, name)
        .await
        .map_err(|error| map(error, |error| not_found(error, call.param(0))))?;
    Ok(DONE)
}

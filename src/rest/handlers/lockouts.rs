//! Lockouts.

use super::users::{local, not_found, unknown};
use crate::request::error::{Result, map};
use crate::request::{Answer, CREATED, Call, DONE};

/// `POST /lockouts/{username}`
pub async fn lock(call: Call) -> Result<Answer> {
    let name = local(&call, unknown)?;
    call.service
        .lock_user(&call.caller, name)
        .await
        .map_err(|error| map(error, |error| not_found(error, call.param(0))))?;
    Ok(CREATED)
}

/// `DELETE /lockouts/{username}`
pub async fn unlock(call: Call) -> Result<Answer> {
    let name = local(&call, unknown)?;
    call.service
        .unlock_user(&call.caller, name)
        .await
        .map_err(|error| map(error, |error| not_found(error, call.param(0))))?;
    Ok(DONE)
}

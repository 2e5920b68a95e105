//! Lockouts.

use crate::handlers::accounts::users;
use crate::handlers::prelude::*;

/// Lock a user out.
///
/// Blocks further logins and closes the user's sessions. Succeeds even if the user is already locked out.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(POST "/plugins/restapi/v1/lockouts/{username}", USERS, version(users::item), can_lock_out)]
async fn lock(call: &Call, Path(user): Path<LocalUser>) -> Result<Created> {
    let locked = call.service.auth.lock_user(&call.caller, user.name.clone());
    locked.await.reword(user.missing())?;
    Ok(Created(Done))
}

/// Lift a lockout.
///
/// Succeeds even if the user is not locked out.
///
/// # Errors
/// - `UserNotFound`
/// - `NotAllowed`: the account is disabled in the LDAP directory.
#[endpoint(DELETE "/plugins/restapi/v1/lockouts/{username}", USERS, version(users::item))]
async fn unlock(call: &Call, Path(user): Path<LocalUser>) -> Result<Done> {
    let auth = &call.service.auth;
    let unlocked = auth.unlock_user(&call.caller, user.name.clone());
    unlocked.await.reword(user.missing())?;
    Ok(Done)
}

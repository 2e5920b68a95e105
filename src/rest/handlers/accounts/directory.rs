//! LDAP directory check and sync, in JSON: `/hearth/v1/directory`.

use hearth_service::ldap::Summary;

use crate::bodies::directory::{DirectoryCheck, DirectoryLogin};
use crate::handlers::prelude::*;

/// Test the LDAP directory settings step by step.
///
/// Tests the configuration and stops at the first step that fails. Without a body, the test login is skipped. `says`
/// describes the problem and how to fix it.
///
/// ```json
/// {"username": "mira", "password": "correct horse"}
/// ```
#[endpoint(POST "/hearth/v1/directory/check", DIRECTORY, no_dry_run)]
async fn check(
    call: &Call,
    OptionalJson(login): OptionalJson<DirectoryLogin>,
) -> Result<Json<DirectoryCheck>> {
    let login = login.map(|login| (login.username, login.password));
    let check = call.service.ldap.check(&call.caller, login).await?;
    let good = check.passed();
    Ok(Json(DirectoryCheck { good, check }))
}

#[derive(Parameters)]
struct SyncOptions {
    /// Proceed even if many users or groups are missing or renamed in the directory.
    confirm: Flag,
}

/// Sync users and groups from the LDAP directory now.
///
/// The leader also runs this sync every `ldap.renewal.minutes`. Returns how many users and groups were added, changed
/// and removed. `held` describes changes that were held back because too many users or groups are missing or renamed at
/// once; `confirm=true` applies them. `renamed` and `renamedGroups` count the renames. `warnings` reports users without
/// a permanent id or a readable `userAccountControl`, computer accounts, and referrals.
#[endpoint(POST "/hearth/v1/directory/renewal", DIRECTORY, no_dry_run)]
async fn sync(
    call: &Call,
    Query(SyncOptions { confirm }): Query<SyncOptions>,
) -> Result<Json<Summary>> {
    let running = call.service.ldap.sync(Some(&call.caller), confirm.0);
    Ok(Json(call.deadline.extend_during(running).await?))
}

//! Backups of the whole cluster, and an export for other servers: `/hearth/v1/backup` and
//! `/hearth/v1/export`.

use hearth_service::backup::Download;

use crate::handlers::prelude::*;

/// Download a full backup of the cluster.
///
/// Returns a file for `hearth restore`. **It contains all data, and the secrets that a node needs in plain text.**
/// An interrupted download is unusable, which `hearth backup verify` detects.
#[endpoint(GET "/hearth/v1/backup", BACKUP)]
async fn read(call: &Call) -> Result<Download> {
    let backup = &call.service.backup;
    Ok(backup.start(&call.caller, call.local_reads).await?)
}

/// Export all accounts, groups and rooms for another server.
///
/// Exports everything that another server can use, in the XEP-0227 format: accounts with their SCRAM credentials,
/// rosters, vCards, private storage, PEP nodes, blocklists and messages. **The file contains the passwords of rooms.** XEP-0227
/// does not cover groups, rooms, federation rules and settings, so Hearth adds them in a `server` element in the
/// namespace `urn:hearth:server:0`, each as a `json` element that holds one line for `POST /import`. API keys, external
/// components, push registrations, the permissions of delegated administrators and the audit log are included only in
/// backups. So are secret properties: for each, an `omitted-property` element has only its `key`.
#[endpoint(GET "/hearth/v1/export", BACKUP)]
async fn export(call: &Call) -> Result<Download> {
    Ok(call.service.export.export_all(&call.caller).await?)
}

/// Record that a backup was stored successfully.
///
/// Updates the metric for the time of the last backup. `hearth backup` calls this automatically.
#[endpoint(POST "/hearth/v1/backup", BACKUP)]
async fn record(call: &Call) -> Result<Done> {
    call.service.backup.record_backup(&call.caller).await?;
    Ok(Done)
}

/// Record that a backup has failed.
///
/// Raises the health warning `backup` until the next backup is recorded. `hearth backup` calls this when it cannot
/// store a complete backup.
#[endpoint(POST "/hearth/v1/backup/failure", BACKUP, no_dry_run)]
async fn record_failure(call: &Call) -> Done {
    call.service.backup.record_failure();
    Done
}

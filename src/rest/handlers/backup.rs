//! Backups of the whole cluster, and an export for other servers: `/hearth/v1/backup` and
//! `/hearth/v1/export`.

use crate::request::error::Result;
use crate::request::{Call, DONE, Response};

/// `GET /hearth/v1/backup`
pub(crate) async fn read(call: Call) -> Result<Response> {
    let backup = call
        .service
        .backup
        .start(&call.caller, call.local_reads)
        .await?;
    Ok(Response::Download(backup))
}

/// `GET /hearth/v1/export`
pub(crate) async fn export(call: Call) -> Result<Response> {
    let exported = call.service.export.export_all(&call.caller).await?;
    Ok(Response::Download(exported))
}

/// `POST /hearth/v1/backup`
pub(crate) async fn record(call: Call) -> Result<Response> {
    call.service.backup.record_backup(&call.caller).await?;
    Ok(DONE)
}

/// `POST /hearth/v1/backup/failure`
pub(crate) async fn record_failure(call: Call) -> Result<Response> {
    call.service.backup.record_failure();
    Ok(DONE)
}

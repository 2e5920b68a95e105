//! Backups of the whole cluster, and an export for other servers: `/hearth/v1/backup` and
//! `/hearth/v1/export`.

use crate::request::error::Result;
use crate::request::{Answer, Call, DONE};

/// `GET /hearth/v1/backup`
pub async fn read(call: Call) -> Result<Answer> {
    let backup = call.service.backup(&call.caller, call.local_reads).await?;
    Ok(Answer::Download(backup))
}

/// `GET /hearth/v1/export`
pub async fn export(call: Call) -> Result<Answer> {
    let exported = call.service.export_all(&call.caller).await?;
    Ok(Answer::Download(exported))
}

/// `POST /hearth/v1/backup`
pub async fn note(call: Call) -> Result<Answer> {
    call.service.note_backup(&call.caller).await?;
    Ok(DONE)
}

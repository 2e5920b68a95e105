//! The compliance search across all archives.

use std::sync::Arc;

use actix_web::http::StatusCode;

use crate::bodies::archive_search::{ArchiveExportRequest, ArchiveSearchRequest};
use crate::request::error::Result;
use crate::request::{Call, Response};

const DEFAULT_LIMIT: usize = 100;

/// `POST /hearth/v1/archive/search`
pub(crate) async fn search(call: Call) -> Result<Response> {
    call.query.allow_only(&[])?;
    let body: ArchiveSearchRequest = call.read_json()?;
    let (archive, limit) = (&call.service.archive, body.limit.unwrap_or(DEFAULT_LIMIT));
    let step = archive.search(&call.caller, &body.criteria, body.after.as_deref(), limit);
    Ok(Response::json_in_field_order(StatusCode::OK, &step.await?))
}

/// `POST /hearth/v1/archive/export`
pub(crate) async fn export(call: Call) -> Result<Response> {
    call.query.allow_only(&[])?;
    let ArchiveExportRequest { criteria, format } = call.read_json()?;
    let (service, caller) = (Arc::clone(&call.service), call.caller.clone());
    let may_read = move || service.auth.may_read_now(&caller);
    let archive = &call.service.archive;
    let download = archive.download_search(call.caller, criteria, format, may_read);
    Ok(Response::Download(download.await?))
}

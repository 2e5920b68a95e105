//! The compliance search across all archives. It uses POST, which keeps the search words out of
//! proxies' logs.

use std::sync::Arc;

use hearth_service::archive::compliance::SearchStep;
use hearth_service::backup::Download;

use crate::bodies::archive_search::{ArchiveExportRequest, ArchiveSearchRequest};
use crate::handlers::prelude::*;

const DEFAULT_LIMIT: usize = 100;

/// Search the messages of all users and rooms.
///
/// Runs one step of a search. Repeat the request with `next` as `after` until `next` is null; a step without messages
/// is not the end. Any node can run the next step, for 24 hours. To cancel a search, stop sending requests. Before you
/// rely on an empty result, read `query`, `warnings` and `notSearched`.
///
/// ```json
/// {"criteria": {"start": "2026-03-01", "end": "2026-03-31", "participants": ["mira"], "text": "contract"}}
/// ```
///
/// # Errors
/// - `IllegalArgument`: a criterion is invalid, or the cursor has expired or belongs to another search.
#[endpoint(POST "/hearth/v1/archive/search", ARCHIVE_SEARCH, no_dry_run)]
async fn search(
    call: &Call,
    Json(body): Json<ArchiveSearchRequest>,
) -> Result<EncodedJson<SearchStep>> {
    let (archive, limit) = (&call.service.archive, body.limit.unwrap_or(DEFAULT_LIMIT));
    let step = archive.search(&call.caller, &body.criteria, body.after.as_deref(), limit);
    Ok(EncodedJson::in_field_order(&step.await?))
}

/// Download the results of a search.
///
/// Streams all results as CSV or as a transcript. The last line of a complete file says `Search complete`. If the
/// search fails or the credential is revoked, the connection is aborted. To cancel the search, close the connection.
/// The parsed query and the gaps in coverage are in the header of a transcript, and in the `subject` of the last row of
/// a CSV file.
///
/// ```json
/// {"criteria": {"start": "2026-03-01", "rooms": ["sales"]}, "format": "csv"}
/// ```
///
/// # Errors
/// - `IllegalArgument`: a criterion or the format is invalid.
#[endpoint(POST "/hearth/v1/archive/export", ARCHIVE_SEARCH, no_dry_run)]
async fn export(call: &Call, Json(body): Json<ArchiveExportRequest>) -> Result<Download> {
    let (service, caller) = (Arc::clone(&call.service), call.caller.clone());
    let may_read = move || service.auth.may_read_now(&caller);
    let (archive, caller) = (&call.service.archive, call.caller.clone());
    let download = archive.download_search(caller, body.criteria, body.format, may_read);
    Ok(download.await?)
}

//! The requests of `hearth backup undelete`: `/hearth/v1/undelete`.

use std::io;

use actix_web::web::Payload;
use futures_util::{StreamExt, TryStreamExt, stream};
use hearth_service::undelete::UndeleteResult;

use crate::handlers::prelude::*;

/// A streamed body in the store format.
struct Records(Option<Payload>);

impl Extract for Records {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::File)];

    fn extract(call: &Call) -> Result<Self> {
        Ok(Self(call.upload.take()))
    }
}

/// Bring deleted accounts, groups and rooms back from a backup.
///
/// Used by `hearth backup undelete`, which reads a backup and sends the parts that the cluster lacks. The body is
/// binary, in the store format, and is not meant for other clients. Four zero bytes only check that the caller can
/// undelete. Any request can be repeated, at any node.
///
/// API keys and delegated administrators cannot use this endpoint, because it sets passwords.
///
/// # Errors
/// - `IllegalArgument`: the backup is not from this cluster's history, or the audit log since the backup is incomplete.
#[endpoint(POST "/hearth/v1/undelete", IMPORT, no_dry_run)]
async fn submit(call: &Call, Records(body): Records) -> Result<Json<UndeleteResult>> {
    let body = stream::iter(body).flatten().map_err(io::Error::other);
    let done = call.service.undelete.run(&call.caller, body.boxed_local());
    Ok(Json(call.deadline.extend_during(done).await?))
}

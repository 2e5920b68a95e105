//! The requests of `hearth backup undelete`: `/hearth/v1/undelete`.

use std::io;

use actix_web::http::StatusCode;
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::request::error::Result;
use crate::request::{Call, Response};

/// `POST /hearth/v1/undelete`
pub(crate) async fn submit(mut call: Call) -> Result<Response> {
    let body = stream::iter(call.upload.take())
        .flatten()
        .map_err(io::Error::other);
    let done = call.service.undelete.run(&call.caller, body.boxed_local());
    Ok(Response::json(
        StatusCode::OK,
        &call.deadline.extend_during(done).await?,
    ))
}

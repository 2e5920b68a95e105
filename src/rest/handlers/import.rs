//! Imports another server's data as JSON lines: `/hearth/v1/import`.

use actix_web::http::StatusCode;
use data_encoding::HEXLOWER_PERMISSIVE;
use hearth_service::import::Import;
use hearth_service::import::line::Line;

use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response};

/// The maximum number of lines in one request.
const LINES_MAX: usize = 10_000;

/// `POST /hearth/v1/import`
pub(crate) async fn submit(call: Call) -> Result<Response> {
    let mut import = import(&call)?;
    let lines = lines(&call)?;
    let on_progress = || call.deadline.extend();
    let imported = call
        .service
        .import
        .run(&call.caller, &mut import, lines, &on_progress);
    Ok(Response::json(StatusCode::OK, &imported.await?))
}

fn import(call: &Call) -> Result<Import> {
    let text = |name| call.query.get(name).unwrap_or_default();
    let id = HEXLOWER_PERMISSIVE.decode(text("id").as_bytes()).ok();
    let id = id.and_then(|id| id.try_into().ok());
    let id = id
        .ok_or_else(|| ApiError::illegal("id must be a SHA-256 hash in hexadecimal", text("id")))?;
    let before = match text("before") {
        "" => Some(0),
        number => number.parse().ok(),
    };
    let before =
        before.ok_or_else(|| ApiError::illegal("before must be a number", text("before")))?;
    Ok(Import {
        id,
        replaces: call.query.flag("replace"),
        message_offset: before,
    })
}

fn lines(call: &Call) -> Result<Vec<Line>> {
    let lines = call.body.split(|byte| *byte == b'\n');
    let lines = (1..).zip(lines).filter(|(_, line)| !line.is_empty());
    let read = |(number, line): (usize, &[u8])| {
        let bad = |error| ApiError::illegal(format!("Line {number}: {error}"), &call.path);
        if number > LINES_MAX {
            let message = format!("A request can have at most {LINES_MAX} lines");
            return Err(ApiError::illegal(message, &call.path));
        }
        serde_json::from_slice(line).map_err(bad)
    };
    lines.map(read).collect()
}

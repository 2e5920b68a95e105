//! Uploaded files: `/hearth/v1/files`.

use std::borrow::Cow;
use std::sync::Arc;

use actix_web::error::PayloadError;
use actix_web::http::StatusCode;
use futures_util::StreamExt;
use hearth_service::ServiceError;
use hearth_service::files::{ReceiveError, SlotError, StoreFileError, UploadError, list_files};
use hearth_state::Refusal;
use hearth_state::files::{File, FileRefusal};

use super::chat::chat_error;
use crate::bodies::chat::FileLink;
use crate::entities::{Date, UploadedFile, UploadedFiles};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response, listing};

/// `GET /hearth/v1/files`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let (user, search) = (call.query.get("username"), call.query.get("search"));
    let by_size = call.query.flag("largest");
    let mut files = list_files(&state, user, search.unwrap_or_default(), by_size);
    if call.query.flag("unavailable") {
        call.service
            .files
            .retain_unavailable(&state, &mut files)
            .await;
    }
    let files = files
        .into_iter()
        .map(|(number, file)| entity(number, &file));
    Ok(listing::items::<UploadedFiles>(call.accept, files))
}

/// `POST /hearth/v1/files`
pub(crate) async fn upload(mut call: Call) -> Result<Response> {
    call.query.allow_only(&["name", "from"])?;
    let (payload, file) = call
        .upload
        .take()
        .zip(call.file.take())
        .ok_or_else(|| ApiError::plain(StatusCode::LENGTH_REQUIRED, &call.path))?;
    let (service, name) = (&call.service, call.query.get("name").unwrap_or_default());
    let owner = service
        .messages
        .sender(&call.caller, call.query.get("from"))
        .map_err(chat_error)?;
    let chunks = payload.inspect(|_| call.deadline.extend());
    let uploaded = service.files.upload(
        &call.caller,
        &owner,
        (name, file.size, file.media_type.as_deref()),
        chunks,
    );
    let url = uploaded.await.map_err(|error| upload_error(error, name))?;
    Ok(Response::json(StatusCode::CREATED, &FileLink { url }))
}

fn upload_error(error: UploadError<PayloadError>, name: &str) -> ApiError {
    let message = error.to_string();
    match error {
        UploadError::Slot(SlotError::TooLarge(_)) => ApiError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "PayloadTooLargeException",
            message,
            name,
        ),
        UploadError::Slot(SlotError::Name | SlotError::Empty)
        | UploadError::Storage(StoreFileError::NotReceived(
            ReceiveError::TooLong | ReceiveError::Truncated | ReceiveError::Stream(_),
        )) => ApiError::illegal(message, name),
        UploadError::Slot(SlotError::Full(
            FileRefusal::Full | FileRefusal::DailyQuotaExceeded(_),
            _,
        ))
        | UploadError::Disabled => ApiError::conflict("NotAllowedException", message, name),
        UploadError::Refused(error) => chat_error(error),
        UploadError::Slot(_) | UploadError::Busy | UploadError::Storage(_) => {
            ServiceError::Temporary(message).into()
        }
    }
}

/// `DELETE /hearth/v1/files/{file}`
pub(crate) async fn remove(call: Call) -> Result<Response> {
    let id = call.param(0);
    let absent = || ApiError::not_found("FileNotFoundException", "There is no such file", id);
    let number = id.parse().map_err(|_| absent())?;
    let removed = call.service.files.remove_file(&call.caller, number).await;
    removed.map_err(|error| {
        map(error, |error| {
            matches!(error, ServiceError::Refused(Refusal::FileNotFound(_))).then(absent)
        })
    })?;
    Ok(DONE)
}

fn entity(number: u64, file: &Arc<File>) -> UploadedFile<'static> {
    let text = |text: &str| Some(Cow::Owned(text.to_owned()));
    UploadedFile {
        id: number.try_into().unwrap_or(i64::MAX),
        username: text(file.owner.name()),
        name: text(&file.name),
        kind: text(&file.media_type),
        size: file.size.try_into().unwrap_or(i64::MAX),
        creation_date: Some(Date(file.uploaded.millis())),
    }
}

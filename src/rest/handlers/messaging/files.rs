//! Uploaded files: `/hearth/v1/files`.

use std::borrow::Cow;
use std::sync::Arc;

use actix_web::error::PayloadError;
use actix_web::web::Payload;
use futures_util::StreamExt;
use hearth_service::files::{ReceiveError, SlotError, StoreFileError, UploadError, list_files};
use hearth_state::files::{File, FileRefusal};

use crate::bodies::chat::FileLink;
use crate::entities::{Date, UploadedFile, UploadedFiles};
use crate::handlers::prelude::*;

#[derive(Parameters)]
struct Filter {
    /// Only the files of this user.
    username: Option<String>,
    /// Only files with this text in their names.
    search: String,
    /// Sort by size, largest first, instead of by date.
    largest: Flag,
    /// Only files that no reachable node stores.
    unavailable: Flag,
}

/// List uploaded files.
#[endpoint(GET "/hearth/v1/files", FILES, key("id"))]
async fn list(call: &Call, Query(filter): Query<Filter>) -> Result<Listing<UploadedFiles>> {
    let (state, user) = (call.state().await?, filter.username.as_deref());
    let mut found = list_files(&state, user, &filter.search, filter.largest.0);
    if filter.unavailable.0 {
        let files = &call.service.files;
        files.retain_unavailable(&state, &mut found).await;
    }
    let files = found.into_iter().map(|(id, file)| entity(id, &file));
    Ok(listing::items(call.accept, files))
}

#[derive(Parameters)]
struct NewFile {
    /// The name of the file.
    name: String,
    /// Its owner; the default is the API key's account, or the server.
    from: Option<String>,
}

/// A streamed body of a known size.
struct Content {
    chunks: Payload,
    size: u64,
    media_type: Option<String>,
}

impl Extract for Content {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::File)];

    fn extract(call: &Call) -> Result<Self> {
        let body = call.upload.take().zip(call.file.as_ref());
        let (chunks, headers) = body.ok_or_else(|| LengthRequired.about(&call.path))?;
        Ok(Self {
            chunks,
            size: headers.size,
            media_type: headers.media_type.clone(),
        })
    }
}

/// Upload a file.
///
/// Stores the request's body as a file, on a quorum, and returns its URL for the `attachments` of a message.
/// `Content-Type` is the file's media type. With an `Idempotency-Key`, a retry gets the same URL.
///
/// # Errors
/// - `IllegalArgument`: `name` is missing or invalid, or the file is empty.
/// - `UserNotFound`: there is no such user as `from`.
/// - `NotAllowed`: uploads are turned off, a quota is exhausted, or the user is locked out.
/// - `LengthRequired`
/// - `PayloadTooLarge`: the file is larger than the upload limit.
#[endpoint(POST "/hearth/v1/files", CHAT, no_dry_run)]
async fn upload(
    call: &Call,
    Query(NewFile { name, from }): Query<NewFile>,
    content: Content,
) -> Result<Created<Json<FileLink>>> {
    let service = &call.service;
    let owner = service.messages.sender(&call.caller, from.as_deref())?;
    let file = (name.as_str(), content.size, content.media_type.as_deref());
    let chunks = content.chunks.inspect(|_| call.deadline.extend());
    let uploaded = service.files.upload(&call.caller, &owner, file, chunks);
    let url = uploaded.await.map_err(|error| upload_error(error, &name))?;
    Ok(Created(Json(FileLink { url })))
}

fn upload_error(error: UploadError<PayloadError>, name: &str) -> ApiError {
    let message = error.to_string();
    match error {
        UploadError::Slot(SlotError::TooLarge(_)) => PayloadTooLarge.with(message, name),
        UploadError::Slot(SlotError::Name | SlotError::Empty)
        | UploadError::Storage(StoreFileError::NotReceived(
            ReceiveError::TooLong | ReceiveError::Truncated | ReceiveError::Stream(_),
        )) => IllegalArgument.with(message, name),
        UploadError::Slot(SlotError::Full(
            FileRefusal::Full | FileRefusal::DailyQuotaExceeded(_),
            _,
        ))
        | UploadError::Disabled => NotAllowed.with(message, name),
        UploadError::Refused(error) => error.into(),
        UploadError::Slot(_) | UploadError::Busy | UploadError::Storage(_) => {
            ServiceError::Temporary(message).into()
        }
    }
}

struct FileId(u64);

impl Segment for FileId {
    const PARAMETER: Parameter =
        Parameter::text("file", "The `id` of an uploaded file").example("4711");

    fn parse(text: &str, _: &Call) -> Result<Self> {
        text.parse().map(Self).map_err(|_| FileNotFound.about(text))
    }
}

/// Remove an uploaded file.
///
/// The download URL stops working, including in old messages. The content is deleted a few minutes later.
///
/// # Errors
/// - `FileNotFound`
#[endpoint(DELETE "/hearth/v1/files/{file}", FILES)]
async fn remove(call: &Call, Path(FileId(id)): Path<FileId>) -> Result<Done> {
    call.service.files.remove_file(&call.caller, id).await?;
    Ok(Done)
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

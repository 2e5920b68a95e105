//! Uploaded files for administrators: `/hearth/v1/files`.

use std::borrow::Cow;
use std::sync::Arc;

use hearth_service::ServiceError;
use hearth_service::files::list_files;
use hearth_state::Refusal;
use hearth_state::files::File;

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
        username: text(&file.owner),
        name: text(&file.name),
        kind: text(&file.media_type),
        size: file.size.try_into().unwrap_or(i64::MAX),
        creation_date: Some(Date(file.uploaded.millis())),
    }
}

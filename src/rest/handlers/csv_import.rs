//! CSV user import: `POST /hearth/v1/users`.

use actix_web::http::StatusCode;
use hearth_migrate::csv_users::{CsvUserList, encoding_for_label};
use hearth_service::csv_import::{AbsentUserPolicy, CsvImportOptions};

use crate::bodies::import::{CsvImportResult, CsvParsing};
use crate::request::error::{ApiError, Result};
use crate::request::path::Query;
use crate::request::{Call, Response};

/// `POST /hearth/v1/users`
pub(crate) async fn import(call: Call) -> Result<Response> {
    let (list, rules) = (read_csv(&call)?, rules(&call.query)?);
    let parsing = CsvParsing::from(&list);
    let on_progress = || call.deadline.extend();
    let taken = call
        .service
        .csv_import
        .run(&call.caller, list.users, rules, &on_progress);
    let taken = taken.await?;
    Ok(Response::json(
        StatusCode::OK,
        &CsvImportResult { taken, parsing },
    ))
}

/// Parses the CSV file in the body.
///
/// # Errors
/// 400 if it is not a valid user list.
pub(crate) fn read_csv(call: &Call) -> Result<CsvUserList> {
    let encoding = call.query.get("encoding").filter(|label| !label.is_empty());
    let known = |label: &str| {
        encoding_for_label(label).map_err(|message| ApiError::illegal(message, label))
    };
    let list = CsvUserList::read(&call.body, encoding.map(known).transpose()?);
    list.map_err(|error| {
        let message = format!("Could not parse the request body: {error}");
        ApiError::illegal(message, &call.path)
    })
}

/// What to do with existing users who are not in the file.
///
/// # Errors
/// 400 if a query parameter is invalid.
pub(crate) fn rules(query: &Query) -> Result<CsvImportOptions> {
    let absent = match query.get("absent") {
        None | Some("stay") => AbsentUserPolicy::Stay,
        Some("lock") => AbsentUserPolicy::Lock,
        Some("delete") => AbsentUserPolicy::Delete,
        Some(other) => {
            return Err(ApiError::illegal(
                "absent must be stay, lock or delete",
                other,
            ));
        }
    };
    let number = |text: &str| {
        let bad = |_| ApiError::illegal("most must be a number", text);
        text.parse().map_err(bad)
    };
    let most = query.get("most").map(number).transpose()?;
    Ok(CsvImportOptions {
        absent,
        max_removals: most,
    })
}

//! CSV user import: `POST /hearth/v1/users`.

use actix_web::http::StatusCode;
use hearth_migrate::csv_users::{Staff, encoding_for_label};
use hearth_service::csv_import::{Absent, Rules};

use crate::bodies::import::{CsvImportResult, CsvParsing};
use crate::request::error::{ApiError, Result};
use crate::request::path::Query;
use crate::request::{Answer, Call};

/// `POST /hearth/v1/users`
pub async fn take(call: Call) -> Result<Answer> {
    let (staff, rules) = (read(&call)?, rules(&call.query)?);
    let parsing = CsvParsing::from(&staff);
    let got_on = || call.deadline.put_off();
    let taken = call
        .service
        .take_staff(&call.caller, staff.people, rules, got_on);
    let taken = taken.await?;
    Ok(Answer::json(
        StatusCode::OK,
        &CsvImportResult { taken, parsing },
    ))
}

/// Parses the CSV file in the body.
///
/// # Errors
/// 400 if it is not a valid user list.
pub fn read(call: &Call) -> Result<Staff> {
    let encoding = call.query.get("encoding").filter(|label| !label.is_empty());
    let known = |label: &str| {
        encoding_for_label(label).map_err(|message| ApiError::illegal(message, label))
    };
    let staff = Staff::read(&call.body, encoding.map(known).transpose()?);
    staff.map_err(|error| {
        let message = format!("Could not parse the request body: {error}");
        ApiError::illegal(message, &call.path)
    })
}

/// What to do with existing users who are not in the file.
///
/// # Errors
/// 400 if a query parameter is invalid.
pub fn rules(query: &Query) -> Result<Rules> {
    let absent = match query.get("absent") {
        None | Some("stay") => Absent::Stay,
        Some("lock") => Absent::Lock,
        Some("delete") => Absent::Delete,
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
    Ok(Rules { absent, most })
}

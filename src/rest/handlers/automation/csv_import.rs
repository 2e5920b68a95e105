//! CSV user import: `POST /hearth/v1/users`.

use bytes::Bytes;
use hearth_migrate::csv_users::{CsvUserList, encoding_for_label};
use hearth_service::csv_import::{AbsentUserPolicy, CsvImportOptions};

use crate::bodies::import::{CsvImportResult, CsvParsing};
use crate::handlers::prelude::*;

#[derive(Parameters)]
pub(super) struct CsvQuery {
    /// What to do with users who are not in the CSV file: `stay`, `lock` or `delete`.
    absent: AbsentUserPolicy,
    /// The maximum number of users to lock or delete; the default is a tenth of all users.
    most: MaxRemovals,
    /// The CSV file's encoding, if it cannot be detected.
    encoding: String,
}

impl CsvQuery {
    pub(super) fn parse(&self, file: &[u8], call: &Call) -> Result<CsvUserList> {
        if matches!(self.absent, AbsentUserPolicy::Stay) {
            call.warn_of_unused(&["most"], "unless absent is lock or delete");
        }

        let label = &self.encoding;
        let encoding = (!label.is_empty()).then(|| encoding_for_label(label));
        let encoding = encoding
            .transpose()
            .map_err(|message| IllegalArgument.with(message, label))?;
        CsvUserList::read(file, encoding).map_err(|error| call.bad_body(&error))
    }

    pub(super) fn options(&self) -> CsvImportOptions {
        CsvImportOptions {
            absent: self.absent,
            max_removals: self.most.0,
        }
    }
}

impl QueryValue for AbsentUserPolicy {
    const TYPE: ValueType = ValueType::Text;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        match query.get(name) {
            None | Some("stay") => Ok(Self::Stay),
            Some("lock") => Ok(Self::Lock),
            Some("delete") => Ok(Self::Delete),
            Some(other) => Err(IllegalArgument.with("absent must be stay, lock or delete", other)),
        }
    }
}

struct MaxRemovals(Option<usize>);

impl QueryValue for MaxRemovals {
    const TYPE: ValueType = ValueType::Integer;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let invalid = |text: &str| IllegalArgument.with("most must be a number", text);
        let parse = |text: &str| text.parse().map_err(|_| invalid(text));
        query.get(name).map(parse).transpose().map(Self)
    }
}

struct CsvFile(Bytes);

impl Extract for CsvFile {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::Table)];

    fn extract(call: &Call) -> Result<Self> {
        Ok(Self(call.body.clone()))
    }
}

/// Import users from a CSV file.
///
/// Creates and updates accounts from a CSV file. The separator, the header line and the columns are detected: username,
/// name, email, password, groups or department, and account status. The encoding is taken from a byte order mark,
/// `encoding` or the `charset` of `Content-Type`, in this order, and is otherwise detected.
///
/// - The import is idempotent, and an empty cell changes nothing. With `dryRun=true` the response is a preview.
/// - A password is required for a new user and ignored for an existing one.
/// - Without a username column, the username is the part before the `@` of the principal name or email address. Such a row
///   only changes an account that has this address as its email or JID.
/// - Rows with the same username are merged, or rejected if they conflict. A user is only removed from groups that the file
///   names.
/// - Users marked as inactive are locked. Users missing from the file are kept, unless `absent` is `lock` or `delete`.
///   Administrators and delegated administrators are never locked or deleted.
///
/// The response has `created`, `changed`, `left`, `refused`, `newGroups`, `locked` (listed as active, but still locked)
/// and `skipped` (inactive, so not created). `encoding`, `separator`, `columns`, `ignored`, `warnings` and three
/// `sample` rows show how the file was parsed.
///
/// # Errors
/// - `IllegalArgument`, with the reason and the line; also if more than `most` users would be locked or deleted. The
///   default is a tenth of all users, but at least five.
#[endpoint(POST "/hearth/v1/users", USERS, can_lock_out)]
async fn import(
    call: &Call,
    Query(query): Query<CsvQuery>,
    CsvFile(file): CsvFile,
) -> Result<Json<CsvImportResult>> {
    let list = query.parse(&file, call)?;
    let parsing = CsvParsing::from(&list);

    let on_progress = || call.deadline.extend();
    let importer = &call.service.csv_import;
    let taken = importer
        .run(&call.caller, list.users, query.options(), &on_progress)
        .await?;
    Ok(Json(CsvImportResult { taken, parsing }))
}

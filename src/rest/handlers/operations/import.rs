//! Imports another server's data as JSON lines: `/hearth/v1/import`.

use data_encoding::HEXLOWER_PERMISSIVE;
use hearth_service::import::line::Line;
use hearth_service::import::{Import, ImportResult};

use crate::handlers::prelude::*;

/// The maximum number of lines in one request.
const LINES_MAX: usize = 10_000;

#[derive(Parameters)]
struct ImportOptions {
    /// A digest of all messages of the import, the same in each of its requests.
    id: Digest,
    /// The number of messages in the earlier requests of the import.
    before: Count,
    /// Whether existing items are replaced if they differ.
    replace: Flag,
    /// Whether a missing item counts as never imported, if neither a receipt nor the audit log says otherwise.
    assume_new: Flag,
}

/// Import data from another server.
///
/// Used by `hearth import`, which reads another server's database dump. Each line of the body is a JSON object with one
/// record: `begin`, then `service`, `user`, `node`, `vcard`, `private`, `seen`, `blocks`, `roster`, `group`, `room`,
/// `retired`, `sharedBookmark`, `component`, `remoteDomain`, `communicationRules`, `roomVcard`, `message`, `property`,
/// then `end`. Missing records are created and identical ones are left alone. Records that differ are also kept, unless
/// `replace=true`. The property `conversation.maxAge` is never set. The response reports the outcome for each kind of
/// record.
///
/// What an earlier import has stored and the cluster no longer has is left out and counted as `removed`, even with
/// `replace=true`. An import before store format 6 has left no receipt, so what it could have stored is presumed removed.
///
/// Messages must be in chronological order, and `before` is the number sent in earlier requests. In the response to
/// `begin`, `messages` is the number that need not be sent again. Messages that were `skipped` because their account or
/// room did not exist are added when they are sent again.
///
/// API keys cannot use this endpoint, because it sets passwords.
///
/// # Errors
/// - `IllegalArgument`, `Line 3: …`: no part of the request was applied.
/// - `IllegalArgument`: the other server has a different domain, or the archive already contains other messages.
/// - `IllegalArgument`, `cannot tell whether…`: the audit entries about earlier imports have expired; see `assumeNew`.
#[endpoint(POST "/hearth/v1/import", IMPORT)]
async fn submit(
    call: &Call,
    Query(options): Query<ImportOptions>,
    Lines(lines): Lines,
) -> Result<Json<ImportResult>> {
    let mut import = Import {
        id: options.id.0,
        replaces: options.replace.0,
        assumes_new: options.assume_new.0,
        message_offset: options.before.0,
    };
    let on_progress = || call.deadline.extend();
    let importer = &call.service.import;
    let imported = importer.run(&call.caller, &mut import, lines, &on_progress);
    Ok(Json(imported.await?))
}

struct Digest([u8; 32]);

impl QueryValue for Digest {
    const TYPE: ValueType = ValueType::Text;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let text = query.get(name).unwrap_or_default();
        let bytes = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok();
        let digest = bytes.and_then(|bytes| bytes.try_into().ok()).map(Self);
        let message = || format!("{name} must be a SHA-256 hash in hexadecimal");
        digest.ok_or_else(|| IllegalArgument.with(message(), text))
    }
}

struct Count(u64);

impl QueryValue for Count {
    const TYPE: ValueType = ValueType::Integer;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let text = query.get(name).unwrap_or_default();
        match text.parse() {
            Ok(count) => Ok(Self(count)),
            Err(_) if text.is_empty() => Ok(Self(0)),
            Err(_) => Err(IllegalArgument.with(format!("{name} must be a number"), text)),
        }
    }
}

struct Lines(Vec<Line>);

impl Extract for Lines {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::Lines)];

    fn extract(call: &Call) -> Result<Self> {
        let lines = call.body.split(|byte| *byte == b'\n');
        let lines = (1..).zip(lines).filter(|(_, line)| !line.is_empty());
        let read = |(number, line): (usize, &[u8])| {
            let line = match number > LINES_MAX {
                true => Err(format!("A request can have at most {LINES_MAX} lines")),
                false => {
                    serde_json::from_slice(line).map_err(|why| format!("Line {number}: {why}"))
                }
            };
            line.map_err(|message| IllegalArgument.with(message, &call.path))
        };
        lines.map(read).collect::<Result<_>>().map(Self)
    }
}

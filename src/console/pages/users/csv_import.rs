//! CSV user import in the console: upload, preview and execution.

use std::io::{Read, Seek, SeekFrom};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use actix_web::HttpRequest;
use actix_web::web::Payload;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use encoding_rs::Encoding;
use hearth_base::ids::random_uuid;
use hearth_base::telemetry::trace;
use hearth_migrate::csv_users::{CsvUserList, GeneratedPasswords, encoding_for_label};
use hearth_service::Caller;
use hearth_service::csv_import::{AbsentUserPolicy, CsvImportOptions};
use maud::{Markup, html};

use super::csv_report::outcome;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::context::multipart::receive;
use crate::state::csv_import::{CsvUpload, Step};
use crate::ui::format::count;

/// The name of the page.
const PAGE: &str = "user-list";
const TITLE: &str = "Import users from CSV";
/// The query parameter and form field that identify an upload.
const UPLOAD_ID: &str = "upload";
const UPLOAD_MISSING: &str = "This node does not have that upload: it was replaced, or a load balancer sent it to another node. Upload the file again, at the address of one node if this keeps happening.";

/// The selectable encodings: the WHATWG label and a description.
const ENCODINGS: &[(&str, &str)] = &[
    ("utf-8", "Unicode"),
    ("windows-1252", "Western European"),
    ("windows-1250", "Central European"),
    ("windows-1251", "Cyrillic"),
    ("windows-1253", "Greek"),
    ("windows-1254", "Turkish"),
    ("windows-1255", "Hebrew"),
    ("windows-1256", "Arabic"),
    ("windows-1257", "Baltic"),
    ("windows-1258", "Vietnamese"),
    ("windows-874", "Thai"),
    ("shift_jis", "Japanese"),
    ("gbk", "Simplified Chinese"),
    ("big5", "Traditional Chinese"),
    ("euc-kr", "Korean"),
    ("macintosh", "Mac Roman"),
];

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let step = call.console.csv_imports.step(&call.viewer.operator.name);
    let is_missing = |id| !matches!(&step, Step::Previewed(list) if list.id == id);
    let main = match step.clone() {
        _ if call.query.find(UPLOAD_ID).is_some_and(is_missing) => html! {
            // After a failed form, the flash message says so already.
            @if call.form.get("do") != "import" { p.notice.failed { (UPLOAD_MISSING) } }
            (upload_form(call))
        },
        Step::Idle => upload_form(call),
        Step::Previewed(list) => preview(call, &list),
        step => html! {
            h1 { (TITLE) }
            (call.block("list", running(&step)))
            @if matches!(step, Step::Finished(_)) { (call.action_button(PAGE, "forget", &[], "Import another file")) }
        },
    };
    Ok(PageContent::new(TITLE, main))
}

fn upload_form(call: &Call) -> Markup {
    html! {
        h1 { (TITLE) }
        p { "Upload a CSV file from a spreadsheet or HR system to preview which users would be created, changed and removed. No changes have been made yet." }
        p { "The first line names the columns, such as " code { "username" } ", " code { "name" } ", " code { "email" } " and " code { "groups" } "." }
        form.form method="post" action=(PAGE) enctype="multipart/form-data" {
            (call.hidden_fields("send"))
            label for="absent" { "Users who are not in the file" }
            select id="absent" name="absent" {
                @for (value, label) in [("stay", "are kept"), ("lock", "are locked out"), ("delete", "are deleted")] {
                    option value=(value) selected[call.form.get("absent") == value] { (label) }
                }
            }
            label for="most" { "Maximum removals" }
            input id="most" name="most" value=(call.field_value("most", "")) inputmode="numeric" placeholder="10% of users, at least 5" aria-describedby="most-hint";
            p.hint id="most-hint" { "If more users are missing, the file is assumed to be incomplete and nothing is changed." }
            label for="encoding" { "Encoding" }
            select id="encoding" name="encoding" {
                option value="" { "Detect automatically" }
                @for (label, script) in ENCODINGS {
                    option value=(label) selected[call.form.get("encoding") == *label] { (script) " (" (label) ")" }
                }
            }
            label for="list" { "CSV file" }
            input id="list" name="list" type="file" accept=".csv,.txt,text/csv" required;
            (call.button("main", "Preview"))
        }
    }
}

fn preview(call: &Call, list: &CsvUpload) -> Markup {
    let href = format!("data:text/csv;base64,{}", STANDARD.encode(&list.passwords));
    html! {
        h1 { (list.name) }
        @for warning in &list.warnings { p.warn { "Warning: " (warning) "." } }
        ul { @for line in &list.description { li { (line) } } }
        (outcome(&list.preview))
        @if !list.ignored.is_empty() { p { "Ignored columns: " (list.ignored.join(", ")) "." } }
        @if !list.passwords.is_empty() {
            p { "New users without a password in the file get a generated one, which cannot be retrieved later: "
                a href=(href) download="passwords.csv" { "Download the generated passwords" } }
        }
        div.tools {
            @if !list.preview.changes_nothing() {
                (call.form("act", PAGE, "import", html! {
                    input type="hidden" name=(UPLOAD_ID) value=(list.id);
                    (call.button("main", "Import"))
                }))
            }
            (call.action_button(PAGE, "forget", &[], "Choose another file"))
        }
    }
}

fn running(step: &Step) -> Markup {
    match step {
        Step::Running(done) => {
            html! { p { (count(done.load(Ordering::Relaxed), "user", "users")) " processed…" } }
        }
        Step::Finished(done) => html! {
            @match &**done {
                Ok(report) => (outcome(report)),
                Err(error) => p { "The import has failed: " (error) ". Import the same file again to continue." },
            }
            p { a href="users" { "View users" } }
        },
        Step::Idle | Step::Previewed(_) => html! { p { a href=(PAGE) { "Continue" } } },
    }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let (lists, uploader) = (&call.console.csv_imports, &call.viewer.operator.name);
    match (call.form.get("do"), lists.step(uploader)) {
        (_, Step::Running(_)) => Err(PageError::invalid("An import is already running.")),
        ("forget", _) => {
            lists.set(uploader, Step::Idle);
            Ok(FormOutcome::flash(PAGE, "The uploaded file was discarded."))
        }
        ("import", Step::Previewed(list)) if list.id == call.form.get(UPLOAD_ID) => {
            let (console, caller, uploader) =
                (Arc::clone(&call.console), call.caller(), uploader.clone());
            let importer = &call.service().csv_import;
            importer
                .check(&caller, list.users.clone(), list.rules)
                .await?;

            let done = Arc::new(AtomicUsize::new(0));
            lists.set(&uploader, Step::Running(Arc::clone(&done)));
            tracing::info!(import = %list.id, "starting a CSV import");
            let work = move || {
                let on_progress = || {
                    done.fetch_add(1, Ordering::Relaxed);
                };
                let users = list.users.clone();
                let report =
                    console
                        .service
                        .csv_import
                        .run(&caller, users, list.rules, &on_progress);
                let report = console.csv_imports.runtime.block_on(report);
                tracing::info!(import = %list.id, succeeded = report.is_ok(), "a CSV import has ended");
                console
                    .csv_imports
                    .set(&uploader, Step::Finished(Arc::new(report)));
            };
            // Use a detached thread: the import may take minutes, and must not block shutdown.
            let spawned = thread::Builder::new().name("user list".into()).spawn(work);
            spawned.map_err(|error| {
                PageError::invalid(format!("Cannot start the import: {error}."))
            })?;
            Ok(FormOutcome::flash(PAGE, "The import was started."))
        }
        _ => Err(PageError::invalid(UPLOAD_MISSING)),
    }
}

/// Handles the CSV upload form.
pub(crate) async fn handle_upload(
    call: &mut Call,
    request: &HttpRequest,
    payload: Payload,
) -> Result<FormOutcome> {
    let list = read(call, request, payload).await?;
    let preview = format!("{PAGE}?{UPLOAD_ID}={}", list.id);
    let step = Step::Previewed(Arc::new(list));
    call.console
        .csv_imports
        .set(&call.viewer.operator.name, step);
    Ok(FormOutcome::flash(
        preview,
        "No changes have been made yet.",
    ))
}

async fn read(call: &mut Call, request: &HttpRequest, payload: Payload) -> Result<CsvUpload> {
    call.check_form(PAGE, "send")?;
    if let Step::Running(_) = call.console.csv_imports.step(&call.viewer.operator.name) {
        return Err(PageError::invalid("An import is already running."));
    }
    let (name, file) = receive(call, request, payload, "list").await?;
    let rules = CsvImportOptions {
        absent: match call.form.get("absent") {
            "lock" => AbsentUserPolicy::Lock,
            "delete" => AbsentUserPolicy::Delete,
            _ => AbsentUserPolicy::Stay,
        },
        max_removals: match call.form.get("most").trim() {
            "" => None,
            number => {
                let bad = |_| PageError::invalid("The maximum removals must be a number.");
                Some(number.parse().map_err(bad)?)
            }
        },
    };
    let label = Some(call.form.get("encoding")).filter(|label| !label.is_empty());
    let encoding = label
        .map(encoding_for_label)
        .transpose()
        .map_err(PageError::invalid)?;
    let max_bytes = call.service().config().limits.bulk_body_bytes;
    let user_list = trace::spawn_blocking(move || parse_file(file, max_bytes, encoding)).await;
    let user_list = user_list.map_err(|error| PageError::invalid(error.to_string()))??;
    let description = user_list.description();
    let mut users = user_list.users;
    let generated = GeneratedPasswords::fill(&mut users)
        .map_err(|error| PageError::invalid(error.to_string()))?;
    let caller = Caller {
        idempotency_key: None,
        // The question comes when the import is started.
        refuses_lockout: false,
        ..call.caller()
    };
    let dry_run = caller.into_dry_run(&call.state);
    let preview = call
        .service()
        .csv_import
        .run(&dry_run, users.clone(), rules, &|| ());
    let preview = preview.await?;
    let passwords = generated.to_csv(&preview.created);
    let id = random_uuid().map_err(|error| PageError::invalid(error.to_string()))?;
    Ok(CsvUpload {
        id: id.to_string(),
        name,
        users,
        rules,
        ignored: user_list.ignored,
        description,
        warnings: user_list.warnings,
        preview,
        passwords,
    })
}

fn parse_file(
    mut file: std::fs::File,
    max_bytes: usize,
    encoding: Option<&'static Encoding>,
) -> Result<CsvUserList> {
    let mut bytes = Vec::new();
    let max_bytes = u64::try_from(max_bytes).unwrap_or(u64::MAX);
    let read = file.seek(SeekFrom::Start(0));
    let read = read.and_then(|_| file.take(max_bytes + 1).read_to_end(&mut bytes));
    read.map_err(|error| PageError::invalid(format!("The file cannot be read: {error}.")))?;
    if bytes.len() as u64 > max_bytes {
        return Err(PageError::invalid(format!(
            "The file is larger than the limit of {max_bytes} bytes."
        )));
    }
    let bad = |error| PageError::invalid(format!("Nothing was changed: {error}."));
    CsvUserList::read(&bytes, encoding).map_err(bad)
}

//! CSV user import in the console: upload, preview and execution.

use std::io::{Read, Seek, SeekFrom};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use actix_web::HttpRequest;
use actix_web::web::Payload;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use encoding_rs::Encoding;
use hearth_base::jid::Localpart;
use hearth_migrate::csv_users::{MadeUp, Staff, encoding_for_label};
use hearth_service::csv_import::{Absent, Person, Rules, Taken};
use hearth_service::{Caller, ServiceError};
use maud::{Markup, html};
use tokio::runtime::Handle;

use super::csv_report::outcome;
use super::{Done, Shown};
use crate::server::multipart::receive;
use crate::server::request::Call;
use crate::ui::errors::{Fault, Result};
use crate::ui::format::count;

/// The name of the page.
const PAGE: &str = "user-list";
const TITLE: &str = "Import users from CSV";
/// The maximum number of imports that this node keeps, one per uploading user.
const LISTS_MAX: usize = 8;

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

/// The CSV imports on this node, by uploading user.
pub struct Lists {
    /// The runtime on which the import thread submits its commands.
    runtime: Handle,
    steps: Mutex<Vec<(Localpart, Step)>>,
}

#[derive(Clone)]
enum Step {
    Nothing,
    Read(Arc<List>),
    /// The number of users processed so far.
    Runs(Arc<AtomicUsize>),
    /// The outcome.
    Over(Arc<std::result::Result<Taken, ServiceError>>),
}

/// An uploaded and parsed CSV file.
struct List {
    name: String,
    people: Vec<Person>,
    rules: Rules,
    ignored: Vec<String>,
    /// How the file was read, with sample rows.
    description: Vec<String>,
    warnings: Vec<String>,
    preview: Taken,
    /// The passwords generated for new users, as CSV.
    passwords: String,
}

impl Lists {
    /// Must be called within a Tokio runtime.
    pub fn new() -> Self {
        Self {
            runtime: Handle::current(),
            steps: Mutex::default(),
        }
    }

    fn step(&self, of: &Localpart) -> Step {
        let steps = self.steps.lock().unwrap_or_else(PoisonError::into_inner);
        let step = steps.iter().find(|(name, _)| name == of);
        step.map_or(Step::Nothing, |(_, step)| step.clone())
    }

    fn set(&self, of: &Localpart, step: Step) {
        let mut steps = self.steps.lock().unwrap_or_else(PoisonError::into_inner);
        steps.retain(|(name, _)| name != of);
        if steps.len() == LISTS_MAX {
            steps.remove(0);
        }
        steps.push((of.clone(), step));
    }
}

pub async fn show(call: &Call) -> Result<Shown> {
    let main = match call.console.lists.step(&call.viewer.who.name) {
        Step::Nothing => choose(call),
        Step::Read(list) => preview(call, &list),
        step => html! {
            h1 { (TITLE) }
            (call.block("list", running(&step)))
            @if matches!(step, Step::Over(_)) { (call.act(PAGE, "forget", &[], "Import another file")) }
        },
    };
    Ok(Shown::new(TITLE, main))
}

fn choose(call: &Call) -> Markup {
    html! {
        h1 { (TITLE) }
        p { "Upload a CSV file from a spreadsheet or HR system to preview which users would be created, changed and removed. Nothing is changed yet." }
        p { "The first line names the columns, such as " code { "username" } ", " code { "name" } ", " code { "email" } " and " code { "groups" } "." }
        form.form method="post" action=(PAGE) enctype="multipart/form-data" {
            (call.hidden("send"))
            label for="absent" { "Users who are not in the file" }
            select id="absent" name="absent" {
                @for (value, label) in [("stay", "are kept"), ("lock", "are locked out"), ("delete", "are deleted")] {
                    option value=(value) selected[call.form.get("absent") == value] { (label) }
                }
            }
            label for="most" { "Maximum removals" }
            input id="most" name="most" value=(call.filled("most", "")) inputmode="numeric" placeholder="a tenth of all, at least 5" aria-describedby="most-hint";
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

fn preview(call: &Call, list: &List) -> Markup {
    let href = format!("data:text/csv;base64,{}", STANDARD.encode(&list.passwords));
    html! {
        h1 { (list.name) }
        @for warning in &list.warnings { p.warn { "Warning: " (warning) "." } }
        ul { @for line in &list.description { li { (line) } } }
        (outcome(&list.preview))
        @if !list.ignored.is_empty() { p { "Ignored columns: " (list.ignored.join(", ")) "." } }
        @if !list.passwords.is_empty() {
            p { "New users without a password in the file get a generated one, which cannot be retrieved later: "
                a href=(href) download="passwords.csv" { "Save the new passwords" } }
        }
        div.tools {
            @if !list.preview.changes_nothing() { (call.form("act", PAGE, "import", call.button("main", "Import"))) }
            (call.act(PAGE, "forget", &[], "Choose another file"))
        }
    }
}

fn running(step: &Step) -> Markup {
    match step {
        Step::Runs(done) => {
            html! { p { (count(done.load(Ordering::Relaxed), "user is", "users are")) " done…" } }
        }
        Step::Over(done) => html! {
            @match &**done {
                Ok(taken) => (outcome(taken)),
                Err(error) => p { "The import has failed: " (error) ". Import the same file again to continue." },
            }
            p { a href="users" { "View users" } }
        },
        Step::Nothing | Step::Read(_) => html! { p { a href=(PAGE) { "Continue" } } },
    }
}

pub async fn act(call: &Call) -> Result<Done> {
    let (lists, who) = (&call.console.lists, &call.viewer.who.name);
    match (call.form.get("do"), lists.step(who)) {
        (_, Step::Runs(_)) => Err(Fault::wrong("An import is running.")),
        ("forget", _) => {
            lists.set(who, Step::Nothing);
            Ok(Done::said(PAGE, "The uploaded file was discarded."))
        }
        ("import", Step::Read(list)) => {
            let (console, caller, who) = (Arc::clone(&call.console), call.caller(), who.clone());
            let done = Arc::new(AtomicUsize::new(0));
            lists.set(&who, Step::Runs(Arc::clone(&done)));
            let work = move || {
                let got_on = || {
                    done.fetch_add(1, Ordering::Relaxed);
                };
                let people = list.people.clone();
                let taken = console
                    .service
                    .take_staff(&caller, people, list.rules, got_on);
                let taken = console.lists.runtime.block_on(taken);
                console.lists.set(&who, Step::Over(Arc::new(taken)));
            };
            // Use a detached thread: the import may take minutes, and must not block shutdown.
            let begun = thread::Builder::new().name("user list".into()).spawn(work);
            begun.map_err(|error| Fault::wrong(format!("Cannot start the import: {error}.")))?;
            Ok(Done::said(PAGE, "The import was started."))
        }
        _ => Err(Fault::wrong(
            "No file was uploaded to this node. Upload it again.",
        )),
    }
}

/// Handles the CSV upload form.
pub async fn take(call: &mut Call, request: &HttpRequest, payload: Payload) -> Result<Done> {
    let list = read(call, request, payload).await?;
    let step = Step::Read(Arc::new(list));
    call.console.lists.set(&call.viewer.who.name, step);
    Ok(Done::said(PAGE, "Nothing is changed yet."))
}

async fn read(call: &mut Call, request: &HttpRequest, payload: Payload) -> Result<List> {
    call.check_form(PAGE, "send")?;
    if let Step::Runs(_) = call.console.lists.step(&call.viewer.who.name) {
        return Err(Fault::wrong("An import is running."));
    }
    let (name, file) = receive(call, request, payload, "list").await?;
    let rules = Rules {
        absent: match call.form.get("absent") {
            "lock" => Absent::Lock,
            "delete" => Absent::Delete,
            _ => Absent::Stay,
        },
        most: match call.form.get("most").trim() {
            "" => None,
            number => {
                let bad = |_| Fault::wrong("The maximum removals must be a number.");
                Some(number.parse().map_err(bad)?)
            }
        },
    };
    let label = Some(call.form.get("encoding")).filter(|label| !label.is_empty());
    let encoding = label
        .map(encoding_for_label)
        .transpose()
        .map_err(Fault::wrong)?;
    let most = call.service().config().limits.bulk_body_bytes;
    let staff = tokio::task::spawn_blocking(move || parsed(file, most, encoding)).await;
    let staff = staff.map_err(|error| Fault::wrong(error.to_string()))??;
    let description = staff.description();
    let mut people = staff.people;
    let made = MadeUp::fill(&mut people).map_err(|error| Fault::wrong(error.to_string()))?;
    let caller = Caller {
        key: None,
        ..call.caller()
    };
    let trying = caller.trying(&call.state);
    let preview = call
        .service()
        .take_staff(&trying, people.clone(), rules, || ());
    let preview = preview.await?;
    let passwords = made.file(&preview.created);
    Ok(List {
        name,
        people,
        rules,
        ignored: staff.ignored,
        description,
        warnings: staff.warnings,
        preview,
        passwords,
    })
}

fn parsed(
    mut file: std::fs::File,
    most: usize,
    encoding: Option<&'static Encoding>,
) -> Result<Staff> {
    let mut bytes = Vec::new();
    let most = u64::try_from(most).unwrap_or(u64::MAX);
    let read = file.seek(SeekFrom::Start(0));
    let read = read.and_then(|_| file.take(most + 1).read_to_end(&mut bytes));
    read.map_err(|error| Fault::wrong(format!("The file cannot be read: {error}.")))?;
    if bytes.len() as u64 > most {
        return Err(Fault::wrong(format!(
            "The file is larger than the limit of {most} bytes."
        )));
    }
    let bad = |error| Fault::wrong(format!("Nothing was changed: {error}."));
    Staff::read(&bytes, encoding).map_err(bad)
}

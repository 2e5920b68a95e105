//! Creates and changes users by a list: the upload, a preview, and a button to go on.

use std::io::{Read, Seek, SeekFrom};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

use actix_web::HttpRequest;
use actix_web::web::Payload;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use encoding_rs::Encoding;
use maud::{Markup, html};
use tokio::runtime::Handle;

use crate::actions::staff::{Absent, Person, Rules, Taken};
use crate::actions::{Caller, ServiceError};
use crate::base::jid::Localpart;
use crate::import::staff::{MadeUp, Staff, encoding_for_label};

use super::fault::{Fault, Result};
use super::pages::{Done, Shown};
use super::request::Call;
use super::taken::outcome;
use super::upload::receive;
use super::words::count;

/// The name of the page.
const PAGE: &str = "user-list";
const TITLE: &str = "Import a list of users";
/// How many lists this node keeps, one for each person who has sent one.
const LISTS_MAX: usize = 8;

/// The choices of encoding: a label, and where spreadsheets use it.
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

/// The lists that wait here, or are being taken in.
pub struct Lists {
    /// Where an import asks the cluster.
    runtime: Handle,
    steps: Mutex<Vec<(Localpart, Step)>>,
}

#[derive(Clone)]
enum Step {
    Nothing,
    Read(Arc<List>),
    /// How many people are done.
    Runs(Arc<AtomicUsize>),
    /// What became of it.
    Over(Arc<std::result::Result<Taken, ServiceError>>),
}

/// A list that a browser has sent.
struct List {
    name: String,
    people: Vec<Person>,
    rules: Rules,
    ignored: Vec<String>,
    /// How the file was read, with sample rows.
    description: Vec<String>,
    warnings: Vec<String>,
    preview: Taken,
    /// The passwords that were made up for new users, as a file.
    passwords: String,
}

impl Lists {
    /// Call it on a tokio runtime.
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
            @if matches!(step, Step::Over(_)) { (call.act(PAGE, "forget", &[], "Take another list")) }
        },
    };
    Ok(Shown::new(TITLE, main))
}

fn choose(call: &Call) -> Markup {
    html! {
        h1 { (TITLE) }
        p { "This reads a list in CSV, as spreadsheets and HR departments save it, and says who would come, change and leave. Nothing is changed yet." }
        p { "The first line names the columns, such as " code { "username" } ", " code { "name" } ", " code { "email" } " and " code { "groups" } "." }
        form.form method="post" action=(PAGE) enctype="multipart/form-data" {
            (call.hidden("send"))
            label for="absent" { "Users who are not in the list" }
            select id="absent" name="absent" {
                @for (value, label) in [("stay", "stay"), ("lock", "are locked out"), ("delete", "are deleted")] {
                    option value=(value) selected[call.form.get("absent") == value] { (label) }
                }
            }
            label for="most" { "How many may leave" }
            input id="most" name="most" value=(call.filled("most", "")) inputmode="numeric" placeholder="a tenth of all, at least 5" aria-describedby="most-hint";
            p.hint id="most-hint" { "If more are missing, the list is not complete, and nothing is changed." }
            label for="encoding" { "Encoding" }
            select id="encoding" name="encoding" {
                option value="" { "Detect automatically" }
                @for (label, script) in ENCODINGS {
                    option value=(label) selected[call.form.get("encoding") == *label] { (script) " (" (label) ")" }
                }
            }
            label for="list" { "List" }
            input id="list" name="list" type="file" accept=".csv,.txt,text/csv" required;
            (call.button("main", "Read it"))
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
            p { "New users without a password in the list get one. Nobody can see these passwords later: "
                a href=(href) download="passwords.csv" { "Save the new passwords" } }
        }
        div.tools {
            @if !list.preview.changes_nothing() { (call.form("act", PAGE, "import", call.button("main", "Import"))) }
            (call.act(PAGE, "forget", &[], "Take another list"))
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
                Err(error) => p { "This has stopped: " (error) ". The same list goes on where it was." },
            }
            p { a href="users" { "To the users" } }
        },
        Step::Nothing | Step::Read(_) => html! { p { a href=(PAGE) { "Go on" } } },
    }
}

pub async fn act(call: &Call) -> Result<Done> {
    let (lists, who) = (&call.console.lists, &call.viewer.who.name);
    match (call.form.get("do"), lists.step(who)) {
        (_, Step::Runs(_)) => Err(Fault::wrong("A list is being taken in.")),
        ("forget", _) => {
            lists.set(who, Step::Nothing);
            Ok(Done::said(PAGE, "The list is gone from this node."))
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
            // It may take minutes, and must not keep the node from stopping.
            let begun = thread::Builder::new().name("user list".into()).spawn(work);
            begun.map_err(|error| Fault::wrong(format!("This cannot begin: {error}.")))?;
            Ok(Done::said(PAGE, "The list is being taken in."))
        }
        _ => Err(Fault::wrong(
            "There is no list at this node. Send it again.",
        )),
    }
}

/// Takes the form with the list.
pub async fn take(call: &mut Call, request: &HttpRequest, payload: Payload) -> Result<Done> {
    let list = read(call, request, payload).await?;
    let step = Step::Read(Arc::new(list));
    call.console.lists.set(&call.viewer.who.name, step);
    Ok(Done::said(PAGE, "Nothing is changed yet."))
}

async fn read(call: &mut Call, request: &HttpRequest, payload: Payload) -> Result<List> {
    call.check_form(PAGE, "send")?;
    if let Step::Runs(_) = call.console.lists.step(&call.viewer.who.name) {
        return Err(Fault::wrong("A list is being taken in."));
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
                let bad = |_| Fault::wrong("How many may leave is a number.");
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
        return Err(Fault::wrong(format!("A list has at most {most} bytes.")));
    }
    let bad = |error| Fault::wrong(format!("Nothing was changed: {error}."));
    Staff::read(&bytes, encoding).map_err(bad)
}

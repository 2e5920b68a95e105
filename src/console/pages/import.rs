//! Migration from Openfire in the console: upload a database dump, preview it, and run the import.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use actix_web::http::{Method, StatusCode};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use hearth_migrate::{Dump, DumpError, Options, Report, SecurityFile};
use hearth_service::Caller;
use hearth_service::import::{Import, ImportResult as Tallies};
use maud::{Markup, html};
use tokio::runtime::Handle;

use super::import_report;
use super::{FormOutcome, PageContent};
use crate::Console;
use crate::server::cookies::{Cookie, is_signed, sign};
use crate::server::headers;
use crate::server::multipart::receive;
use crate::server::request::Call;
use crate::server::router::Client;
use crate::ui::errors::{PageError, Result};
use crate::ui::layout;

const STARTED_MESSAGE: &str = "The import was started.";
const READING_MESSAGE: &str = "reading the dump";
/// The purpose string for signing the token of the login that started the import.
const STARTER_PURPOSE: &str = "import";
/// How long that login can still see the outcome after it has ended.
const OUTCOME_GRACE: Duration = Duration::from_secs(600);

/// The state of the import on this node.
pub struct ImportState {
    /// The runtime on which the import thread submits its batches.
    runtime: Handle,
    step: Mutex<Step>,
    /// A signature by the login that started the last import.
    starter: Mutex<String>,
}

#[derive(Clone)]
enum Step {
    Idle,
    /// A dump was uploaded and analyzed.
    Previewed(Arc<Upload>, Arc<Report>),
    /// The current activity, and what has been imported so far.
    Running(String, Arc<Tallies>),
    /// The outcome or error, and when the import ended.
    Finished(Arc<std::result::Result<Tallies, String>>, Instant),
}

/// An uploaded dump. Its temporary file is deleted on drop.
struct Upload {
    name: String,
    file: File,
    options: Options,
}

impl ImportState {
    /// Must be called within a Tokio runtime.
    pub fn new() -> Self {
        Self {
            runtime: Handle::current(),
            step: Mutex::new(Step::Idle),
            starter: Mutex::default(),
        }
    }

    fn step(&self) -> Step {
        self.step
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    fn set(&self, step: Step) {
        *self.step.lock().unwrap_or_else(PoisonError::into_inner) = step;
    }

    fn set_starter(&self, signature: String) {
        *self.starter.lock().unwrap_or_else(PoisonError::into_inner) = signature;
    }

    fn is_starter(&self, token: &str) -> bool {
        let signature = self.starter.lock().unwrap_or_else(PoisonError::into_inner);
        is_signed(token, STARTER_PURPOSE, "", &signature)
    }

    /// Revokes the token's access to the status page on logout.
    pub fn forget_login(&self, token: &str) {
        if self.is_starter(token) {
            self.set_starter(String::new());
        }
    }

    /// The import page for a login that has ended, if that login started the import. An import ends
    /// it by replacing the administrator's password. The page has only the progress or the outcome.
    pub fn status_page(&self, request: &HttpRequest, client: &Client) -> Option<HttpResponse> {
        let token = Cookie::Login.of(request, client.is_secure)?;
        if *request.method() != Method::GET || !self.is_starter(&token) {
            return None;
        }
        let step = self.step();
        let mut response = headers::response(StatusCode::OK);
        match &step {
            Step::Running(..) => {
                response.insert_header(("refresh", "2"));
            }
            Step::Finished(_, at) if at.elapsed() < OUTCOME_GRACE => {}
            _ => return None,
        }
        let body = html! {
            body { main {
                (layout::brand())
                h1 { "Import" }
                p.notice {
                    "Your login has ended. If the import has replaced your password, use the one from the old server. "
                    a href="login?to=import" { "Log in again" }
                }
                (status(&step))
            } }
        };
        let page = layout::document("Import", "", body);
        Some(headers::html(response, page))
    }
}

impl Upload {
    fn dump(&self) -> std::result::Result<Dump, String> {
        // The file is unlinked, so it is reopened through its descriptor.
        let path = PathBuf::from(format!("/proc/self/fd/{}", self.file.as_raw_fd()));
        let dump = Dump::read(&path, self.options.clone(), &|file| Box::new(file));
        let named = |error: DumpError| {
            error
                .to_string()
                .replace(&*path.to_string_lossy(), &self.name)
        };
        dump.map_err(named)
    }

    fn import(&self, console: &Console, caller: &Caller) -> std::result::Result<Tallies, String> {
        let dump = self.dump()?;
        let (total, moving) = (dump.messages, &console.import);
        let mut import = Import {
            id: dump.id,
            replaces: false,
            message_offset: 0,
        };
        let mut so_far = Tallies::default();
        let mut send = |batch: hearth_migrate::Batch| {
            import.message_offset = batch.before;
            moving.set(Step::Running(
                batch.progress(total),
                Arc::new(so_far.clone()),
            ));
            let tallies = console
                .service
                .import(caller, &mut import, batch.lines, || ());
            let tallies = moving.runtime.block_on(tallies);
            let tallies = tallies.map_err(|error| DumpError::Sink(Box::new(error)))?;
            so_far.merge(tallies.clone());
            moving.set(Step::Running(
                READING_MESSAGE.into(),
                Arc::new(so_far.clone()),
            ));
            Ok(tallies)
        };
        let done = dump.deliver(self.name.clone(), &|file| Box::new(file), &mut send);
        done.map_err(|error| error.to_string())
    }
}

/// The migration section of the cluster page.
pub fn section() -> Markup {
    html! {
        h2 { "Import" }
        p { "Accounts with their passwords, rosters, groups, rooms and messages can be " a href="import" { "imported from Openfire" } "." }
    }
}

pub async fn show(call: &Call) -> Result<PageContent> {
    let main = match call.console.import.step() {
        Step::Idle => upload_form(call),
        Step::Finished(..) if call.query.has("again") => upload_form(call),
        Step::Previewed(upload, report) => html! {
            h1 { (upload.name) }
            (import_report::report(&report))
            @if report.is_undecided() { p { "You can still import it, with the limitations above." } }
            (password_warning(call))
            div.tools {
                (call.form("act", "import", "import", call.button("main", "Import")))
                (call.action_button("import", "forget", &[], "Choose another file"))
            }
        },
        step @ (Step::Running(..) | Step::Finished(..)) => html! {
            h1 { "Import" }
            (call.block("moving", running(&step)))
        },
    };
    Ok(PageContent::new("Import", main))
}

fn upload_form(call: &Call) -> Markup {
    html! {
        h1 { "Import from Openfire" }
        p { "This reads a dump of Openfire’s database, made with " code { "pg_dump" } " or " code { "mysqldump" } ", and shows what would be imported. Nothing is changed yet." }
        form.form method="post" action="import" enctype="multipart/form-data" {
            (call.hidden_fields("upload"))
            label for="security" { "conf/security.xml of Openfire" }
            input id="security" name="security" type="file" accept=".xml";
            p.hint { "Newer installations need it to decrypt passwords. Without it, accounts keep their existing SCRAM credentials." }
            label.tick { input type="checkbox" name="access" checked[call.form.has("access")]; "Keep Openfire’s API secret for existing API clients" }
            label.tick { input type="checkbox" name="now" checked[call.form.has("now")]; "Import immediately, unless a decision is needed first" }
            @if call.state.nodes.len() > 1 {
                p.hint { "Only this node, " (own_name(call)) ", receives the file. Behind a load balancer the next request may reach another node, so open the console at one node's address, or import immediately. " a href="audit" { "The audit log" } " records what was imported." }
            }
            label for="dump" { "Dump" }
            input id="dump" name="dump" type="file" required;
            (password_warning(call))
            (call.button("main", "Upload the dump"))
        }
    }
}

/// Warns the `admin` user that the import replaces their password and logs them out.
fn password_warning(call: &Call) -> Markup {
    html! {
        @if call.viewer.operator.name.as_str() == "admin" {
            p { "An import gives the account " code { "admin" } " the password that it has in Openfire. Log in again with that one." }
        }
    }
}

/// This node's display name.
fn own_name(call: &Call) -> String {
    call.console
        .node_name(&call.state, call.service().own_node())
}

fn running(step: &Step) -> Markup {
    html! {
        (status(step))
        @if matches!(step, Step::Finished(..)) {
            p { a href="users" { "View users" } " · " a href="import?again=yes" { "Import again" } }
        }
    }
}

fn status(step: &Step) -> Markup {
    match step {
        Step::Running(text, so_far) => html! {
            p { "The import is running: " (text) "…" }
            @if !so_far.kinds.is_empty() { (import_report::outcome(so_far)) }
        },
        Step::Finished(done, _) => match &**done {
            Ok(done) => html! { p { "The import has finished." } (import_report::outcome(done)) },
            Err(error) => {
                html! { p { "The import has failed: " (error) ". Import the same file again to continue." } }
            }
        },
        Step::Idle | Step::Previewed(..) => html! {},
    }
}

pub async fn act(call: &Call) -> Result<FormOutcome> {
    let moving = &call.console.import;
    match (call.form.get("do"), moving.step()) {
        (_, Step::Running(..)) => Err(PageError::invalid("An import is running.")),
        ("forget", _) => {
            moving.set(Step::Idle);
            Ok(FormOutcome::flash(
                "import",
                "The uploaded file was discarded.",
            ))
        }
        ("import", Step::Previewed(upload, _)) => {
            start_import(call, upload)?;
            Ok(FormOutcome::flash("import", STARTED_MESSAGE))
        }
        _ => Err(PageError::invalid(format!(
            "No dump was uploaded to this node, {}. Open the console on the node that received it, or upload it again.",
            own_name(call)
        ))),
    }
}

/// Starts the import on a detached thread: it may take hours, and must not block shutdown.
fn start_import(call: &Call, upload: Arc<Upload>) -> Result<()> {
    let console = Arc::clone(&call.console);
    let caller = Caller {
        idempotency_key: None,
        ..call.caller()
    };
    console
        .import
        .set(Step::Running(READING_MESSAGE.into(), Arc::default()));
    console
        .import
        .set_starter(sign(&call.viewer.token, STARTER_PURPOSE, ""));
    let work = move || {
        let done = upload.import(&console, &caller);
        console
            .import
            .set(Step::Finished(Arc::new(done), Instant::now()));
    };
    let spawned = thread::Builder::new().name("import".into()).spawn(work);
    spawned.map_err(|error| {
        call.console.import.set(Step::Idle);
        PageError::invalid(format!("Cannot start the import: {error}."))
    })?;
    Ok(())
}

/// Handles the dump upload form.
pub async fn handle_upload(
    call: &mut Call,
    request: &HttpRequest,
    payload: Payload,
) -> Result<FormOutcome> {
    call.check_form("import", "upload")?;
    let console = Arc::clone(&call.console);
    let moving = &console.import;
    if matches!(moving.step(), Step::Running(..)) {
        return Err(PageError::invalid("An import is running."));
    }
    let (name, file) = receive(call, request, payload, "dump").await?;
    let security = call.form.get("security");
    let security = match security.trim() {
        "" => None,
        text => {
            Some(SecurityFile::parse(text).map_err(|error| PageError::invalid(error.to_string()))?)
        }
    };
    let options = Options {
        security,
        api_access: call.form.has("access"),
        ..Options::default()
    };
    let upload = Arc::new(Upload {
        name,
        file,
        options,
    });
    let reading = Arc::clone(&upload);
    let report = tokio::task::spawn_blocking(move || reading.dump().map(|dump| dump.report));
    let report = report
        .await
        .map_err(|error| PageError::invalid(error.to_string()))?;
    let mut report = report.map_err(|error| PageError::invalid(format!("{error}.")))?;
    report.apply_remedies(|key| call.state.properties.value(key).map(str::to_owned));
    if call.form.has("now") && !report.is_undecided() {
        start_import(call, upload)?;
        return Ok(FormOutcome::flash("import", STARTED_MESSAGE));
    }
    moving.set(Step::Previewed(upload, Arc::new(report)));
    Ok(FormOutcome::flash("import", "Nothing is changed yet."))
}

//! Migration from Openfire in the console: upload a database dump, preview it, and run the import.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use actix_web::http::{Method, StatusCode};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use hearth_base::telemetry::trace;
use hearth_migrate::{Options, SecurityFile};
use hearth_service::Caller;
use maud::{Markup, html};
use uuid::Uuid;

use super::import_report;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::context::multipart::receive;
use crate::http::cookies::Cookie;
use crate::http::headers;
use crate::http::origin::Client;
use crate::state::import::{ImportState, Step, Upload};
use crate::ui::layout;

const STARTED_MESSAGE: &str = "The import was started.";
/// How long the login that started the import can still see the outcome after it has ended.
const OUTCOME_GRACE: Duration = Duration::from_secs(600);

/// The import page for a login that has ended, if that login started the import. An import ends
/// it by replacing the administrator's password. The page has only the progress or the outcome.
pub(crate) fn status_page(
    import: &ImportState,
    request: &HttpRequest,
    client: &Client,
) -> Option<HttpResponse> {
    let token = Cookie::Login.of(request, client.is_secure)?;
    if *request.method() != Method::GET || !import.is_starter(&token) {
        return None;
    }
    let step = import.step();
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
            (layout::brand("./"))
            h1 { "Import" }
            p.notice { span {
                "Your session has ended. If the import has replaced your password, use the one from the old server. "
                a href="login?to=import" { "Log in again" } " to see the full report."
            } }
            (status(&step))
        } }
    };
    let page = layout::document("Import", "", body);
    Some(headers::html(response, page))
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let main = match call.console.import.step() {
        Step::Idle => upload_form(call),
        Step::Finished(..) if call.query.has("again") => upload_form(call),
        Step::Previewed(upload, report) => html! {
            h1 { (upload.name) }
            (import_report::preview(&report))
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
    let reports = import_report::list(call).await?;
    Ok(PageContent::new("Import", html! { (main) (reports) }))
}

fn upload_form(call: &Call) -> Markup {
    html! {
        h1 { "Import from Openfire" }
        p { "This reads a dump of Openfire’s database, made with " code { "pg_dump" } " or " code { "mysqldump" } ", and shows what would be imported. No changes have been made yet." }
        form.form method="post" action="import" enctype="multipart/form-data" {
            (call.hidden_fields("upload"))
            label for="security" { "Openfire’s conf/security.xml" }
            input id="security" name="security" type="file" accept=".xml";
            p.hint { "It is needed for encrypted properties and, in newer installations, for passwords. Without it, accounts keep their existing SCRAM credentials." }
            label.tick { input type="checkbox" name="access" checked[call.form.has("access")]; "Keep Openfire’s API secret for existing API clients" }
            label.tick { input type="checkbox" name="now" checked[call.form.has("now")]; "Import immediately, unless a decision is needed first" }
            @if call.state.nodes.len() > 1 {
                p.hint { "Only this node, " (own_name(call)) ", receives the file. Behind a load balancer without sticky sessions, open the console at one node's address, or import immediately. The report is available on every node." }
            }
            label for="dump" { "Database dump" }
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
            p { "The import replaces the password of " code { "admin" } " with the one from Openfire. Use that password to log in afterwards." }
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
        @if let Step::Finished(done, _) = step {
            p { @if done.is_ok() { a href="import-report" { "Open the report" } " · " } a href="users" { "View users" } " · " a href="import?again=yes" { "Import again" } }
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

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let import = &call.console.import;
    match (call.form.get("do"), import.step()) {
        (_, Step::Running(..)) => Err(PageError::invalid("An import is already running.")),
        ("forget", _) => {
            import.set(Step::Idle);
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
    console.import.begin(&call.viewer.token);
    let id = Uuid::new_v4();
    tracing::info!(import = %id, "starting an import");
    let work = move || {
        let done = upload.import(id, &console.service, &console.import, &caller);
        // The error may quote the dump, so only the console shows it.
        tracing::info!(import = %id, succeeded = done.is_ok(), "an import has ended");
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
pub(crate) async fn handle_upload(
    call: &mut Call,
    request: &HttpRequest,
    payload: Payload,
) -> Result<FormOutcome> {
    call.check_form("import", "upload")?;
    let console = Arc::clone(&call.console);
    let import = &console.import;
    if matches!(import.step(), Step::Running(..)) {
        return Err(PageError::invalid("An import is already running."));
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
    let report = trace::spawn_blocking(move || reading.dump().map(|dump| dump.report));
    let report = report
        .await
        .map_err(|error| PageError::invalid(error.to_string()))?;
    let mut report = report.map_err(|error| PageError::invalid(format!("{error}.")))?;
    report.apply_remedies(|key| call.state.properties.value(key).map(str::to_owned));
    if call.form.has("now") && !report.is_undecided() {
        start_import(call, upload)?;
        return Ok(FormOutcome::flash("import", STARTED_MESSAGE));
    }
    import.set(Step::Previewed(upload, Arc::new(report)));
    Ok(FormOutcome::flash(
        "import",
        "No changes have been made yet.",
    ))
}

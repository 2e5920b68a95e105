//! Renders pages and processes form submissions.

use std::sync::Arc;

use actix_web::http::{StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use data_encoding::BASE64URL_NOPAD;
use hearth_service::pagination::Cursor;
use hearth_state::State;

use super::cookies::{Cookie, is_signed, sign};
use super::fields::{Fields, link};
use super::headers::{html, redirect, response};
use super::origin;
use super::request::{Call, FORM, VIA, Viewer};
use super::router::{Client, problem};
use crate::Console;
use crate::pages::{Done, Page, Shown, Undo};
use crate::ui::errors::Fault;
use crate::ui::layout::{self, Message};

/// The purpose string for signing the flash message.
const SAID: &str = "said";
/// The maximum size of a flash message, in bytes, so that it fits in a cookie.
const SAID_MAX: usize = 3000;

impl Call {
    /// `None` if nobody is logged in.
    pub async fn of(
        console: &Arc<Console>,
        request: &HttpRequest,
        client: &Client,
    ) -> Option<Self> {
        let token = Cookie::Login.of(request, client.is_secure)?;
        let theme = Cookie::Theme.of(request, client.is_secure);
        let state = newest(console).await;
        let viewer = console.viewer(&state, token, client.address)?;
        if viewer.is_due && viewer.reads_only.is_none() {
            let _ = console.service.note_login(&viewer.token).await; // the next request tries again
        }
        Some(Self {
            console: Arc::clone(console),
            state,
            viewer: Viewer {
                theme: theme
                    .filter(|theme| matches!(theme.as_str(), "light" | "dark"))
                    .unwrap_or_default(),
                ..viewer
            },
            query: Fields::parse(request.query_string().as_bytes()),
            form: Fields::default(),
            live: std::cell::RefCell::default(),
            is_update: false,
            goes_on: std::cell::Cell::new(false),
            is_uncertain: std::cell::Cell::new(false),
        })
    }
}

/// The result of a linearizable read, or this node's local state if it has no quorum.
async fn newest(console: &Console) -> Arc<State> {
    let state = console.service.read().await;
    state.unwrap_or_else(|_| console.service.local())
}

/// Responds to a GET request for a page.
pub async fn show(call: Call, page: &Page, request: &HttpRequest, client: &Client) -> HttpResponse {
    let said = Cookie::Said.of(request, client.is_secure);
    let message = said.as_deref().and_then(|said| read(&call, said));
    let message = message.map(|(text, undo)| Message::Done { text, undo });
    let path = link(page.name, &[]);
    let query = request.query_string();
    let path = if query.is_empty() {
        path
    } else {
        format!("{path}?{query}")
    };
    let (call, shown) = moment(call, page).await;
    let (status, shown) = match shown {
        Ok(shown) => (StatusCode::OK, shown),
        Err(fault) => (fault.status, sorry(&fault)),
    };
    if let Some(page) = &shown.instead {
        return redirect(page).finish();
    }
    let mut response = response(status);
    if said.is_some() {
        let gone = Cookie::Said.set("", client.is_secure, None);
        response.append_header((header::SET_COOKIE, gone));
    }
    html(
        response,
        layout::page(&call, page.tab, &path, shown, message),
    )
}

/// Renders a page. All pages of a paginated list are read from the same pinned snapshot.
async fn moment(mut call: Call, page: &Page) -> (Call, Result<Shown, Fault>) {
    let cursor = Cursor::read(call.query.get("after"));
    let kept = cursor.and_then(|cursor| call.service().snapshot_of(&cursor));
    let is_pinned = kept.is_some();
    if let Some(moment) = kept {
        call.state = moment;
    }
    let shown = page.show(&call).await;
    if call.goes_on.get()
        && !is_pinned
        && call.viewer.reads_only.is_none()
        && let Some(moment) = call.service().pin_snapshot(&call.state).await
    {
        call.state = moment;
        let shown = page.show(&call).await;
        return (call, shown);
    }
    (call, shown)
}

fn sorry(fault: &Fault) -> Shown {
    let title = match fault.status {
        StatusCode::FORBIDDEN => "Not allowed",
        _ => "Not found",
    };
    Shown::new(title, maud::html! { h1 { (fault.text) } })
}

/// Reads a form and checks its origin and CSRF token. A failed check is rejected and audited.
pub async fn received(
    call: Call,
    request: &HttpRequest,
    payload: Payload,
) -> Result<Call, HttpResponse> {
    let limits = &call.service().config().limits;
    let (most, patience) = (limits.body_bytes, limits.request_timeout());
    let form = Fields::read(payload, most, patience).await;
    let form = form.ok_or_else(|| problem(StatusCode::BAD_REQUEST, "This form cannot be read."))?;
    let is_own = origin::is_own_form(call.service(), request);
    if is_own && is_signed(&call.viewer.token, FORM, "", form.get("token")) {
        return Ok(Call { form, ..call });
    }
    let name = call.viewer.who.name.to_string();
    tracing::warn!(name, address = %call.viewer.address, "rejected a form that failed the CSRF check");
    // Audited as a failed login. If the cluster is unavailable, only the warning above remains.
    let _ = call
        .service()
        .note_failed_login(&name, call.viewer.address, VIA, 0)
        .await;
    let text = "Nothing was changed: this form comes from another site or from an earlier login. Go back, reload the page and try again.";
    Err(problem(StatusCode::FORBIDDEN, text))
}

/// Handles a form with a file upload.
pub async fn take(
    mut call: Call,
    page: &Page,
    request: &HttpRequest,
    payload: Payload,
    client: &Client,
) -> HttpResponse {
    let done = match page.take {
        Some(take) => take(&mut call, request, payload).await,
        None => Err(Fault::unknown_form()),
    };
    answer(call, page, done, client).await
}

/// Executes a form's action.
pub async fn act(call: Call, page: &Page, client: &Client) -> HttpResponse {
    let done = match (page.act, call.check_form(page.name, call.form.get("do"))) {
        (_, Err(fault)) => Err(fault),
        (None, Ok(())) => Err(Fault::unknown_form()),
        (Some(act), Ok(())) => act(&call).await,
    };
    answer(call, page, done, client).await
}

/// Redirects after a form submission. On failure, renders the page again with the submitted values.
async fn answer(
    call: Call,
    page: &Page,
    done: Result<Done, Fault>,
    client: &Client,
) -> HttpResponse {
    let fault = match done {
        Ok(Done::Said { to, text, undo }) => {
            let said = Cookie::Said.set(&write(&call, text, undo), client.is_secure, Some(60));
            let to = if to.is_empty() { "./" } else { &to };
            return redirect(to)
                .append_header((header::SET_COOKIE, said))
                .finish();
        }
        Ok(Done::Asks(shown)) => {
            let page = layout::page(&call, page.tab, "", shown, None);
            return html(response(StatusCode::OK), page);
        }
        Err(fault) => fault,
    };
    call.is_uncertain.set(fault.is_uncertain);
    // The form's fields identify the page's subject. Read the state again, since it may have
    // changed.
    let call = Call {
        state: newest(&call.console).await,
        query: call.form.clone(),
        ..call
    };
    let shown = page.show(&call).await;
    let shown = shown.unwrap_or_else(|fault| sorry(&fault));
    let message = Some(Message::Failed(fault.text));
    html(
        response(fault.status),
        layout::page(&call, page.tab, "", shown, message),
    )
}

fn write(call: &Call, text: String, undo: Option<Undo>) -> String {
    let json = |undo| serde_json::to_vec(&(&text, undo)).unwrap_or_default();
    let mut bytes = json(undo);
    if bytes.len() > SAID_MAX {
        bytes = json(None);
    }
    bytes.truncate(SAID_MAX);
    let text = BASE64URL_NOPAD.encode(&bytes);
    let signature = sign(&call.viewer.token, SAID, &text);
    format!("{text}.{signature}")
}

fn read(call: &Call, said: &str) -> Option<(String, Option<Undo>)> {
    let (text, signature) = said.split_once('.')?;
    let is_own = is_signed(&call.viewer.token, SAID, text, signature);
    let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
    is_own
        .then(|| serde_json::from_slice(&bytes).ok())
        .flatten()
}

//! Renders pages and processes form submissions.

use std::sync::Arc;

use actix_web::http::{StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use data_encoding::BASE64URL_NOPAD;
use hearth_base::telemetry::trace::{self, Phase};
use hearth_service::pagination::Cursor;
use hearth_state::State;
use serde::{Deserialize, Serialize};

use crate::context::call::{CSRF_PURPOSE, Call, VIA};
use crate::context::content::{Flash, FormOutcome, PageContent, Undo};
use crate::context::errors::PageError;
use crate::context::multipart;
use crate::context::site::Page;
use crate::http::cookies::{Cookie, is_signed, sign};
use crate::http::draft;
use crate::http::fields::{Fields, link};
use crate::http::headers::{html, redirect, response};
use crate::http::origin::{self, Client};
use crate::pages::cluster::import;
use crate::pages::login::{self, NewLogin};
use crate::pages::table::SITE;
use crate::state::Console;
use crate::state::logins::Viewer;
use crate::ui::confirm::confirm_lockout;
use crate::ui::layout::{self, Message, error_page};
use crate::ui::typed_names;

/// The purpose string for signing the flash message.
const FLASH_PURPOSE: &str = "said";
/// The maximum size of a flash message, in bytes, so that it fits in a cookie.
const MAX_FLASH_SIZE: usize = 3000;

impl Call {
    /// `None` if nobody is logged in.
    pub(crate) async fn of(
        console: &Arc<Console>,
        request: &HttpRequest,
        client: &Client,
    ) -> Option<Self> {
        let token = Cookie::Login.of(request, client.is_secure)?;
        Self::with_token(console, token, request, client).await
    }

    async fn with_token(
        console: &Arc<Console>,
        token: String,
        request: &HttpRequest,
        client: &Client,
    ) -> Option<Self> {
        let theme = Cookie::Theme.of(request, client.is_secure);
        let state = latest_state(console).await;
        let _authentication = trace::phase(Phase::Authentication);
        let viewer = console.viewer(&state, token, client.address)?;
        if viewer.needs_touch && viewer.read_only_reason.is_none() {
            let _ = console.service.auth.touch_login(&viewer.token).await; // the next request tries again
        }
        Some(Self {
            console: Arc::clone(console),
            site: &SITE,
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
            has_next_page: std::cell::Cell::new(false),
            is_uncertain: std::cell::Cell::new(false),
        })
    }

    fn has_login_ended(&self) -> bool {
        let Viewer { token, address, .. } = &self.viewer;
        self.console
            .viewer(&self.service().local(), token.clone(), *address)
            .is_none()
    }

    /// Whether the viewer still has the same permissions. Call it after reading: this node's state is at
    /// least as new as any that a page has read.
    pub(crate) fn may_read_now(&self) -> bool {
        let (
            state,
            Viewer {
                token,
                address,
                operator,
                ..
            },
        ) = (self.service().local(), &self.viewer);
        let now = self.console.viewer(&state, token.clone(), *address);
        now.is_some_and(|now| now.operator == *operator)
            && self.service().auth.allows_address(&state, *address)
    }
}

fn permissions_changed() -> HttpResponse {
    error_page(
        StatusCode::FORBIDDEN,
        "Your permissions have just changed. Reload the page.",
    )
}

/// The response to a request without a login, or whose login has ended while it was served.
pub(crate) fn without_login(
    console: &Console,
    request: &HttpRequest,
    client: &Client,
) -> HttpResponse {
    let is_import = request.path().ends_with("/import");
    let status = is_import.then(|| import::status_page(&console.import, request, client));
    status
        .flatten()
        .unwrap_or_else(|| login::redirect_to_login(&console.service, request, client))
}

/// The response to a form that arrives without a login. Only one from the console's own pages is kept.
pub(crate) async fn keep_form(
    console: &Console,
    page: &Page,
    request: &HttpRequest,
    payload: Payload,
    client: &Client,
) -> HttpResponse {
    let service = &console.service;
    if !origin::is_same_origin(service, request) || multipart::has_file(request) {
        return without_login(console, request, client);
    }

    let timeout = service.config().limits.request_timeout();
    match Fields::read(payload, draft::MAX_FORM_BYTES, timeout).await {
        Some(form) if form.has("token") => {
            login::keep_form(service, request, client, page.name, &form)
        }
        _ => without_login(console, request, client),
    }
}

/// Sets the cookie of a new login, and leads to the page that was asked for, with what had been typed there.
pub(crate) async fn after_login(
    console: &Arc<Console>,
    login: NewLogin,
    request: &HttpRequest,
    client: &Client,
) -> HttpResponse {
    let cookie = Cookie::Login.set(&login.token, client.is_secure, None);
    let page = SITE.page(login.to.split('?').next().unwrap_or_default());

    let mut response = if let Some((page, form)) = page.zip(login.draft)
        && let Some(call) = Call::with_token(console, login.token, request, client).await
    {
        let flash = Flash {
            text: "Your session had ended, so the form was not saved. Check it, type any password again, and submit it.".into(),
            undo: None,
            is_warning: true,
        };
        show_form_again(
            Call { form, ..call },
            page,
            StatusCode::OK,
            Message::Done(flash),
        )
        .await
    } else {
        redirect(&login.to).finish()
    };

    if let Ok(cookie) = header::HeaderValue::from_str(&cookie) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
    response
}

/// The result of a linearizable read, or this node's local state if it has no quorum.
async fn latest_state(console: &Console) -> Arc<State> {
    let state = console.service.read().await;
    state.unwrap_or_else(|_| console.service.local())
}

/// Responds to a GET request for a page.
pub(crate) async fn show(
    call: Call,
    page: &Page,
    request: &HttpRequest,
    client: &Client,
) -> HttpResponse {
    let flash = Cookie::Flash.of(request, client.is_secure);
    let message = flash
        .as_deref()
        .and_then(|flash| decode_flash(&call, flash));
    let message = message.map(Message::Done);
    let path = link(page.name, &[]);
    let query = request.query_string();
    let path = if query.is_empty() {
        path
    } else {
        format!("{path}?{query}")
    };

    let (call, shown) = render_pinned(call, page).await;
    if !call.may_read_now() {
        return match call.has_login_ended() {
            true => without_login(&call.console, request, client),
            false => permissions_changed(),
        };
    }

    let (status, shown) = match shown {
        Ok(shown) => (StatusCode::OK, shown),
        Err(fault) => (fault.status, error_content(&fault)),
    };
    if let Some(page) = &shown.redirect_to {
        return redirect(page).finish();
    }
    let mut response = response(status);
    if flash.is_some() {
        let gone = Cookie::Flash.set("", client.is_secure, None);
        response.append_header((header::SET_COOKIE, gone));
    }
    html(
        response,
        layout::page(&call, page.name, &path, shown, message).await,
    )
}

/// Renders a page. All pages of a paginated list are read from the same pinned snapshot.
async fn render_pinned(mut call: Call, page: &Page) -> (Call, Result<PageContent, PageError>) {
    let cursor = Cursor::read(call.query.get("after"));
    let pinned = cursor.and_then(|cursor| call.service().pagination.snapshot_of(&cursor));
    let is_pinned = pinned.is_some();
    if let Some(snapshot) = pinned {
        call.state = snapshot;
    }
    let shown = page.show(&call).await;
    if call.has_next_page.get()
        && !is_pinned
        && call.viewer.read_only_reason.is_none()
        && let Some(snapshot) = call.service().pagination.pin_snapshot(&call.state).await
    {
        call.state = snapshot;
        let shown = page.show(&call).await;
        return (call, shown);
    }
    (call, shown)
}

fn error_content(fault: &PageError) -> PageContent {
    let title = match fault.status {
        StatusCode::FORBIDDEN => "Not allowed",
        _ => "Not found",
    };
    PageContent::new(title, maud::html! { h1 { (fault.text) } })
}

/// Reads a form and checks its origin and CSRF token. `page` is `None` for a path that has only a form.
pub(crate) async fn read_form(
    call: Call,
    page: Option<&Page>,
    request: &HttpRequest,
    payload: Payload,
    client: &Client,
) -> Result<Call, HttpResponse> {
    let limits = &call.service().config().limits;
    let form = Fields::read(payload, limits.body_bytes, limits.request_timeout()).await;
    let form =
        form.ok_or_else(|| error_page(StatusCode::BAD_REQUEST, "This form cannot be read."))?;
    let is_own = origin::is_same_origin(call.service(), request);

    // The client decides how long the form takes to arrive.
    if !call.may_read_now() {
        return Err(match page.filter(|_| is_own && call.has_login_ended()) {
            Some(page) => login::keep_form(call.service(), request, client, page.name, &form),
            None => permissions_changed(),
        });
    }

    if !is_own {
        return Err(refuse_foreign_form(&call).await);
    }
    if is_signed(&call.viewer.token, CSRF_PURPOSE, "", form.get("token")) {
        return Ok(Call { form, ..call });
    }

    // A tab that was opened before the current login.
    let text = "Nothing was changed: this form comes from an earlier session.";
    Err(match page {
        Some(page) => {
            let message = Message::Failed(format!(
                "{text} Check it, type any password again, and submit it."
            ));
            show_form_again(Call { form, ..call }, page, StatusCode::FORBIDDEN, message).await
        }
        None => error_page(
            StatusCode::FORBIDDEN,
            &format!("{text} Go back, reload the page and try again."),
        ),
    })
}

async fn refuse_foreign_form(call: &Call) -> HttpResponse {
    let name = call.viewer.operator.name.to_string();
    tracing::warn!(name, address = %call.viewer.address, "rejected a form that failed the CSRF check");
    // Audited as a failed login. If the cluster is unavailable, only the warning above remains.
    let _ = call
        .service()
        .login_gate
        .audit_failed_login(&call.viewer.operator.name, call.viewer.address, VIA)
        .await;
    let text = "Nothing was changed: this form comes from another site. Go back, reload the page and try again.";
    error_page(StatusCode::FORBIDDEN, text)
}

/// Handles a form with a file upload.
pub(crate) async fn handle_upload(
    mut call: Call,
    page: &Page,
    request: &HttpRequest,
    payload: Payload,
    client: &Client,
) -> HttpResponse {
    let done = match page.upload {
        Some(handle_upload) => handle_upload(&mut call, request, payload).await,
        None => Err(PageError::unknown_form()),
    };
    respond(call, page, done, client).await
}

/// Executes a form's action.
pub(crate) async fn act(call: Call, page: &Page, client: &Client) -> HttpResponse {
    let done = match (page.act, call.check_form(page.name, call.form.get("do"))) {
        (_, Err(fault)) => Err(fault),
        (None, Ok(())) => Err(PageError::unknown_form()),
        (Some(act), Ok(())) => act(&call).await,
    };
    let done = done.or_else(|fault| match (fault.lockout, &fault.unknown_name) {
        (Some(lockout), _) => Ok(confirm_lockout(&call, page.name, lockout)),
        (_, Some(unknown)) => Ok(typed_names::ask(&call, page.name, unknown)),
        _ => Err(fault),
    });
    respond(call, page, done, client).await
}

/// Redirects after a form submission. On failure, renders the page again with the submitted values.
async fn respond(
    call: Call,
    page: &Page,
    done: Result<FormOutcome, PageError>,
    client: &Client,
) -> HttpResponse {
    let fault = match done {
        Ok(FormOutcome::Redirect { to, flash }) => {
            let flash = Cookie::Flash.set(&encode_flash(&call, flash), client.is_secure, Some(60));
            let to = if to.is_empty() { "./" } else { &to };
            return redirect(to)
                .append_header((header::SET_COOKIE, flash))
                .finish();
        }
        Ok(FormOutcome::Render(shown)) => {
            let page = layout::page(&call, page.name, "", shown, None).await;
            return html(response(StatusCode::OK), page);
        }
        Err(fault) => fault,
    };

    call.is_uncertain.set(fault.is_uncertain);
    show_form_again(call, page, fault.status, Message::Failed(fault.text)).await
}

/// Renders the page of the submitted form, with the values that it has.
async fn show_form_again(
    call: Call,
    page: &Page,
    status: StatusCode,
    message: Message,
) -> HttpResponse {
    // The form's fields identify the page's subject. Read the state again, since it may have
    // changed.
    let call = Call {
        state: latest_state(&call.console).await,
        query: call.form.clone(),
        ..call
    };
    let shown = page.show(&call).await;
    if !call.may_read_now() {
        return permissions_changed();
    }
    let shown = shown.unwrap_or_else(|fault| error_content(&fault));
    html(
        response(status),
        layout::page(&call, page.name, "", shown, Some(message)).await,
    )
}

/// A [`Flash`] in its cookie. Release 0.7 omits the last field if it is false.
#[derive(Serialize, Deserialize)]
struct StoredFlash(String, Option<Undo>, #[serde(default)] bool);

fn encode_flash(call: &Call, flash: Flash) -> String {
    let mut stored = StoredFlash(flash.text, flash.undo, flash.is_warning);
    let mut bytes = serde_json::to_vec(&stored).unwrap_or_default();

    // A character takes at most six bytes in JSON.
    if bytes.len() > MAX_FLASH_SIZE {
        let text = String::from_iter(stored.0.chars().take(MAX_FLASH_SIZE / 7));
        stored = StoredFlash(
            if text == stored.0 { text } else { text + "…" },
            None,
            stored.2,
        );
        bytes = serde_json::to_vec(&stored).unwrap_or_default();
    }

    let text = BASE64URL_NOPAD.encode(&bytes);
    let signature = sign(&call.viewer.token, FLASH_PURPOSE, &text);
    format!("{text}.{signature}")
}

fn decode_flash(call: &Call, flash: &str) -> Option<Flash> {
    let (text, signature) = flash.split_once('.')?;
    if !is_signed(&call.viewer.token, FLASH_PURPOSE, text, signature) {
        return None;
    }

    let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
    let StoredFlash(text, undo, is_warning) = serde_json::from_slice(&bytes).ok()?;
    Some(Flash {
        text,
        undo,
        is_warning,
    })
}

//! Console login and logout.
//!
//! The console is needed most during an outage, so a node without a quorum verifies the password
//! against its local state and grants a read-only login.

use std::sync::Arc;

use actix_web::http::{StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use hearth_service::login_gate::{Attempt, Claim, LoginRequest, Throttled};
use hearth_service::oidc::{SELF_SERVICE_PAGE, Settings};
use hearth_service::properties::OIDC_REQUIRED_FOR_ADMINS;
use hearth_service::{Caller, Service, ServiceError};
use hearth_state::Refusal;
use maud::{Markup, html};

use super::table::SITE;
use crate::context::call::{Call, VIA};
use crate::context::errors::PageError;
use crate::http::cookies::Cookie;
use crate::http::draft;
use crate::http::fields::{Fields, link};
use crate::http::headers::{html, redirect, response};
use crate::http::origin::{self, Client};
use crate::state::Console;
use crate::ui::layout::{self, error_page};
use crate::ui::names;

/// The maximum size of the login form, in bytes. It can hold a [`draft`].
const MAX_FORM_SIZE: usize = 2 * draft::MAX_FORM_BYTES;
const DRAFT_FIELD: &str = "draft";

/// Redirects to the login page, which returns to the requested page afterwards.
pub(crate) fn redirect_to_login(
    service: &Service,
    request: &HttpRequest,
    client: &Client,
) -> HttpResponse {
    let is_link = request.method() == actix_web::http::Method::GET;
    if is_link && origin::is_cross_site(service, request) {
        return reload_page();
    }
    if request.path().ends_with("/live") {
        return response(StatusCode::NO_CONTENT).finish(); // 204 stops `EventSource` from reconnecting
    }

    let query = request.query_string();
    let name = request.path().trim_start_matches("/console/");
    let to = if query.is_empty() {
        name.to_owned()
    } else {
        format!("{name}?{query}")
    };

    // The app password page has a login of its own.
    let had_login = Cookie::Login.of(request, client.is_secure).is_some();
    let has_ended = had_login && name != SELF_SERVICE_PAGE;
    let reason = if has_ended { "ended" } else { "" };
    redirect(&link("login", &[("to", &to), ("why", reason)])).finish()
}

/// The login page in response to a form of the page `page`, which is shown again after the login.
pub(crate) fn keep_form(
    service: &Service,
    request: &HttpRequest,
    client: &Client,
    page: &str,
    form: &Fields,
) -> HttpResponse {
    let to = link(page, &form.subject());
    let draft = Some(draft::encode(&service.local(), form))
        .filter(|draft| draft.len() < MAX_FORM_SIZE / 4 * 3);

    let message = html! {
        p.notice { "Your session has ended, so nothing was saved. Log in to return to the form." }
    };
    let login = LoginPage {
        draft: draft.as_deref().unwrap_or_default(),
        ..LoginPage::new(service, request, client, &to)
    };
    login.render(StatusCode::UNAUTHORIZED, "", message)
}

/// Reloads the page. A cross-site link does not send the `SameSite=Strict` cookie, but the reload
/// does.
pub(super) fn reload_page() -> HttpResponse {
    html(response(StatusCode::OK), layout::forward(""))
}

pub(crate) fn show(service: &Service, request: &HttpRequest, client: &Client) -> HttpResponse {
    let query = Fields::parse(request.query_string().as_bytes());
    let message = match query.get("why") {
        "ended" if query.get("to").starts_with("import") => Some(
            "Your session has ended. If an import has replaced your password, use the one from the old server.",
        ),
        "ended" => Some("Your session has ended."),
        "out" => Some("You have been logged out on all nodes."),
        _ => None,
    };
    let message = html! { @if let Some(text) = message { p.notice { (text) } } };
    LoginPage::new(service, request, client, query.get("to")).render(StatusCode::OK, "", message)
}

/// The visitor's theme: `light`, `dark`, or empty for the system's choice.
pub(super) fn theme(request: &HttpRequest, client: &Client) -> String {
    let theme = Cookie::Theme.of(request, client.is_secure);
    theme
        .filter(|theme| matches!(theme.as_str(), "light" | "dark"))
        .unwrap_or_default()
}

/// The login page. It needs neither a quorum nor the identity provider.
pub(super) struct LoginPage<'p> {
    theme: String,
    /// The page to show after the login.
    to: &'p str,
    /// The form to show on that page; empty if there is none.
    draft: &'p str,
    /// Where single sign-on starts, if it is configured.
    sso_url: Option<String>,
}

impl<'p> LoginPage<'p> {
    pub(super) fn new(
        service: &Service,
        request: &HttpRequest,
        client: &Client,
        to: &'p str,
    ) -> Self {
        let settings = Settings::of(&service.local());
        Self {
            theme: theme(request, client),
            to,
            draft: "",
            sso_url: settings.map(|settings| link(&settings.login_url(), &[("to", to)])),
        }
    }

    pub(super) fn failed(&self, fault: &PageError, name: &str) -> HttpResponse {
        self.render(
            fault.status,
            name,
            html! { p.notice.failed { (fault.text) } },
        )
    }

    fn render(&self, status: StatusCode, name: &str, message: Markup) -> HttpResponse {
        let has_sso = self.sso_url.is_some();
        let body = html! {
            body.alone {
                main {
                    (layout::brand("./"))
                    h1 { "Log in" }
                    div role="status" { (message) }
                    @if let Some(url) = &self.sso_url {
                        p { a.button id="sso" href=(url) { "Log in with single sign-on" } }
                    }
                    // A password does not open the app password page.
                    @if !has_sso || self.to != SELF_SERVICE_PAGE {
                        form method="post" action="login" {
                            input type="hidden" name="to" value=(self.to);
                            @if !self.draft.is_empty() { input type="hidden" name=(DRAFT_FIELD) value=(self.draft); }
                            label for="name" { "Username" }
                            input id="name" name="name" value=(name) required autocomplete="username" autocapitalize="none" spellcheck="false" autofocus[name.is_empty() && !has_sso];
                            label for="password" { "Password" }
                            input id="password" name="password" type="password" required autocomplete="current-password" autofocus[!name.is_empty()];
                            button.main { "Log in" }
                        }
                        p.quiet { @if has_sso { "Only administrators can log in with a password." } @else { "For administrators of this server." } }
                    }
                }
            }
        };
        html(
            response(status),
            layout::document("Log in", &self.theme, body),
        )
    }
}

/// A login that has begun.
pub(crate) struct NewLogin {
    /// It is always a new one, to prevent session fixation.
    pub token: String,
    /// The page to show.
    pub to: String,
    pub draft: Option<Fields>,
}

/// Handles the login form. The error is the response to a failure.
pub(crate) async fn submit(
    console: &Arc<Console>,
    request: &HttpRequest,
    payload: Payload,
    client: &Client,
) -> Result<NewLogin, HttpResponse> {
    if !origin::is_same_origin(&console.service, request) {
        return Err(error_page(StatusCode::FORBIDDEN, origin::refusal(request)));
    }

    let timeout = console.service.config().limits.request_timeout();
    let Some(form) = Fields::read(payload, MAX_FORM_SIZE, timeout).await else {
        return Err(error_page(
            StatusCode::BAD_REQUEST,
            "This form cannot be read.",
        ));
    };

    let token = console.log_in(&form, client).await.map_err(|fault| {
        let again = LoginPage {
            draft: form.get(DRAFT_FIELD),
            ..LoginPage::new(&console.service, request, client, form.get("to"))
        };
        again.failed(&fault, form.get("name"))
    })?;

    Ok(NewLogin {
        token,
        to: safe_redirect_path(form.get("to")).to_owned(),
        draft: draft::decode(form.get(DRAFT_FIELD)),
    })
}

/// Restricts the redirect after login to console pages, to prevent an open redirect.
pub(super) fn safe_redirect_path(to: &str) -> &str {
    let name = to.split('?').next().unwrap_or_default();
    match SITE.page(name) {
        Some(_) if !to.is_empty() && !to.contains(['\r', '\n']) => to,
        _ => "./",
    }
}

impl Console {
    /// Checks the name and password, and returns the token of the new login.
    async fn log_in(&self, form: &Fields, client: &Client) -> Result<String, PageError> {
        let state = match self.service.read().await {
            Ok(state) => state,
            Err(_) => self.service.local(),
        };

        let name = names::username(&state, form.get("name"));
        let request = LoginRequest::new(Claim::user(&name), client.address, VIA);
        let entered = self.service.login_gate.enter(&state, request).await;
        let mut attempt = entered.map_err(throttled_error)?;

        let auth = &self.service.auth;
        let verified = auth.verify_operator(&state, &mut attempt, form.get("password"));
        let Some(operator) = verified.await? else {
            return Err(self.refuse_login(attempt).await);
        };

        // The caller carries the credentials that were checked. A change of the password ends all logins, and
        // this way also refuses one that is still on its way to the log.
        let caller = auth.authenticated(Caller::operator(&operator, client.address, VIA), &state);
        match auth.begin_login(&caller, operator.name.clone()).await {
            // Without a quorum the login cannot be replicated, so it is read-only and local.
            Err(ServiceError::Unavailable(_)) => Ok(self.begin_local_login(operator.name)?),
            Err(ServiceError::Refused(Refusal::CredentialsRevoked)) => {
                Err(self.refuse_login(attempt).await)
            }
            begun => Ok(begun?),
        }
    }

    /// Counts a failed login, and returns the error to show.
    async fn refuse_login(&self, attempt: Attempt<'_>) -> PageError {
        if let Some(throttled) = attempt.fail().await {
            return throttled_error(throttled);
        }

        let text = match OIDC_REQUIRED_FOR_ADMINS.get(&self.service.local()) {
            true => "Invalid username or password, or this user must use single sign-on.",
            false => "Invalid username or password, or this user is not an administrator.",
        };
        PageError::new(StatusCode::UNAUTHORIZED, text)
    }
}

fn throttled_error(Throttled { retry_after }: Throttled) -> PageError {
    let text = format!("Too many failed logins. Try again in {retry_after} s.");
    PageError::new(StatusCode::TOO_MANY_REQUESTS, text)
}

/// Logs out on all nodes.
pub(crate) async fn log_out(call: &Call, client: &Client) -> HttpResponse {
    call.console.end_local_login(&call.viewer.token);
    call.console.import.forget_login(&call.viewer.token);

    let ended = call
        .service()
        .auth
        .end_login(&call.caller(), &call.viewer.token)
        .await;
    if let Err(error) = ended
        && call.viewer.read_only_reason.is_none()
    {
        return error_page(
            StatusCode::SERVICE_UNAVAILABLE,
            &PageError::from(error).text,
        );
    }

    let mut response = redirect("login?why=out");
    for cookie in [Cookie::Login, Cookie::SelfService] {
        response.append_header((header::SET_COOKIE, cookie.set("", client.is_secure, None)));
    }
    response.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_redirects_only_to_console_pages() {
        for (to, path) in [
            ("cluster", "cluster"),
            ("cluster?x=1", "cluster?x=1"),
            ("", "./"),
            ("//evil.example", "./"),
            ("https://evil.example/", "./"),
            ("cluster/../../x", "./"),
            ("\\\\evil.example", "./"),
        ] {
            assert_eq!(safe_redirect_path(to), path, "{to}");
        }
    }
}

//! The self-service page, on which users who have logged in by single sign-on manage their own app
//! passwords.
//!
//! It has its own login and cookie, and is not in the page table. Such a login is never a
//! [`Call`](crate::context::call::Call), so it opens no other page.

use std::sync::Arc;

use actix_web::http::{Method, StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use hearth_base::clock::Timestamp;
use hearth_service::login_tokens::{IssuedToken, TokenRequest};
use hearth_service::oidc::{SELF_SERVICE_PAGE, SelfService, Settings};
use hearth_service::{Caller, Service};
use hearth_state::State;
use hearth_state::login_tokens::LoginToken;
use maud::{Markup, html};

use super::login;
use crate::context::call::{CSRF_PURPOSE, idempotency_key};
use crate::context::errors::{PageError, Result};
use crate::http::cookies::{Cookie, is_signed};
use crate::http::fields::Fields;
use crate::http::headers::{html, redirect, response};
use crate::http::origin::{self, Client};
use crate::ui::format::{day, time};
use crate::ui::forms::{hidden_fields, new_form_id};
use crate::ui::layout::{self, error_page};
use crate::ui::names::shown;

const TITLE: &str = "App passwords";
/// The maximum size of a form, in bytes.
const MAX_FORM_SIZE: usize = 4 * 1024;

/// A request of a user who is logged in to this page.
struct Visit<'v> {
    service: &'v Service,
    client: &'v Client,
    state: Arc<State>,
    login: SelfService,
    theme: String,
}

pub(crate) async fn handle(
    service: &Service,
    request: &HttpRequest,
    payload: Payload,
    client: &Client,
) -> HttpResponse {
    let state = match service.read().await {
        Ok(state) => state,
        Err(_) => {
            let text = "The server is temporarily unavailable. Try again in a moment.";
            return error_page(StatusCode::SERVICE_UNAVAILABLE, text);
        }
    };
    if Settings::of(&state).is_none() {
        return error_page(StatusCode::NOT_FOUND, "Single sign-on is not configured.");
    }
    let cookie = Cookie::SelfService.of(request, client.is_secure);
    let login = cookie.and_then(|cookie| SelfService::from_cookie(&state, &cookie));
    // The account may have got a role since the login.
    let login = login.filter(|login| !service.oidc.needs_confirmation(&state, &login.username));
    let Some(login) = login else {
        return login::redirect_to_login(service, request, client);
    };
    let visit = Visit {
        service,
        client,
        state,
        login,
        theme: login::theme(request, client),
    };
    if *request.method() != Method::POST {
        return visit.page(StatusCode::OK, visit.list(None));
    }
    let timeout = service.config().limits.request_timeout();
    let Some(form) = Fields::read(payload, MAX_FORM_SIZE, timeout).await else {
        return error_page(StatusCode::BAD_REQUEST, "This form cannot be read.");
    };
    if !origin::is_same_origin(service, request)
        || !is_signed(&visit.login.token, CSRF_PURPOSE, "", form.get("token"))
    {
        let text =
            "Nothing was changed: this form comes from another site or from an earlier session.";
        return error_page(StatusCode::FORBIDDEN, text);
    }
    let done = visit.act(&form).await;
    done.unwrap_or_else(|fault| visit.page(fault.status, visit.list(Some(&fault))))
}

impl Visit<'_> {
    /// Login tokens without a name belong to applications, not to the user.
    fn app_passwords(&self) -> Vec<&LoginToken> {
        let tokens = self
            .state
            .login_tokens
            .of(&self.login.username, Timestamp::now());
        tokens.filter(|token| token.name.is_some()).collect()
    }

    async fn act(&self, form: &Fields) -> Result<HttpResponse> {
        let (tokens, user) = (&self.service.login_tokens, self.login.username.clone());
        let caller = Caller {
            idempotency_key: idempotency_key(&user, form),
            ..self.login.caller(self.client.address)
        };
        match form.get("do") {
            "issue" => {
                let name = form.get("name").trim();
                let request = TokenRequest {
                    name: Some(name.to_owned()),
                    lifetime: None,
                };
                let issued = tokens.issue(&caller, user, request).await?;
                Ok(self.page(StatusCode::OK, new_password(name, &issued)))
            }
            "revoke" => {
                let id = form.get("login").parse::<u64>().ok();
                if self
                    .app_passwords()
                    .iter()
                    .any(|token| Some(token.id) == id)
                {
                    tokens.revoke(&caller, user, id).await?;
                }
                Ok(redirect(SELF_SERVICE_PAGE).finish())
            }
            "logout" => {
                self.service
                    .oidc
                    .log_out(&self.login, self.client.address)
                    .await?;
                let gone = Cookie::SelfService.set("", self.client.is_secure, None);
                Ok(redirect(&format!("login?to={SELF_SERVICE_PAGE}&why=out"))
                    .append_header((header::SET_COOKIE, gone))
                    .finish())
            }
            _ => Err(PageError::unknown_form()),
        }
    }

    fn form(&self, class: &str, action: &str, content: Markup) -> Markup {
        html! {
            form class=(class) method="post" action=(SELF_SERVICE_PAGE) {
                (hidden_fields(&self.login.token, &new_form_id(), action))
                (content)
            }
        }
    }

    fn list(&self, fault: Option<&PageError>) -> Markup {
        let passwords = self.app_passwords();
        let issue = html! {
            label for="name" { "Name" }
            input id="name" name="name" required maxlength="64" autocomplete="off" aria-describedby="name-hint";
            p.hint id="name-hint" { "The device or app that will use it, such as Phone." }
            button.main { "Create an app password" }
        };
        html! {
            div role="status" { @if let Some(fault) = fault { p.notice.failed { (fault.text) } } }
            h1 { (TITLE) }
            p {
                "Chat apps log in as " b { (self.service.jid(&self.login.username)) } " with an app password. "
                "Create one for each device, so that you can revoke it if the device is lost."
            }
            @if passwords.is_empty() { p.empty { "You have no app passwords." } } @else {
                div.scroll { table {
                    thead { tr { th { "Name" } th { "Created" } th { "Valid until" } th { span.unseen { "Actions" } } } }
                    tbody { @for password in passwords { (self.row(password)) } }
                } }
            }
            h2 { "New app password" }
            (self.form("form", "issue", issue))
        }
    }

    fn row(&self, password: &LoginToken) -> Markup {
        let revoke = html! {
            input type="hidden" name="login" value=(password.id);
            button { "Revoke" }
        };
        html! {
            tr {
                td { (password.name.as_deref().unwrap_or_default()) }
                td { (time(password.created)) }
                td { (day(password.expires)) }
                td { (self.form("act", "revoke", revoke)) }
            }
        }
    }

    fn page(&self, status: StatusCode, content: Markup) -> HttpResponse {
        let body = html! {
            body {
                header.bar { (layout::brand(SELF_SERVICE_PAGE)) }
                main { (content) }
                footer {
                    span { "Logged in as " b { (shown(&self.login.username)) } }
                    (self.form("act", "logout", html! { button { "Log out" } }))
                }
            }
        };
        html(response(status), layout::document(TITLE, &self.theme, body))
    }
}

fn new_password(name: &str, issued: &IssuedToken) -> Markup {
    html! {
        h1 { "App password for " (name) }
        p { b { "Copy it now. It is not shown again." } }
        pre id="secret" { (issued.password.expose()) }
        dl.facts {
            div { dt { "Address (JID)" } dd.mono { (issued.jid) } }
            div { dt { "Valid until" } dd { (day(issued.expires)) } }
        }
        p { a.button href=(SELF_SERVICE_PAGE) { "Done" } }
    }
}

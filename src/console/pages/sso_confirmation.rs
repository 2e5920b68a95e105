//! The page on which a user confirms, with their password, that an account with a role belongs to their identity at the
//! provider. It follows the callback of a [single sign-on](super::sso).

use actix_web::http::{Method, StatusCode, header};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use hearth_base::clock::Timestamp;
use hearth_base::secrets::Secret;
use hearth_service::Service;
use hearth_service::oidc::{CONFIRMATION_PAGE, LOGIN_PAGE, LoginError, PendingLogin};
use maud::{Markup, html};

use super::{login, sso};
use crate::context::call::CSRF_PURPOSE;
use crate::context::errors::PageError;
use crate::http::cookies::{Cookie, is_signed, sign};
use crate::http::fields::{Fields, link};
use crate::http::headers::{html, redirect, response};
use crate::http::origin::{self, Client};
use crate::ui::layout::{self, error_page};
use crate::ui::names::shown;

const TITLE: &str = "Confirm your account";
/// The maximum size of the form, in bytes.
const MAX_FORM_SIZE: usize = 8 * 1024;

pub(crate) async fn handle(
    service: &Service,
    request: &HttpRequest,
    payload: Payload,
    client: &Client,
) -> HttpResponse {
    let state = match service.read().await {
        Ok(state) => state,
        Err(error) => return sso::failure(service, request, client, "", error.into()),
    };
    let cookie = Cookie::Confirmation.of(request, client.is_secure);
    let cookie = cookie.unwrap_or_default();
    let keys = service.external_keys();
    let Some(pending) = PendingLogin::from_cookie(keys, &state, &cookie, Timestamp::now()) else {
        return sso::failure(service, request, client, "", LoginError::Expired);
    };

    let page = |fault: Option<PageError>| {
        let status = fault.as_ref().map_or(StatusCode::OK, |fault| fault.status);
        let body = body(&pending, &cookie, fault.as_ref());
        let theme = login::theme(request, client);
        html(response(status), layout::document(TITLE, &theme, body))
    };
    if *request.method() != Method::POST {
        return page(None);
    }

    let timeout = service.config().limits.request_timeout();
    let Some(form) = Fields::read(payload, MAX_FORM_SIZE, timeout).await else {
        return error_page(StatusCode::BAD_REQUEST, "This form cannot be read.");
    };
    if !origin::is_same_origin(service, request)
        || !is_signed(&cookie, CSRF_PURPOSE, "", form.get("token"))
    {
        let text =
            "Nothing was confirmed: this form comes from another site or from an earlier login.";
        return error_page(StatusCode::FORBIDDEN, text);
    }

    let password = Secret::new(form.get("password"));
    let confirmed = service
        .oidc
        .confirm_login(&pending, password, client.address);
    let (login_cookie, to) = match confirmed.await {
        Ok(login) => sso::cookie_and_page(login, client),
        Err(error) => return page(Some(sso::page_error(error))),
    };

    let gone = Cookie::Confirmation.set("", client.is_secure, None);
    redirect(&to)
        .append_header((header::SET_COOKIE, login_cookie))
        .append_header((header::SET_COOKIE, gone))
        .finish()
}

fn body(pending: &PendingLogin, cookie: &str, fault: Option<&PageError>) -> Markup {
    let name = shown(&pending.username);
    let subject = &*pending.identity.subject;

    html! {
        body.alone {
            main {
                (layout::brand("./"))
                h1 { (TITLE) }
                div role="status" { @if let Some(fault) = fault { p.notice.failed { (fault.text) } } }
                p {
                    "The account " b { (name) } " has an administrative role. Enter its password once, "
                    "to confirm that it belongs to your identity at the provider."
                }
                form.form method="post" action=(CONFIRMATION_PAGE) {
                    input type="hidden" name="token" value=(sign(cookie, CSRF_PURPOSE, ""));
                    label for="password" { "Password of " (name) }
                    input id="password" name="password" type="password" required autocomplete="current-password" autofocus;
                    button.main { "Confirm and log in" }
                }
                h2 { "Without a password" }
                p {
                    "Ask another administrator to open Users → " (name) " in this console, and to confirm this subject "
                    "under Single sign-on:"
                }
                pre id="subject" { (subject) }
                p { "Or they run this command. On a node's host, you can run it yourself:" }
                pre id="command" { (bind_command(&pending.username, subject)) }
                p { "Then " a href=(link(LOGIN_PAGE, &[("to", &pending.return_to)])) { "log in again" } "." }
            }
        }
    }
}

/// An administrator pastes this into a shell, and the subject is a stranger's text.
fn bind_command(username: &str, subject: &str) -> String {
    let [username, subject] = [username, subject].map(|word| word.replace('\'', r"'\''"));
    let separator = if username.starts_with('-') { "-- " } else { "" };
    format!("hearth oidc bind --subject='{subject}' {separator}'{username}'")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_quotes_its_arguments() {
        assert_eq!(
            bind_command("-ann", "-a|b'; id"),
            r"hearth oidc bind --subject='-a|b'\''; id' -- '-ann'"
        );
    }
}

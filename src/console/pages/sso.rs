//! Single sign-on: the redirect to the OpenID Connect provider, and its callback.

use actix_web::http::{StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use hearth_service::Service;
use hearth_service::oidc::{
    CONFIRMATION_PAGE, Callback, FLOW_LIFETIME, LoginError, SELF_SERVICE_PAGE, SignedIn,
};

use super::login::{LoginPage, reload_page, safe_redirect_path};
use crate::context::errors::PageError;
use crate::http::cookies::Cookie;
use crate::http::fields::Fields;
use crate::http::headers::{html, redirect, response};
use crate::http::origin::{Client, is_cross_site};
use crate::ui::layout;

/// Redirects to the provider. This is a link and not a form, because the content security policy's
/// `form-action` also forbids a form to be redirected to another site.
pub(crate) async fn begin(
    service: &Service,
    request: &HttpRequest,
    client: &Client,
) -> HttpResponse {
    let query = Fields::parse(request.query_string().as_bytes());
    let flows = flows(request, client);
    match service.oidc.begin_login(query.get("to"), &flows).await {
        Ok(begun) => redirect(&begun.url)
            .append_header((header::SET_COOKIE, set_flows(&begun.cookie, client)))
            .finish(),
        Err(error) => failure(service, request, client, query.get("to"), error),
    }
}

/// Completes the login when the provider sends the browser back.
pub(crate) async fn callback(
    service: &Service,
    request: &HttpRequest,
    client: &Client,
) -> HttpResponse {
    let query = Fields::parse(request.query_string().as_bytes());
    let callback = Callback {
        cookie: &flows(request, client),
        state: query.get("state"),
        code: query.get("code"),
        error: query.find("error"),
        issuer: query.find("iss"),
    };
    let is_logged_in = Cookie::Login.of(request, client.is_secure).is_some();
    let completed = match service.oidc.finish_login(&callback, client.address).await {
        Ok(completed) => completed,
        // The Back button leads to the provider, which answers a completed login again.
        Err(LoginError::Expired) if is_cross_site(service, request) => return reload_page(),
        Err(LoginError::Expired) if is_logged_in => return redirect("./").finish(),
        Err(error) => return failure(service, request, client, "", error),
    };

    let (cookie, to) = cookie_and_page(completed.login, client);
    let mut response = response(StatusCode::OK);
    response
        .append_header((header::SET_COOKIE, cookie))
        .append_header((header::SET_COOKIE, set_flows(&completed.cookie, client)));
    // A redirect would continue the provider's cross-site navigation, in which browsers withhold the
    // new `SameSite=Strict` cookie. A page of our own starts a same-site navigation.
    html(response, layout::forward(&to))
}

/// The `Set-Cookie` value for a login, and the page that it leads to.
pub(super) fn cookie_and_page(login: SignedIn, client: &Client) -> (String, String) {
    let (cookie, value, to) = match login {
        SignedIn::Console { token, return_to } => (
            Cookie::Login,
            token,
            safe_redirect_path(&return_to).to_owned(),
        ),
        SignedIn::SelfService(login) => (
            Cookie::SelfService,
            login.to_cookie(),
            SELF_SERVICE_PAGE.to_owned(),
        ),
        SignedIn::Unconfirmed { cookie } => {
            (Cookie::Confirmation, cookie, CONFIRMATION_PAGE.to_owned())
        }
    };
    (cookie.set(&value, client.is_secure, None), to)
}

/// The cookie with the browser's logins that are under way.
fn flows(request: &HttpRequest, client: &Client) -> String {
    let flows = Cookie::Flow.of(request, client.is_secure);
    flows.unwrap_or_default()
}

fn set_flows(flows: &str, client: &Client) -> String {
    let seconds = u32::try_from(FLOW_LIFETIME.as_secs()).ok();
    Cookie::Flow.set(flows, client.is_secure, seconds)
}

/// Shows the login page with the reason, so that the user can try again or use a password.
pub(super) fn failure(
    service: &Service,
    request: &HttpRequest,
    client: &Client,
    to: &str,
    error: LoginError,
) -> HttpResponse {
    LoginPage::new(service, request, client, to).failed(&page_error(error), "")
}

pub(super) fn page_error(error: LoginError) -> PageError {
    let text = format!("Single sign-on failed: {error}.");
    match error {
        LoginError::NotConfigured => PageError::new(StatusCode::NOT_FOUND, text),
        LoginError::Expired => PageError::new(StatusCode::BAD_REQUEST, text),
        LoginError::Throttled(_) => PageError::new(StatusCode::TOO_MANY_REQUESTS, text),
        LoginError::Refused { .. } => PageError::new(StatusCode::UNAUTHORIZED, text),
        LoginError::Provider(_) => PageError::new(StatusCode::BAD_GATEWAY, text),
        LoginError::Service(error) => error.into(),
    }
}

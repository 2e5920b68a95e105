//! Single sign-on: the redirect to the OpenID Connect provider, and its callback.

use actix_web::http::{StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use hearth_service::Service;
use hearth_service::oidc::{Callback, FLOW_LIFETIME, LoginError, SELF_SERVICE_PAGE, SignedIn};

use super::login::{LoginPage, safe_redirect_path};
use crate::context::errors::PageError;
use crate::http::cookies::Cookie;
use crate::http::fields::Fields;
use crate::http::headers::{html, redirect, response};
use crate::http::origin::Client;
use crate::ui::layout;

/// Redirects to the provider. This is a link and not a form, because the content security policy's
/// `form-action` also forbids a form to be redirected to another site.
pub(crate) async fn begin(
    service: &Service,
    request: &HttpRequest,
    client: &Client,
) -> HttpResponse {
    let query = Fields::parse(request.query_string().as_bytes());
    match service.oidc.begin_login(query.get("to")).await {
        Ok(begun) => {
            let seconds = u32::try_from(FLOW_LIFETIME.as_secs()).ok();
            let cookie = Cookie::Flow.set(&begun.cookie, client.is_secure, seconds);
            redirect(&begun.url)
                .append_header((header::SET_COOKIE, cookie))
                .finish()
        }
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
    let flow = Cookie::Flow
        .of(request, client.is_secure)
        .unwrap_or_default();
    let callback = Callback {
        cookie: &flow,
        state: query.get("state"),
        code: query.get("code"),
        error: query.find("error"),
        issuer: query.find("iss"),
    };
    let (cookie, value, to) = match service.oidc.finish_login(&callback, client.address).await {
        Ok(SignedIn::Console { token, return_to }) => (
            Cookie::Login,
            token,
            safe_redirect_path(&return_to).to_owned(),
        ),
        Ok(SignedIn::SelfService(login)) => (
            Cookie::SelfService,
            login.to_cookie(),
            SELF_SERVICE_PAGE.to_owned(),
        ),
        Err(error) => return failure(service, request, client, "", error),
    };
    // A redirect would continue the provider's cross-site navigation, in which browsers withhold the
    // new `SameSite=Strict` cookie. A page of our own starts a same-site navigation.
    let page = layout::forward(&to);
    let mut response = response(StatusCode::OK);
    for (cookie, value) in [(cookie, value.as_str()), (Cookie::Flow, "")] {
        response.append_header((
            header::SET_COOKIE,
            cookie.set(value, client.is_secure, None),
        ));
    }
    html(response, page)
}

/// Shows the login page with the reason, so that the user can try again or use a password.
fn failure(
    service: &Service,
    request: &HttpRequest,
    client: &Client,
    to: &str,
    error: LoginError,
) -> HttpResponse {
    let text = format!("Single sign-on failed: {error}.");
    let fault = match error {
        LoginError::NotConfigured => PageError::new(StatusCode::NOT_FOUND, text),
        LoginError::Expired => PageError::new(StatusCode::BAD_REQUEST, text),
        LoginError::Throttled(_) => PageError::new(StatusCode::TOO_MANY_REQUESTS, text),
        LoginError::Refused { .. } => PageError::new(StatusCode::UNAUTHORIZED, text),
        LoginError::Provider(_) => PageError::new(StatusCode::BAD_GATEWAY, text),
        LoginError::Service(error) => error.into(),
    };
    LoginPage::new(service, request, client, to).failed(&fault, "")
}

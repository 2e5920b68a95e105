//! The OpenID Connect check and the bindings of accounts, in JSON: `/hearth/v1/oidc`.

use actix_web::http::StatusCode;

use super::users::{local_user, not_found, unknown_user};
use crate::bodies::DateTime;
use crate::bodies::oidc::{OidcBinding, OidcBindings, OidcCheck, OidcCheckRequest};
use crate::request::error::{Result, map};
use crate::request::{Call, DONE, Response};

/// `POST /hearth/v1/oidc/check`
pub(crate) async fn check(call: Call) -> Result<Response> {
    let request: Option<OidcCheckRequest> = match call.body.is_empty() {
        true => None,
        false => call.read_json()?,
    };
    let token = request.map(|request| request.token);
    let running = call.service.oidc.check(&call.caller, token);
    let check = call.deadline.extend_during(running).await?;
    let good = check.passed();
    Ok(Response::json(StatusCode::OK, &OidcCheck { good, check }))
}

/// `GET /hearth/v1/oidc/bindings`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let bindings = state
        .identities
        .iter()
        .map(|(username, binding)| OidcBinding {
            username: username.to_string(),
            issuer: binding.identity.issuer.to_string(),
            subject: binding.identity.subject.to_string(),
            since: DateTime(binding.since),
            last_login: DateTime(binding.last_login),
        });
    let bindings = bindings.collect();
    Ok(Response::json_list(OidcBindings { bindings }))
}

/// `DELETE /hearth/v1/oidc/bindings/{username}`
pub(crate) async fn unbind(call: Call) -> Result<Response> {
    let username = local_user(&call, unknown_user)?;
    let removed = call.service.oidc.unbind(&call.caller, username).await;
    removed.map_err(|error| map(error, |error| not_found(error, call.param(0))))?;
    Ok(DONE)
}

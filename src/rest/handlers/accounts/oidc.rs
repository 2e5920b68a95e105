//! The OpenID Connect check and the bindings of accounts, in JSON: `/hearth/v1/oidc`.

use crate::bodies::DateTime;
use crate::bodies::oidc::{
    OidcBinding, OidcBindingRequest, OidcBindings, OidcCheck, OidcCheckRequest,
};
use crate::handlers::prelude::*;

/// Test the OpenID Connect settings step by step.
///
/// Tests single sign-on and the issuer of every API key that is bound to JWTs, from the node that gets the request.
/// That node also refreshes its copy of their signing keys. With a `token`, the last step says whether the API accepts
/// it, and if not, why. Only administrators can call this endpoint.
///
/// ```json
/// {"token": "eyJhbGciOiJSUzI1NiJ9.e30.c2lnbmF0dXJl"}
/// ```
#[endpoint(POST "/hearth/v1/oidc/check", OIDC_CHECK, no_dry_run)]
async fn check(
    call: &Call,
    OptionalJson(request): OptionalJson<OidcCheckRequest>,
) -> Result<Json<OidcCheck>> {
    let token = request.map(|request| request.token);
    let running = call.service.oidc.check(&call.caller, token);
    let check = call.deadline.extend_during(running).await?;
    let good = check.passed();
    Ok(Json(OidcCheck { good, check }))
}

/// List the accounts that are bound to an identity.
#[endpoint(GET "/hearth/v1/oidc/bindings", OIDC_BINDINGS, key("username"))]
async fn list(call: &Call) -> Result<JsonListing<OidcBindings>> {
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
            confirmed: binding.is_confirmed(),
        });
    let bindings = bindings.collect();
    Ok(JsonListing(OidcBindings { bindings }))
}

/// Bind an account to a subject, or confirm that binding.
///
/// Single sign-on takes an account with a role only after this, or after its user has entered the account's password.
/// Only administrators without limits can call this endpoint, and not for their own account. It replaces nothing: if the
/// account or the subject has another binding, remove that first.
///
/// ```json
/// {"subject": "5f0c7c1e-8d7b-4b0e-9a53-2f6d1c0e7a41"}
/// ```
///
/// # Errors
/// - `UserNotFound`
/// - `NotAllowed`
#[endpoint(PUT "/hearth/v1/oidc/bindings/{username}", OIDC_BINDINGS, no_version)]
async fn bind(
    call: &Call,
    Path(user): Path<LocalUser>,
    Json(request): Json<OidcBindingRequest>,
) -> Result<Done> {
    let oidc = &call.service.oidc;
    let bound = oidc.bind(&call.caller, user.name.clone(), &request.subject);
    bound.await.reword(user.missing())?;
    Ok(Done)
}

/// Remove the binding of an account.
///
/// Also ends the user's console logins, and revokes their app passwords and login tokens. The next single sign-on whose
/// username claim names the account binds it again, after a confirmation if it has a role. It is not an error if the account has no binding.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(DELETE "/hearth/v1/oidc/bindings/{username}", OIDC_BINDINGS)]
async fn unbind(call: &Call, Path(user): Path<LocalUser>) -> Result<Done> {
    let removed = call.service.oidc.unbind(&call.caller, user.name.clone());
    removed.await.reword(user.missing())?;
    Ok(Done)
}

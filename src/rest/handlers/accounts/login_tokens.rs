//! Login tokens and app passwords: `/hearth/v1/users/{username}/logins`.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_service::login_tokens::{TokenRequest, is_suspended};

use crate::bodies::DateTime;
use crate::bodies::login_tokens::{LoginToken, LoginTokenRequest, LoginTokenSecret, LoginTokens};
use crate::handlers::prelude::*;

struct TokenId(u64);

impl Segment for TokenId {
    const PARAMETER: Parameter = Parameter::text("login", "The `id` of a login token");

    fn parse(text: &str, _: &Call) -> Result<Self> {
        let id = text.parse().map(Self);
        id.map_err(|_| IllegalArgument.with("The id of a login token must be a number", text))
    }
}

/// List the login tokens of a user.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(GET "/hearth/v1/users/{username}/logins", LOGINS, key("id"))]
async fn list(call: &Call, Path(user): Path<LocalUser>) -> Result<JsonListing<LoginTokens>> {
    let (state, name) = (call.state().await?, &user.name);
    user.find(&state)?;
    let logins = state.login_tokens.of(name, Timestamp::now()).map(|token| {
        let sessions = state.sessions.of(name);
        let sessions = sessions.filter(|session| session.login_token == Some(token.id));
        LoginToken {
            id: token.id,
            name: token.name.as_deref().map(str::to_owned),
            created: DateTime(token.created),
            issued_by: token.provenance.as_ref().map(|one| one.issuer.name.clone()),
            expires: DateTime(token.expires),
            sessions: sessions.map(|session| session.jid.to_string()).collect(),
            suspended: is_suspended(&state, token),
        }
    });
    let logins = logins.collect();
    Ok(JsonListing(LoginTokens { logins }))
}

/// Issue a login token.
///
/// A client can log in with the token any number of times until it expires; expiry does not end a session. A user can
/// have 32 app passwords and 32 other tokens. Beyond that, a new token replaces the oldest that is not an app password.
/// Only administrators can issue a token for an administrator.
///
/// ```json
/// {"seconds": 600}
/// ```
///
/// # Errors
/// - `IllegalArgument`: `seconds` or `name` is out of range.
/// - `UserNotFound`
/// - `NotAllowed`: the user is locked out, or has 32 app passwords.
#[endpoint(POST "/hearth/v1/users/{username}/logins", LOGINS)]
async fn issue(
    call: &Call,
    Path(user): Path<LocalUser>,
    OptionalJson(body): OptionalJson<LoginTokenRequest>,
) -> Result<Created<Json<LoginTokenSecret>>> {
    let body = body.unwrap_or_default();
    let request = TokenRequest {
        name: body.name,
        lifetime: body.seconds.map(Duration::from_secs),
    };
    let tokens = &call.service.login_tokens;
    let token = tokens.issue(&call.caller, user.name, request).await?;
    Ok(Created(Json(LoginTokenSecret {
        id: token.id,
        jid: token.jid.to_string(),
        password: token.password.expose().to_owned(),
        expires: DateTime(token.expires),
    })))
}

/// Revoke all login tokens of a user.
///
/// Also closes every session that logged in with a token, even with one that has expired since.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(DELETE "/hearth/v1/users/{username}/logins", LOGINS)]
async fn revoke_all(call: &Call, Path(user): Path<LocalUser>) -> Result<Done> {
    let tokens = &call.service.login_tokens;
    tokens.revoke(&call.caller, user.name, None).await?;
    Ok(Done)
}

/// Revoke a login token.
///
/// Also closes the sessions that logged in with the token.
///
/// # Errors
/// - `UserNotFound`
/// - `LoginTokenNotFound`
#[endpoint(DELETE "/hearth/v1/users/{username}/logins/{login}", LOGINS)]
async fn revoke_one(
    call: &Call,
    Path(user): Path<LocalUser>,
    Path(TokenId(id)): Path<TokenId>,
) -> Result<Done> {
    let tokens = &call.service.login_tokens;
    tokens.revoke(&call.caller, user.name, Some(id)).await?;
    Ok(Done)
}

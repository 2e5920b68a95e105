//! Login tokens and app passwords: `/hearth/v1/users/{username}/logins`.

use std::time::Duration;

use actix_web::http::StatusCode;
use hearth_base::clock::Timestamp;
use hearth_service::login_tokens::TokenRequest;

use super::chat::chat_error;
use super::users::{local_user, unknown_user};
use crate::bodies::DateTime;
use crate::bodies::login_tokens::{LoginToken, LoginTokenRequest, LoginTokenSecret, LoginTokens};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, DONE, Response};

/// `GET /hearth/v1/users/{username}/logins`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let (state, name) = (call.state().await?, local_user(&call, unknown_user)?);
    if !state.users.contains(&name) {
        return Err(unknown_user(call.param(0)));
    }
    let logins = state.login_tokens.of(&name, Timestamp::now()).map(|token| {
        let sessions = state.sessions.of(&name);
        let sessions = sessions.filter(|session| session.login_token == Some(token.id));
        LoginToken {
            id: token.id,
            name: token.name.as_deref().map(str::to_owned),
            created: DateTime(token.created),
            issued_by: token.provenance.as_ref().map(|one| one.issuer.name.clone()),
            expires: DateTime(token.expires),
            sessions: sessions.map(|session| session.jid.to_string()).collect(),
        }
    });
    let logins = logins.collect();
    Ok(Response::json_list(LoginTokens { logins }))
}

/// `POST /hearth/v1/users/{username}/logins`
pub(crate) async fn issue(call: Call) -> Result<Response> {
    let user = local_user(&call, unknown_user)?;
    let body: LoginTokenRequest = match call.body.is_empty() {
        true => LoginTokenRequest::default(),
        false => call.read_json()?,
    };
    let request = TokenRequest {
        name: body.name,
        lifetime: body.seconds.map(Duration::from_secs),
    };
    let issued = call.service.login_tokens.issue(&call.caller, user, request);
    let token = issued.await.map_err(chat_error)?;
    let response = LoginTokenSecret {
        id: token.id,
        jid: token.jid.to_string(),
        password: token.password.expose().to_owned(),
        expires: DateTime(token.expires),
    };
    Ok(Response::json(StatusCode::CREATED, &response))
}

/// `DELETE /hearth/v1/users/{username}/logins`
pub(crate) async fn revoke_all(call: Call) -> Result<Response> {
    revoke(&call, None).await
}

/// `DELETE /hearth/v1/users/{username}/logins/{login}`
pub(crate) async fn revoke_one(call: Call) -> Result<Response> {
    let raw_id = call.param(1);
    let id = raw_id.parse();
    let id =
        id.map_err(|_| ApiError::illegal("The id of a login token must be a number", raw_id))?;
    revoke(&call, Some(id)).await
}

async fn revoke(call: &Call, id: Option<u64>) -> Result<Response> {
    let user = local_user(call, unknown_user)?;
    let revoked = call.service.login_tokens.revoke(&call.caller, user, id);
    revoked.await.map_err(chat_error)?;
    Ok(DONE)
}

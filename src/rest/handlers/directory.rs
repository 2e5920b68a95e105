//! LDAP directory check and sync, in JSON: `/hearth/v1/directory`.

use actix_web::http::StatusCode;

use crate::bodies::directory::{DirectoryCheck, DirectoryLogin};
use crate::request::error::Result;
use crate::request::{Call, Response};

/// `POST /hearth/v1/directory/check`
pub(crate) async fn check(call: Call) -> Result<Response> {
    let login: Option<DirectoryLogin> = match call.body.is_empty() {
        true => None,
        false => call.read_json()?,
    };
    let login = login.map(|login| (login.username, login.password));
    let check = call.service.ldap.check(&call.caller, login).await?;
    let response = DirectoryCheck {
        good: check.passed(),
        check,
    };
    Ok(Response::json(StatusCode::OK, &response))
}

/// `POST /hearth/v1/directory/renewal`
pub(crate) async fn sync(call: Call) -> Result<Response> {
    let is_confirmed = call.query.flag("confirm");
    let running = call.service.ldap.sync(Some(&call.caller), is_confirmed);
    let summary = call.deadline.extend_during(running).await?;
    Ok(Response::json(StatusCode::OK, &summary))
}

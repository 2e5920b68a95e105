//! LDAP directory check and sync, in JSON: `/hearth/v1/directory`.

use std::pin::pin;
use std::time::Duration;

use actix_web::http::StatusCode;
use tokio::time::timeout;

use super::api_keys::read;
use crate::bodies::directory::{DirectoryCheck, DirectoryLogin};
use crate::request::error::Result;
use crate::request::{Answer, Call};

/// How often a running sync extends the request's deadline.
const GETS_ON: Duration = Duration::from_secs(5);

/// `POST /hearth/v1/directory/check`
pub async fn check(call: Call) -> Result<Answer> {
    let login: Option<DirectoryLogin> = match call.body.is_empty() {
        true => None,
        false => read(&call)?,
    };
    let login = login.map(|login| (login.username, login.password));
    let check = call.service.check_directory(&call.caller, login).await?;
    let answer = DirectoryCheck {
        good: check.is_good(),
        check,
    };
    Ok(Answer::json(StatusCode::OK, &answer))
}

/// `POST /hearth/v1/directory/renewal`
pub async fn renew(call: Call) -> Result<Answer> {
    let is_confirmed = call.query.flag("confirm");
    let renewal = call
        .service
        .renew_directory(Some(&call.caller), is_confirmed);
    let mut renewal = pin!(renewal);
    loop {
        match timeout(GETS_ON, &mut renewal).await {
            Ok(summary) => return Ok(Answer::json(StatusCode::OK, &summary?)),
            Err(_) => call.deadline.put_off(),
        }
    }
}

//! vCards.

use actix_web::http::StatusCode;
use hearth_base::jid::Localpart;
use hearth_base::userref::PathUser;

use crate::entities::{Format, vcard};
use crate::handlers::prelude::*;

/// A request body, which is `None` if it is not a vCard.
struct NewVcard(Option<String>);

impl Extract for NewVcard {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::Vcard)];

    fn extract(call: &Call) -> Result<Self> {
        Ok(Self(vcard::read(&call.body, &call.limits()).ok()))
    }
}

/// A user need not have a vCard.
struct Vcard(Option<String>);

impl Reply for Vcard {
    const BODY: ResponseKind = ResponseKind::Vcard;

    fn into_response(self) -> Result<Response> {
        Ok(match self.0 {
            Some(xml) => Response::ok(Format::Xml.content_type(), xml.into()),
            None => Response::Empty(StatusCode::NO_CONTENT),
        })
    }
}

fn item(Path(user): Path<LocalUser>) -> Item {
    Item::Vcard(user.name)
}

/// Read the vCard of a user.
///
/// Returns the vCard as stored, without an XML declaration. Returns 204 if the vCard or the user does not exist.
///
/// # Errors
/// - `InvalidUser`
#[endpoint(GET "/plugins/restapi/v1/users/{username}/vcard", USERS, version(item))]
async fn get(call: &Call, Path(user): Path<Username>) -> Result<Vcard> {
    let Some(name) = owner(&user)? else {
        return Ok(Vcard(None));
    };
    let (state, profiles) = (call.state().await?, &call.service.profiles);
    Ok(Vcard(profiles.vcard(&state, &name, true).await?))
}

/// Set the vCard of a user.
///
/// Replaces the whole vCard with a `vCard` element in the namespace `vcard-temp`. A photo larger than about 750 kB
/// requires a higher `limits.body_bytes`.
///
/// # Errors
/// - `IllegalArgument`, `Could not parse the provided data as a vCard`: the body is not a vCard, or is not well-formed.
/// - `InvalidUser`
/// - `UserNotFound`
/// - `NotAllowed`: the LDAP directory manages the vCard.
#[endpoint(PUT "/plugins/restapi/v1/users/{username}/vcard", USERS, version(item))]
async fn put(call: &Call, Path(user): Path<Username>, NewVcard(vcard): NewVcard) -> Result<Done> {
    let name = owner(&user)?;
    let vcard = vcard.ok_or_else(|| {
        let message = "Could not parse the provided data as a vCard";
        IllegalArgument.with(message, name.as_deref().unwrap_or(&user.text))
    })?;
    let user = user.into_local()?;
    let profiles = &call.service.profiles;
    let set = profiles.set_vcard(&call.caller, user.name.clone(), vcard);
    set.await.reword(user.missing())?;
    Ok(Done)
}

/// Remove the vCard of a user.
///
/// Succeeds even if there is no vCard.
///
/// # Errors
/// - `InvalidUser`
/// - `NotAllowed`: the LDAP directory manages the vCard.
#[endpoint(DELETE "/plugins/restapi/v1/users/{username}/vcard", USERS, version(item))]
async fn delete(call: &Call, Path(user): Path<Username>) -> Result<Done> {
    if let Some(name) = owner(&user)? {
        let profiles = &call.service.profiles;
        profiles.delete_vcard(&call.caller, name).await?;
    }
    Ok(Done)
}

/// The user in the path. `None` if the name is invalid.
fn owner(path: &Username) -> Result<Option<Localpart>> {
    match &path.user {
        PathUser::Local(name) => Ok(Some(name.clone())),
        PathUser::Invalid => Ok(None),
        PathUser::Remote => Err(InvalidUser.about(&path.text)),
    }
}

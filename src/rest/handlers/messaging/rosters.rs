//! Rosters (contact lists).

use hearth_base::jid::BareJid;
use hearth_service::Invalid;
use hearth_service::names::Named;
use hearth_service::rosters::{self, EffectiveContact, OmittedFields, contacts};
use hearth_state::rosters::Subscription;

use crate::entities::{Roster, RosterItem};
use crate::error::ErrorKind;
use crate::handlers::prelude::*;

const CREATE_FAILED: &str = "Could not create roster item";
const UPDATE_FAILED: &str = "Could not update the roster";

text_segment! {
    /// The JID of the contact
    Contact = "rosterJid", example "tobias@example.org"
}

impl Contact {
    /// `None` for an invalid JID, which is in no roster. An unknown owner is reported first.
    async fn jid(&self, call: &Call, owner: &LocalUser) -> Result<Option<BareJid>> {
        let rosters = &call.service.rosters;
        let account = rosters.account_named(&call.caller, &owner.name, self);
        let jid = account.await?.or_else(|| BareJid::parse(self).ok());
        if jid.is_none() {
            owner.find(&*call.state().await?)?;
        }
        Ok(jid)
    }
}

fn item(Path(user): Path<LocalUser>) -> Item {
    Item::Roster(user.name)
}

/// List the contacts of a user.
///
/// Sorted by JID. Includes contacts that come only from a shared group. Their nickname tracks their full name until the
/// roster's owner sets another. `groups` never includes shared groups.
///
/// # Errors
/// - `UserNotFound`, `Could not get user roster`: there is no such user.
#[endpoint(GET "/plugins/restapi/v1/users/{username}/roster", ROSTERS, key("jid"), version(item))]
async fn get(call: &Call, Path(owner): Path<Username>) -> Result<Listing<Roster>> {
    let state = call.state().await?;
    let name = owner.user.local().filter(|name| state.users.contains(name));
    let jid = call.service.jid(name.ok_or_else(|| unknown_owner(&owner))?);
    let items = contacts(&state, call.service.domain(), &jid).map(entity);
    Ok(listing::buffered(call.accept, items.collect()))
}

/// Add a contact.
///
/// Only `jid` is required. Without an `@`, it is the account of that name, or else a domain. No subscription request is
/// sent to the contact, and the user's clients see the item immediately.
///
/// # Errors
/// - `IllegalArgument`, `JID is null`: `jid` is missing.
/// - `IllegalArgument`, `Could not create roster item`: `jid` is not a valid JID, `subscriptionType` is not one of 0 to
///   3, or a value is too long.
/// - `SharedContact`, `Could not create roster item`: one of `groups` is a shared group.
/// - `UserNotFound`, `Could not get user roster`: there is no such user.
/// - `UserExists`, `Could not create roster item`: the contact is already in the roster, possibly through a shared
///   group.
/// - `NotAllowed`, `The roster has reached its contact limit`.
#[endpoint(POST "/plugins/restapi/v1/users/{username}/roster", ROSTERS, version(item))]
async fn create(
    call: &Call,
    Path(owner): Path<Username>,
    body: Result<Body<RosterItem>>,
) -> Result<Created> {
    let name = owner.user.local().ok_or_else(|| unknown_owner(&owner))?;
    let mut body = body?.0.unwrap_or_default();

    let rosters = &call.service.rosters;
    let typed = body.jid.as_deref().unwrap_or_default();
    let account = rosters.account_named(&call.caller, name, typed).await?;
    body.jid = account.map(|jid| jid.to_string()).or(body.jid);

    // COMPAT(openfire): any other JID without an `@` is a domain.
    let text = body.jid.as_deref().unwrap_or_default();
    let contact =
        BareJid::parse(text).map(|jid| (text, Named::of_jid(&jid, call.service.domain())));
    call.warn_of(|state| call.doubtful_names(state, contact.iter().cloned()))
        .await;

    let added = rosters.add_contact(&call.caller, name, body.jid.take(), from_entity(body));
    added.await.reword(|error| match error {
        ServiceError::Refused(Refusal::UserNotFound(_)) => Some(unknown_owner(&owner)),
        ServiceError::Invalid(Invalid::Missing(_)) => {
            Some(IllegalArgument.with("JID is null", "JID"))
        }
        ServiceError::Invalid(
            Invalid::Jid(jid) | Invalid::TooLong { of: jid, .. } | Invalid::TooMany { of: jid, .. },
        ) => Some(IllegalArgument.with(CREATE_FAILED, jid)),
        // COMPAT(openfire): these three errors have an empty resource.
        ServiceError::Invalid(Invalid::Subscription(_)) => {
            Some(IllegalArgument.with(CREATE_FAILED, ""))
        }
        ServiceError::Refused(Refusal::ContactExists(_)) => {
            Some(UserExists.with(CREATE_FAILED, ""))
        }
        ServiceError::Refused(Refusal::SharedGroup(_)) => {
            Some(SharedContact.with(CREATE_FAILED, ""))
        }
        _ => roster_full(error),
    })?;
    Ok(Created(Done))
}

/// Change a contact.
///
/// Sets `nickname` and `groups` if they are present. **`subscriptionType` is always set,** to 0 if you omit it. The
/// value -1 removes the contact. The `jid` in the body is ignored.
///
/// # Errors
/// - `IllegalArgument`, `Could not update the roster`: there is no body, `subscriptionType` is not one of -1 to 3, or a
///   value is too long.
/// - `SharedContact`, `Could not update the roster`: the contact comes from a shared group that `groups` does not name.
/// - `UserNotFound`, `Could not get user`: there is no such user. `Could not update the roster`: there is no such
///   contact.
/// - `NotAllowed`, `The roster has reached its contact limit`.
#[endpoint(PUT "/plugins/restapi/v1/users/{username}/roster/{rosterJid}", ROSTERS, version(item))]
async fn update(
    call: &Call,
    Path(user): Path<LocalUser>,
    Path(contact): Path<Contact>,
    Body(body): Body<RosterItem>,
) -> Result<Done> {
    let failed = |kind: ErrorKind| kind.with(UPDATE_FAILED, &*contact);
    let jid = contact.jid(call, &user).await?;
    let jid = jid.ok_or_else(|| failed(UserNotFound))?;
    let (rosters, item) = (&call.service.rosters, body.map(from_entity));
    let updated = rosters.update_contact(&call.caller, &user.name, jid, item, OmittedFields::Keep);
    updated.await.reword(|error| match error {
        ServiceError::Refused(Refusal::UserNotFound(_)) => Some(user.not_found()),
        ServiceError::Refused(Refusal::ContactNotFound(_)) => Some(failed(UserNotFound)),
        ServiceError::Refused(Refusal::SharedGroup(_)) => Some(failed(SharedContact)),
        ServiceError::Invalid(_) => Some(failed(IllegalArgument)),
        _ => roster_full(error),
    })?;
    Ok(Done)
}

/// Remove a contact.
///
/// Cancels the presence subscriptions in both directions.
///
/// # Errors
/// - `SharedContact`, `Could not delete the roster item`: the contact comes from a shared group.
/// - `UserNotFound`
/// - `ContactNotFound`
#[endpoint(DELETE "/plugins/restapi/v1/users/{username}/roster/{rosterJid}", ROSTERS, version(item))]
async fn delete(
    call: &Call,
    Path(user): Path<LocalUser>,
    Path(contact): Path<Contact>,
) -> Result<Done> {
    let jid = contact.jid(call, &user).await?;
    let jid = jid.ok_or_else(|| ContactNotFound.about(&*contact))?;
    let rosters = &call.service.rosters;
    let removed = rosters.remove_contact(&call.caller, &user.name, jid);
    removed.await.reword(|error| match error {
        ServiceError::Refused(Refusal::SharedGroup(_)) => {
            Some(SharedContact.with("Could not delete the roster item", &*contact))
        }
        ServiceError::Refused(Refusal::ContactNotFound(jid)) => Some(ContactNotFound.about(&**jid)),
        _ => user.missing()(error),
    })?;
    Ok(Done)
}

fn unknown_owner(owner: &Username) -> ApiError {
    UserNotFound.with("Could not get user roster", &owner.text)
}

fn roster_full(error: &ServiceError) -> Option<ApiError> {
    match error {
        ServiceError::Refused(Refusal::RosterFull(owner)) => {
            Some(NotAllowed.with("The roster has reached its contact limit", &**owner))
        }
        _ => None,
    }
}

fn from_entity(body: RosterItem) -> rosters::Item {
    rosters::Item {
        nickname: body.nickname,
        groups: body.groups,
        subscription: body.subscription_type.into(),
    }
}

fn entity((jid, EffectiveContact { contact, .. }): (BareJid, EffectiveContact)) -> RosterItem {
    let subscription_type = match contact.subscription {
        Subscription::None => 0,
        Subscription::To => 1,
        Subscription::From => 2,
        Subscription::Both => 3,
    };
    RosterItem {
        jid: Some(jid.to_string()),
        nickname: contact.nickname.map(Into::into),
        subscription_type,
        groups: Some(contact.groups.into_iter().map(Into::into).collect()),
    }
}

//! The user listing of Hearth's own API, with search by any part of a name and with fields that
//! Openfire's listing lacks.

use std::borrow::Cow;

use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::patch::UserDocument;
use hearth_service::sessions::sign_out::has_new_password;
use hearth_service::users::lookup::SearchTerms;
use hearth_state::State;
use hearth_state::users::User;

use crate::entities::{Date, People, Person, UserProperties};
use crate::handlers::accounts::users::{self, PropertyFilter};
use crate::handlers::prelude::*;
use crate::handlers::representation::{PatchBody, json_of};

#[derive(Parameters)]
struct Search {
    /// Only users with this in their name or email address.
    search: String,
}

#[derive(Parameters)]
struct PasswordChange {
    /// If the patch sets a new password, also sign the user out everywhere.
    sign_out: Flag,
}

#[derive(Parameters)]
struct CredentialFilter {
    /// Only users without SCRAM-SHA-256 credentials, who were imported from another server.
    without_sha256: Flag,
}

/// List users with their lockout status.
///
/// Sorted by username. `search` matches any part of the username, full name or email address.
#[endpoint(GET "/hearth/v1/users", USERS, key("username"))]
async fn list(
    call: &Call,
    Query(query): Query<Search>,
    Query(property): Query<PropertyFilter>,
    Query(credentials): Query<CredentialFilter>,
) -> Result<Listing<People>> {
    property.check_complete()?;
    let shows_presence = may_see_presence(call);
    if !shows_presence {
        call.refuse_comparisons(&["online", "lastSeen"], Area::Sessions.read())?;
    }

    let (state, search) = (call.state().await?, SearchTerms::new(&query.search));
    Ok(listing::records(call.accept, move |after, chunk| {
        chunk.fill(state.users.after(after), |name, user| {
            let is_wanted = property.matches(user)
                && search.matches_user(name, user)
                && (!credentials.without_sha256.0 || user.lacks_sha256());
            is_wanted.then(|| entity(&state, name, user, shows_presence))
        })
    }))
}

/// Read a user, and whether they are locked out.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(GET "/hearth/v1/users/{username}", USERS, version(users::item))]
async fn get(call: &Call, Path(user): Path<LocalUser>) -> Result<Encoded<Person<'static>>> {
    let state = call.state().await?;
    let found = user.find(&state)?;
    Ok(call.encode(&entity(&state, &user.name, found, may_see_presence(call))))
}

/// Change some fields or properties of a user.
///
/// Takes a JSON Merge Patch. The current password changes nothing, and signs nobody out.
///
/// ```json
/// {"name": "Mira Vogt", "properties": {"shift": "night", "desk": null}}
/// ```
///
/// # Errors
/// - `UserNotFound`
/// - `NotAllowed`: the LDAP directory manages the name, the email address and the password.
#[endpoint(PATCH "/hearth/v1/users/{username}", USERS, version(users::item), merge_patch)]
async fn patch(
    call: &Call,
    Path(user): Path<LocalUser>,
    Query(query): Query<PasswordChange>,
    body: PatchBody<UserDocument>,
) -> Result<Done> {
    let lists = [("properties", "properties", None)];
    let body = body.resolve(call, &lists, |state| {
        json_of(&entity(
            state,
            &user.name,
            state.users.get(&user.name)?,
            false,
        ))
    });
    let body = body.await?;
    let before = match query.sign_out.0 {
        true => Some(call.service.read_for(&call.caller).await?),
        false => None,
    };

    let patched = call
        .service
        .patches
        .patch_user(&call.caller, &user.name, &body);
    patched.await.reword(user.missing())?;

    if let Some(before) = before {
        end_old_password(call, &before, &user.name).await;
    }
    Ok(Done)
}

/// A failure is a warning, because a retry would find the password unchanged.
async fn end_old_password(call: &Call, before: &State, user: &Localpart) {
    // The line of a job is executed later, so its effect is not known yet.
    let after = call.service.local_for(&call.caller);
    if !call.caller.is_recording() && !has_new_password(before, &after, user) {
        call.headers.warn("signOut has no effect without a new password; `hearth user sign-out` signs the user out anyway");
        return;
    }

    let sessions = &call.service.sessions;
    if let Err(error) = sessions.sign_out_after_password(&call.caller, user).await {
        call.headers.warn(&format!(
            "the password was changed, but signing out has failed, so run `hearth user sign-out`: {error}"
        ));
    }
}

fn may_see_presence(call: &Call) -> bool {
    let areas = [Area::Chat, Area::Sessions];
    areas.iter().any(|area| call.caller.has_scope(area.read()))
}

fn entity<'a>(
    state: &State,
    username: &'a Localpart,
    user: &'a User,
    shows_presence: bool,
) -> Person<'a> {
    let sessions = shows_presence.then_some(&state.sessions);
    let last_active = sessions.and_then(|all| all.last_active(username));
    Person {
        username: Some(Cow::Borrowed(username)),
        name: Some(user.name.as_deref().unwrap_or_default().into()),
        email: user.email.as_deref().map(Cow::Borrowed),
        properties: Some(UserProperties::Stored(&user.properties)),
        locked: state.lockouts.contains(username),
        online: sessions.map(|all| all.is_online(username)),
        last_seen: last_active.map(|at| Date(at.millis())),
    }
}

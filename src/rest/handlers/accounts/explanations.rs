//! Why a user can or cannot do something: `/hearth/v1/users/{username}/explanation`.

use hearth_base::scopes::Area;
use hearth_service::Invalid;
use hearth_service::explain::{Question, UserExplanation};
use hearth_service::names::{Doubt, Field, Named, Resolved, StoredNames};
use hearth_service::shared_bookmarks::parse_room;
use hearth_state::State;

use crate::handlers::prelude::*;
use crate::server::permission::check_scope;

#[derive(Parameters)]
struct Asked {
    /// Also explain whether the user can join this room, by name or by JID.
    room: Option<String>,
    /// Also explain whether the user can send a message to this username, JID or domain. A dot at the end marks a domain.
    to: Option<String>,
    /// The IP address of the user's client, which the login throttle depends on.
    address: Option<String>,
}

/// Explain whether a user can log in, join a room or reach an address.
///
/// The answers come from a dry run of the login and of the join, from the login throttles of all nodes, and from the check of
/// the communication rules. They assume that the user knows the passwords. `room` also needs `rooms:read` and `groups:read`,
/// and `to` needs `groups:read`. Blocklists are consulted only with `privacy:read`.
///
/// # Errors
/// - `IllegalArgument`: a parameter is unknown or invalid.
/// - `UserNotFound`: the user or `to` has no account.
#[endpoint(GET "/hearth/v1/users/{username}/explanation", USERS)]
async fn get(
    call: &Call,
    Path(user): Path<LocalUser>,
    Query(asked): Query<Asked>,
) -> Result<Json<UserExplanation>> {
    let needs_rooms = asked.room.is_some();
    let needs_groups = needs_rooms || asked.to.is_some();
    check_scope(
        &call.caller,
        needs_rooms.then_some(Area::Rooms.read()),
        &call.path,
    )?;
    check_scope(
        &call.caller,
        needs_groups.then_some(Area::Groups.read()),
        &call.path,
    )?;

    let state = call.state().await?;
    user.find(&state)?;
    let question = question(call, &state, asked)?;

    let explained = call
        .service
        .explain
        .user(&call.caller, &state, &user.name, question);
    Ok(Json(explained.await?))
}

fn question(call: &Call, state: &State, asked: Asked) -> Result<Question> {
    let own = call.service.domain();
    let invalid = |text: &str, invalid: Invalid| IllegalArgument.with(invalid.to_string(), text);
    let mut question = Question::default();

    if let Some(text) = &asked.room {
        question.room = Some(parse_room(text, own).map_err(|error| invalid(text, error))?);
    }

    if let Some(text) = &asked.to {
        let resolved = Field::Address.resolve(text, &StoredNames { state, own });
        let Resolved { named, doubt } = resolved.map_err(|error| invalid(text, error))?;

        if matches!((&named, doubt), (Named::Domain(_), Some(Doubt::Unknown))) {
            let message = "no account has this name; for a domain, add a dot at the end";
            return Err(UserNotFound.with(message, text));
        }
        question.to = named.jid(own);
    }

    if let Some(text) = &asked.address {
        let not_an_address = |_| IllegalArgument.with("address must be an IP address", text);
        question.address = Some(text.parse().map_err(not_an_address)?);
    }
    Ok(question)
}

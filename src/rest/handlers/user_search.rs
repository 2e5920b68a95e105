//! The user listing of Hearth's own API, with search by any part of a name and with fields that
//! Openfire's listing lacks.

use std::borrow::Cow;

use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::users::lookup::SearchTerms;
use hearth_state::State;
use hearth_state::users::User;

use super::users::{has_property, local_user, properties, unknown_user};
use crate::entities::{Date, People, Person};
use crate::request::error::Result;
use crate::request::{Call, Response, listing};

/// `GET /hearth/v1/users`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let (search, has_property) = (
        SearchTerms::new(call.query.get("search").unwrap_or_default()),
        has_property(&call),
    );
    let only_weak = call.query.flag("withoutSha256");
    let shows_presence = may_see_presence(&call);
    Ok(listing::records::<People, _>(
        call.accept,
        move |after, chunk| {
            chunk.fill(state.users.after(after), |name, user| {
                let is_wanted = has_property(user)
                    && search.matches_user(name, user)
                    && (!only_weak || user.lacks_sha256());
                is_wanted.then(|| entity(&state, name, user, shows_presence))
            })
        },
    ))
}

/// `GET /hearth/v1/users/{username}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let name = local_user(&call, unknown_user)?;
    let user = state.users.get(&name);
    let user = user.ok_or_else(|| unknown_user(call.param(0)))?;
    Ok(call.entity(&entity(&state, &name, user, may_see_presence(&call))))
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
        properties: Some(properties(user)),
        locked: state.lockouts.contains(username),
        online: sessions.map(|all| all.is_online(username)),
        last_seen: last_active.map(|at| Date(at.millis())),
    }
}

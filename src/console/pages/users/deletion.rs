//! Deletes or erases an account. The question before it shows what a dry run of the deletion does.

use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::Transition;
use hearth_service::names::Named;
use hearth_service::users::erasure::MessageCounts;
use hearth_state::State;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::Address;
use maud::html;

use super::permissions;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::cluster::backup::undelete_hint;
use crate::pages::rooms::bookmarks::room_anchor;
use crate::ui::confirm::FORM_ID;
use crate::ui::dependent_keys;
use crate::ui::format::number;
use crate::ui::ldap_managed;
use crate::ui::names::shown;

const MAX_ROOMS_SHOWN: usize = 50;

pub(super) fn is_possible(call: &Call, name: &Localpart) -> bool {
    let entry = ldap_managed::user(call, name);
    call.may_send("user", "delete") && entry.is_none_or(|entry| entry.missing_since.is_some())
}

/// The user's rooms that are left without any of their owners, each with its new one.
fn inherited_rooms<'s>(
    states: &'s Transition,
    user: &'s Affiliate,
) -> Vec<(&'s Address, Option<Affiliate>)> {
    let owners = |state: &State, at: &Address| {
        let room = state.rooms.get(&at.service, &at.room);
        Vec::from_iter(
            room.into_iter()
                .flat_map(|room| room.affiliations.list(Affiliation::Owner))
                .cloned(),
        )
    };

    let owned = states
        .before
        .rooms
        .of(user)
        .filter(|(_, affiliation)| *affiliation == Affiliation::Owner);
    let inherited = owned.filter_map(|(at, _)| {
        let earlier = owners(&states.before, at);
        let heir = owners(&states.after, at).into_iter().next();
        heir.as_ref()
            .is_none_or(|owner| !earlier.contains(owner))
            .then_some((at, heir))
    });
    inherited.collect()
}

/// Lists what is deleted with the account, and asks for its name as confirmation.
pub(super) async fn confirm(call: &Call, name: &Localpart) -> Result<PageContent> {
    let states = call
        .preview(async |caller| call.service().users.delete_user(caller, name.clone()).await)
        .await?;

    let state = &call.state;
    let jid = call.service().jid(name);
    let user = Affiliate::User(jid.clone());
    let inherited = inherited_rooms(&states, &user);
    let listed = inherited
        .iter()
        .take(MAX_ROOMS_SHOWN)
        .filter(|_| call.may_read(Area::Rooms));

    let main = html! {
        h1 { "Delete " (shown(name)) "?" }
        p { (undelete_hint(call)) " Deleting the account removes:" }
        ul {
            li { "open sessions: " b { (state.sessions.of(name).count()) } }
            li { "group memberships: " b { (state.groups.of(&jid).count()) } }
            li { "contacts: " b { (state.rosters.of(name).count()) } ", and the user's entries in other rosters" }
            li {
                "sole ownership of rooms, which passes to an administrator: " b { (inherited.len()) }
                ul { @for (address, heir) in listed { li {
                    (room_anchor(call, &address.jid()))
                    @match heir {
                        Some(heir) => { " passes to " (Named::of_affiliate(heir, call.service().domain())) }
                        None => " is left without an owner",
                    }
                } } }
            }
            li { "offline messages, vCard, private XML storage and published items" }
        }
        p { "Uploaded files stay available to those who have received them, unless you erase the user's messages too." }
        (dependent_keys::question(call, &state.keys.dependents_of_account(name), call.viewer.operator.permissions.is_none()))
        form.form method="post" action="user" id=(FORM_ID) {
            (call.hidden_fields("delete"))
            input type="hidden" name="name" value=(name);
            label for="typed" { "Type " b { (shown(name)) } " to confirm" }
            input id="typed" name="typed" required autofocus autocomplete="off" autocapitalize="none" spellcheck="false";
            @if call.may_send("user", "erase") { label.tick { input type="checkbox" name="messages" checked[call.form.has("messages")]; "Also erase all messages that " (shown(name)) " sent to other users and to rooms" } }
            (call.button("danger", &format!("Delete {}", shown(name)))) " "
            a.button href=(link("user", &[("name", name)])) { "Cancel" }
        }
    };
    Ok(PageContent::new(format!("Delete {}", shown(name)), main))
}

pub(super) async fn delete(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    permissions::reject_own_account(call, name, "delete")?;
    let user = shown(name);
    let typed = call.form.get("typed").trim();
    if typed != name.as_str() && typed != user {
        return Err(PageError::invalid(format!(
            "The name you entered does not match {user}."
        )));
    }

    let users = &call.service().users;
    let keys = dependent_keys::choice(call);
    if !call.form.has("messages") {
        let states = call
            .change(async |caller| users.delete_user_with(caller, name.clone(), keys).await)
            .await?;

        let done = FormOutcome::flash("users", format!("The user {user} was deleted."));
        return Ok(done.with_warning(dependent_keys::notice(call, &states)));
    }

    call.check_form("user", "erase")?;
    let (caller, observer) = call.caller().observed(&call.state);
    let erasure = users
        .erase_user(&caller, name.clone(), true, keys, || ())
        .await?;
    let MessageCounts { own, written } = erasure.messages;
    let count = number(own + written);

    let text = format!("The user {user} and {count} messages were erased.");
    let notice = dependent_keys::notice(call, &observer.transition());
    Ok(FormOutcome::flash("users", text).with_warning(notice))
}

//! The page of one room: it selects a tab, passes each form to the module of that tab, and destroys the room.

use hearth_base::jid::BareJid;
use hearth_base::scopes::Area;
use hearth_service::profiles::room_avatar_hashes;
use hearth_state::State;
use hearth_state::rooms::Room;
use maud::{Markup, html};

use super::target::Target;
use super::{affiliations, bookmarks, list, moderation, occupants, settings};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::audit;
use crate::pages::cluster::backup::undelete_hint;
use crate::ui::format::{count, number};
use crate::ui::navigation::Tab;

const TABS: &[Tab] = &[
    ("", "Occupants", Area::Rooms),
    (settings::TAB, "Settings", Area::Rooms),
    (affiliations::TAB, "Affiliations", Area::Rooms),
    (moderation::TAB, "Recent messages", Area::Messages),
    ("history", "Audit log", Area::Audit),
];

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let target = Target::of(call, &call.query)?;
    let Target {
        address, jid, name, ..
    } = &target;
    let room = target.find(&call.state)?;

    let tabs = call.tabs("room", jid, TABS)?;
    if call.query.get("do") == "destroy" && call.may_send("room", "destroy") {
        return Ok(confirm_destruction(&target, room));
    }

    if let Some(question) = moderation::repeated_question(&target).await {
        return Ok(question);
    }

    let content = match call.query.get("tab") {
        settings::TAB => settings::tab(&target, room),
        affiliations::TAB => affiliations::tab(&target, room),
        moderation::TAB => moderation::tab(&target, room),
        "history" => audit::history_of_room(call, address).await?,
        _ => html! { (occupants::tab(&target, room)) (tools(&target)) },
    };

    let main = html! {
        h1 {
            @if has_picture(&target, &call.state) { img.avatar src=(link("avatar", &[("room", jid)])) alt=""; " " }
            (name) " " small { (address.service) " " (list::setting_tags(room)) }
        }
        @if let Some(subject) = &room.subject { p { "Subject: " (subject.text) } }
        @if call.may_read(Area::Archive) { p { a href=(link("messages", &[("room", jid)])) { "Read and search the archive" } } }
        @if room.settings.persistent { (bookmarks::of_room(call, jid)) }
        (tabs)
        (content)
    };
    Ok(PageContent::new(format!("{name} · Rooms"), main))
}

fn has_picture(target: &Target, state: &State) -> bool {
    room_avatar_hashes(state, &target.address).next().is_some()
}

fn tools(target: &Target) -> Markup {
    let Target { call, jid, .. } = target;

    html! {
        div.tools {
            @if has_picture(target, &call.state) { (call.action_button("room", "remove-picture", &[("name", jid)], "Remove the avatar")) }
            @if call.may_send("room", "destroy") { a.button href=(link("room", &[("name", jid), ("do", "destroy")])) { "Destroy the room…" } }
        }
    }
}

fn confirm_destruction(
    Target {
        call, jid, name, ..
    }: &Target,
    room: &Room,
) -> PageContent {
    let main = html! {
        h1 { "Destroy " (name) "?" }
        p { (undelete_hint(call)) " Destroying the room removes:" }
        ul {
            li { "occupants: " b { (number(room.occupant_count() as u64)) } }
            li { "affiliations: " b { (number(room.affiliations.len() as u64)) } }
            li { "its discussion history: " b { (count(room.history.len(), "message", "messages")) } }
        }
        form.form method="post" action="room" {
            (call.hidden_fields("destroy"))
            input type="hidden" name="name" value=(jid);
            label for="reason" { "Reason, shown to occupants" }
            input id="reason" name="reason" value=(call.field_value("reason", "")) autofocus maxlength="1000" autocomplete="off";
            label for="other" { "Alternate room" }
            input id="other" name="other" value=(call.field_value("other", "")) placeholder={ "name@" (jid.domain()) } autocomplete="off" autocapitalize="none";
            label for="typed" { "Type " b { (name) } " to confirm" }
            input id="typed" name="typed" required autocomplete="off" autocapitalize="none" spellcheck="false";
            (call.button("danger", &format!("Destroy {name}"))) " "
            a.button href=(link("room", &[("name", jid)])) { "Cancel" }
        }
    };
    PageContent::new(format!("Destroy {name}"), main)
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let target = &Target::of(call, &call.form)?;

    match call.form.get("do") {
        "role" => occupants::set_role(target).await,
        "invite" => occupants::invite(target).await,
        "settings" => settings::save(target).await,
        "password" => settings::set_password(target, Some(call.form.get("password"))).await,
        "remove-password" => settings::set_password(target, None).await,
        "grant" => affiliations::grant(target).await,
        "revoke" => affiliations::revoke(target).await,
        "restore" => affiliations::restore(target).await,
        "ban" => moderation::ban(target).await,
        "remove-message" => moderation::remove_message(target).await,
        "remove-picture" => remove_picture(target).await,
        "destroy" => destroy(target).await,
        _ => Err(PageError::unknown_form()),
    }
}

async fn remove_picture(target: &Target<'_>) -> Result<FormOutcome> {
    let Target { call, name, .. } = target;
    target.find(&call.state)?;

    let profiles = &call.service().profiles;
    let states = call
        .change(async |caller| {
            profiles
                .remove_room_vcard(caller, target.address.clone())
                .await
        })
        .await?;
    Ok(match has_picture(target, &states.before) {
        true => FormOutcome::flash(target.page(), format!("The avatar of {name} was removed.")),
        false => call.unchanged(target.page(), &format!("{name} has no avatar")),
    })
}

async fn destroy(target: &Target<'_>) -> Result<FormOutcome> {
    let Target { call, name, .. } = target;
    let typed = call.form.get("typed").trim();
    if typed != name && typed != target.address.room.as_str() {
        return Err(PageError::invalid(format!(
            "The name you entered does not match {name}."
        )));
    }

    // A name without a domain would be sent to the occupants as a server.
    let alternative = call.form.optional("other").map(str::trim).map(|other| {
        let jid = match other.contains('@') {
            true => BareJid::parse(other),
            false => BareJid::parse(&format!("{other}@{}", target.address.service)),
        };
        jid.map_err(|_| PageError::invalid(format!("“{other}” is not a valid room JID.")))
    });
    let reason = call.form.optional("reason").map(Into::into);

    let rooms = &call.service().rooms;
    rooms
        .destroy_room_with_notice(
            &call.caller(),
            &target.named(),
            reason,
            alternative.transpose()?,
        )
        .await?;
    Ok(FormOutcome::flash(
        "rooms",
        format!("The room {name} was destroyed."),
    ))
}

//! The page of one room: occupants, settings, affiliations and recent messages.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Resource};
use hearth_base::scopes::Area;
use hearth_service::patch::{Patch, RoomDocument};
use hearth_service::profiles::room_avatar_hashes;
use hearth_service::rooms::{AffiliateName, GrantOptions, NamedRoom};
use hearth_state::Item;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{Address, Occupant, Role, Room, Settings};
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{bookmarks, list};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::{Fields, link};
use crate::pages::audit;
use crate::pages::groups::by_name;
use crate::ui::edit_conflict;
use crate::ui::format::{count, number, time};
use crate::ui::names::{self, shown};
use crate::ui::navigation::Tab;

const TABS: &[Tab] = &[
    ("", "Occupants", Area::Rooms),
    ("settings", "Settings", Area::Rooms),
    ("people", "Affiliations", Area::Rooms),
    ("words", "Recent messages", Area::Messages),
    ("history", "Audit log", Area::Audit),
];

/// The boolean settings, each with its form field, its field in a patch, and its label.
const BOOLEAN_FIELDS: [(&str, &str, &str); 10] = [
    (
        "persistent",
        "persistent",
        "Persistent: kept when the last occupant leaves",
    ),
    ("public", "publicRoom", "Listed in the room directory"),
    ("members_only", "membersOnly", "Members-only"),
    (
        "moderated",
        "moderated",
        "Moderated: only occupants with voice may send messages",
    ),
    ("log", "logEnabled", "Archive messages"),
    (
        "invite",
        "canOccupantsInvite",
        "Occupants may invite others",
    ),
    (
        "subject",
        "canOccupantsChangeSubject",
        "Occupants may change the subject",
    ),
    (
        "nick",
        "canChangeNickname",
        "Occupants may change their nicknames",
    ),
    (
        "jid",
        "canAnyoneDiscoverJID",
        "Real JIDs are visible to all occupants",
    ),
    (
        "register",
        "registrationEnabled",
        "Users may register with the room",
    ),
];

/// The room that the page is about.
fn requested_room(call: &Call) -> Result<(Address, &Arc<Room>)> {
    let text = call.query.get("name");
    let jid = BareJid::parse(text).map_err(|_| PageError::not_found("room", text))?;
    let name = jid.display_node().to_string();
    let found = NamedRoom::new(jid.domain(), &name, call.service().domain());
    found
        .find(&call.state)
        .map_err(|_| PageError::not_found("room", text))
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let (address, room) = requested_room(call)?;
    let jid = address.jid();
    let tabs = call.tabs("room", &jid, TABS)?;
    if call.query.get("do") == "destroy" && call.may_send("room", "destroy") {
        return Ok(confirm_destruction(call, &jid, room));
    }
    let content = match call.query.get("tab") {
        "settings" => settings(call, &address, room),
        "people" => affiliations(call, &jid, room),
        "words" => recent_messages(room),
        "history" => audit::history_of(call, &address.room).await?,
        _ => occupants_tab(call, &address, room),
    };
    let subject = room.subject.as_ref().map(|subject| subject.text.as_ref());
    let main = html! {
        h1 {
            @if has_picture(call, &address) { img.avatar src=(link("avatar", &[("room", &jid)])) alt=""; " " }
            (address.room) " " small { (address.service) " " (list::setting_tags(room)) }
        }
        @if let Some(subject) = subject { p { "Subject: " (subject) } }
        @if call.may_read(Area::Archive) { p { a href=(link("messages", &[("room", &jid)])) { "Read and search the archive" } } }
        @if room.settings.persistent { (bookmarks::of_room(call, &jid)) }
        (tabs)
        (content)
    };
    Ok(PageContent::new(format!("{} · Rooms", address.room), main))
}

fn has_picture(call: &Call, address: &Address) -> bool {
    room_avatar_hashes(&call.state, address).next().is_some()
}

fn occupants_tab(call: &Call, address: &Address, room: &Room) -> Markup {
    let jid = &address.jid();
    let occupants = room.occupants();
    let may_change = call.may_send("room", "role");
    let table = html! {
        div.scroll { table {
            thead { tr {
                @if may_change { th.tick-cell { span.unseen { "Select" } } }
                th { "Nickname" } th { "User" } th { "Role" } th.less { "Affiliation" } th.less { "Node" }
            } }
            tbody { @for one in &occupants { (occupant(call, one, may_change)) } }
        } }
    };
    html! {
        p { (call.value("inside", count(occupants.len(), "occupant", "occupants"))) " " button type="button" id="news" hidden data-spare="0" {} }
        @if occupants.is_empty() { p.empty { "The room is empty." } } @else if !may_change {
            (table)
        } @else {
            form method="post" action="room" {
                (call.hidden_fields("role"))
                input type="hidden" name="name" value=(jid);
                (table)
                div.tools {
                    label for="reason" { "Reason" }
                    input id="reason" type="text" name="reason" maxlength="1000" autocomplete="off";
                    @for (value, label) in [("", "Kick"), ("visitor", "Revoke voice"), ("participant", "Grant voice"), ("moderator", "Make moderator")] {
                        button name="role" value=(value) disabled[call.viewer.read_only_reason.is_some()] { (label) }
                    }
                }
            }
        }
        (call.form("tools", "room", "invite", html! {
            input type="hidden" name="name" value=(jid);
            input type="text" name="who" value=(call.field_value("who", "")) aria-label="User or group" placeholder="User or group" list=(by_name::SUGGESTIONS) required autocapitalize="none";
            (by_name::suggestions(call))
            input type="text" name="why" value=(call.field_value("why", "")) aria-label="Message" placeholder="Message (optional)" maxlength="1000" autocomplete="off";
            (call.button("", "Invite"))
        }))
        div.tools {
            @if has_picture(call, address) { (call.action_button("room", "remove-picture", &[("name", jid)], "Remove the avatar")) }
            @if may_change { a.button href=(link("room", &[("name", jid), ("do", "destroy")])) { "Destroy the room…" } }
        }
    }
}

fn occupant(call: &Call, one: &Occupant, is_selectable: bool) -> Markup {
    let user = one.session.bare.local_user(call.service().domain());
    let id = |what: &str| format!("{what}{}", one.serial);
    html! {
        tr id=(call.row(id("o"))) {
            @if is_selectable { td.tick-cell { input type="checkbox" name="nick" value=(one.nick.as_str()) aria-label={ "Select " (one.nick.as_str()) }; } }
            (call.cell(&id("n"), "", one.nick.as_str()))
            td { @if let Some(user) = &user { (call.anchor(&link("user", &[("name", user)]), shown(user))) } @else { (shown(&one.session.bare)) } }
            (call.cell(&id("r"), "", one.role.as_str()))
            (call.cell(&id("a"), "less", one.affiliation.map_or("none", Affiliation::as_str)))
            td.less.keep { (call.console.node_name(&call.state, one.node)) }
        }
    }
}

fn settings(call: &Call, address: &Address, room: &Room) -> Markup {
    let current = &room.settings;
    if !call.may_send("room", "settings") {
        return html! { pre { (describe(current)) } };
    }
    let was_sent = call.form.has("title");
    let stored = json!(RoomDocument::with_settings(current));
    html! {
        form.form method="post" action="room" {
            (call.hidden_fields("settings"))
            (edit_conflict::version_field(call, &Item::Room(address.clone()), describe(current)))
            input type="hidden" name="name" value=(address.jid());
            input type="hidden" name="tab" value="settings";
            label for="title" { "Title" }
            input id="title" name="title" value=(call.field_value("title", current.natural_name.as_deref().unwrap_or_default())) maxlength="1000" autocomplete="off";
            label for="description" { "Description" }
            textarea id="description" name="description" rows="3" maxlength="4000" { (call.field_value("description", current.description.as_deref().unwrap_or_default())) }
            label for="most" { "Maximum occupants" }
            input id="most" name="most" type="number" min="0" value=(call.field_value("most", &current.max_users.to_string())) aria-describedby="most-hint";
            p.hint id="most-hint" { "Enter 0 for no limit." }
            label for="password" { "Password" }
            input id="password" name="password" type="password" autocomplete="new-password" aria-describedby="password-hint";
            p.hint id="password-hint" { "Leave it empty to keep the current password." }
            @if current.required_password().is_some() { label.tick { input type="checkbox" name="open" checked[call.form.has("open")]; "Remove the password" } }
            @for (key, field, label) in BOOLEAN_FIELDS {
                @let is_on = if was_sent { call.form.has(key) } else { stored[field] == true };
                label.tick { input type="checkbox" name=(key) checked[is_on]; (label) }
            }
            (call.button("main", "Save"))
        }
    }
}

fn affiliations(call: &Call, jid: &BareJid, room: &Room) -> Markup {
    const MAX_ROWS: usize = 500;
    let server = call.service().domain();
    let all = room.affiliations.in_order();
    let about = |affiliate: &str, affiliation: Affiliation| {
        [
            ("name", jid.to_string()),
            ("tab", "people".into()),
            ("who", affiliate.to_owned()),
            ("affiliation", affiliation.as_str().to_owned()),
        ]
    };
    html! {
        div.scroll { table {
            thead { tr { th { "User or group" } th { "Affiliation" } th { span.unseen { "Actions" } } } }
            tbody { @for (affiliate, affiliation) in all.iter().take(MAX_ROWS) {
                @let fields = about(&affiliate.jid(server), *affiliation);
                @let fields = fields.each_ref().map(|(name, value)| (*name, value.as_str()));
                tr { td { (affiliate_name(call, affiliate)) } td { (affiliation.as_str()) } td { (call.action_button("room", "revoke", &fields, "Remove")) } }
            } }
        } }
        @if all.len() > MAX_ROWS { p.quiet { "Showing the first " (MAX_ROWS) " of " (number(all.len() as u64)) " affiliations. The API lists all." } }
        (call.form("tools", "room", "grant", html! {
            input type="hidden" name="name" value=(jid);
            input type="hidden" name="tab" value="people";
            input type="text" name="who" aria-label="User or group" placeholder="User or group" list=(by_name::SUGGESTIONS) required autocapitalize="none";
            (by_name::suggestions(call))
            select name="affiliation" aria-label="Affiliation" {
                @for affiliation in Affiliation::ALL { option value=(affiliation.as_str()) selected[affiliation == Affiliation::Member] { (affiliation.as_str()) } }
            }
            (call.button("", "Add"))
        }))
    }
}

fn affiliate_name(call: &Call, affiliate: &Affiliate) -> Markup {
    match affiliate {
        Affiliate::User(jid) => html! { (shown(jid)) },
        Affiliate::Group(name) => html! { (by_name::anchor(call, name)) " " span.tag { "group" } },
    }
}

fn recent_messages(room: &Room) -> Markup {
    html! {
        @if room.history.is_empty() { p.empty { "No messages yet." } } @else {
            div.scroll { table {
                thead { tr { th { "Time" } th { "Nickname" } th { "Message" } } }
                tbody { @for message in room.history.iter().rev() {
                    tr { td.time { (time(message.at)) } td { b { (message.nick.as_str()) } } td { (message.body) } }
                } }
            } }
        }
    }
}

fn confirm_destruction(call: &Call, jid: &BareJid, room: &Room) -> PageContent {
    let name = &jid.display_node().to_string();
    let main = html! {
        h1 { "Destroy " (name) "?" }
        p { "This can only be undone from a backup. Destroying the room removes:" }
        ul {
            li { "occupants: " b { (number(room.iter().count() as u64)) } }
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
    let text = call.form.get("name");
    let jid = BareJid::parse(text).map_err(|_| PageError::not_found("room", text))?;
    let name = &jid.display_node().to_string();
    let room = NamedRoom::new(jid.domain(), name, call.service().domain());
    let page = link("room", &[("name", &jid), ("tab", call.form.get("tab"))]);
    let (service, caller) = (call.service(), call.caller());
    let target = call.form.get("who");
    let target = match call.state.groups.get(target) {
        Some(_) => target.to_owned(),
        None => names::stored(call, target),
    };
    let (target, group) = (target.as_str(), by_name::of_jid(&target));
    let (affiliate, target_shown) = match &group {
        Some(group) => (AffiliateName::Group(group), group.clone()),
        None => (AffiliateName::Any(target), shown(target)),
    };
    let affiliation = || {
        let raw = call.form.get("affiliation");
        let known = Affiliation::ALL.into_iter().find(|one| one.as_str() == raw);
        known.ok_or_else(|| PageError::not_found("affiliation", raw))
    };
    match call.form.get("do") {
        "role" => set_role(call, &room, page).await,
        "settings" => save(call, &room, page).await,
        "grant" => {
            let options = GrantOptions {
                affiliation: affiliation()?,
                replace: false,
                invite: false,
            };
            service
                .rooms
                .grant_affiliation(&caller, &room, options, &[affiliate])
                .await?;
            Ok(FormOutcome::flash(
                page,
                format!(
                    "The affiliation of {target_shown} in {name} is now {}.",
                    options.affiliation.as_str()
                ),
            ))
        }
        "invite" => {
            let reason = Some(call.form.get("why")).filter(|reason| !reason.is_empty());
            let invited = [target.to_owned()];
            service
                .rooms
                .invite(&caller, &room, &invited, reason.map(Into::into))
                .await?;
            Ok(FormOutcome::flash(
                page,
                format!("{target_shown} was invited to {name}."),
            ))
        }
        "revoke" => {
            let old = affiliation()?;
            service
                .rooms
                .revoke_affiliation(&caller, &room, old, affiliate)
                .await?;
            let text = format!(
                "The {} affiliation of {target_shown} in {name} was removed.",
                old.as_str()
            );
            let fields = [
                ("name", jid.as_str()),
                ("tab", "people"),
                ("who", target),
                ("affiliation", old.as_str()),
            ];
            Ok(FormOutcome::flash(page, text).with_undo("Undo", "room", "grant", &fields))
        }
        "remove-picture" => {
            let (address, _) = room.find(&call.state)?;
            service.profiles.remove_room_vcard(&caller, address).await?;
            let text = format!("The avatar of {name} was removed.");
            Ok(FormOutcome::flash(page, text))
        }
        "destroy" if call.form.get("typed").trim() != name => Err(PageError::invalid(format!(
            "The name you entered does not match {name}."
        ))),
        "destroy" => {
            let other = Some(call.form.get("other")).filter(|other| !other.is_empty());
            let other = other.map(|other| {
                BareJid::parse(other)
                    .map_err(|_| PageError::invalid(format!("“{other}” is not a valid room JID.")))
            });
            let reason = Some(call.form.get("reason")).filter(|reason| !reason.is_empty());
            service
                .rooms
                .destroy_room_with_notice(
                    &caller,
                    &room,
                    reason.map(Into::into),
                    other.transpose()?,
                )
                .await?;
            Ok(FormOutcome::flash(
                "rooms",
                format!("The room {name} was destroyed."),
            ))
        }
        _ => Err(PageError::unknown_form()),
    }
}

async fn set_role(call: &Call, room: &NamedRoom<'_>, page: String) -> Result<FormOutcome> {
    let nicks = call
        .form
        .all("nick")
        .filter_map(|nick| Resource::parse(nick).ok());
    let nicks: Vec<Resource> = nicks.collect();
    if nicks.is_empty() {
        return Err(PageError::invalid("No occupants are selected."));
    }
    let role = Role::from_name(call.form.get("role"));
    let reason = Some(call.form.get("reason")).filter(|reason| !reason.is_empty());
    let occupants = count(nicks.len(), "occupant", "occupants");
    call.service()
        .rooms
        .set_roles(&call.caller(), room, nicks, role, reason.map(Into::into))
        .await?;
    let text = match role {
        Some(role) => format!("New role for {occupants}: {}.", role.as_str()),
        None => format!("Removed {occupants} from the room."),
    };
    Ok(FormOutcome::flash(page, text))
}

/// The settings in readable form, one per line.
fn describe(settings: &Settings) -> String {
    let values = settings.audit_values();
    let lines = values
        .iter()
        .map(|(name, value)| format!("{name}: {value}"));
    lines.collect::<Vec<_>>().join("\n")
}

async fn save(call: &Call, room: &NamedRoom<'_>, page: String) -> Result<FormOutcome> {
    let (address, stored) = room.find(&call.state)?;
    let caller = edit_conflict::unless_changed(call, Item::Room(address.clone()))?;

    let patch = Patch::parse(
        submitted_settings(&call.form, &stored.settings)?,
        call.service().domain(),
    )?;
    call.service()
        .patches
        .patch_room(&caller, &address, &patch, false)
        .await?;
    Ok(FormOutcome::flash(page, "The settings were saved."))
}

fn submitted_settings(form: &Fields, stored: &Settings) -> Result<Value> {
    let typed = form.get("most");
    let invalid = |_| PageError::invalid(format!("“{typed}” is not a valid number of occupants."));
    let mut patch = json!({
        "naturalName": form.edited_line("title", stored.natural_name.as_deref()),
        "description": form.edited_text("description", stored.description.as_deref()),
        "maxUsers": typed.parse::<u32>().map_err(invalid)?,
    });

    for (key, field, _) in BOOLEAN_FIELDS {
        patch[field] = form.has(key).into();
    }

    match form.get("password") {
        _ if form.has("open") => patch["password"] = Value::Null,
        "" => {}
        password => patch["password"] = password.into(),
    }
    Ok(patch)
}

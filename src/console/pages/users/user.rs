//! The page of one user account, with its tabs and actions.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::patch::Patch;
use hearth_service::users::Account;
use hearth_service::users::erasure::MessageCounts;
use hearth_state::Item;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::Address;
use hearth_state::users::User;
use maud::{Markup, html};
use serde_json::json;

use super::{devices, files, list, login_tokens, permissions, quotas, roster, vcard};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::groups::by_name;
use crate::pages::rooms::pubsub;
use crate::pages::{audit, sessions};
use crate::ui::format::{number, time};
use crate::ui::names::{self, shown};
use crate::ui::navigation::Tab;
use crate::ui::{edit_conflict, ldap_managed};

/// The maximum number of rooms listed.
const MAX_ROOMS_SHOWN: usize = 200;

const TABS: &[Tab] = &[
    ("", "Profile", Area::Users),
    ("sessions", "Sessions", Area::Sessions),
    (devices::TAB, "Devices", Area::Sessions),
    (login_tokens::TAB, "App passwords", Area::Logins),
    ("groups", "Groups", Area::Groups),
    ("contacts", "Roster", Area::Rosters),
    ("rooms", "Rooms", Area::Rooms),
    (vcard::TAB, "vCard", Area::Users),
    (pubsub::TAB, "PEP", Area::PubSub),
    (files::TAB, "Files", Area::Users),
    (quotas::TAB, "Quotas", Area::Users),
    ("rights", "Permissions", Area::Keys),
    ("history", "Audit log", Area::Audit),
];

/// The account that the page is about.
fn requested_user(call: &Call) -> Result<(Localpart, &Arc<User>)> {
    let text = call.query.get("name");
    let name = Localpart::parse(&names::username(&call.state, text))
        .map_err(|_| PageError::not_found("user", text))?;
    let user = call.state.users.get(&name);
    Ok((
        name,
        user.ok_or_else(|| PageError::not_found("user", text))?,
    ))
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let (name, user) = requested_user(call)?;
    let tabs = call.tabs("user", &name, TABS)?;
    if call.query.get("do") == "delete" && may_delete(call, &name) {
        return Ok(confirm_deletion(call, &name));
    }
    let content = match call.query.get("tab") {
        "sessions" => sessions::list::of_user(call, &name).await,
        devices::TAB => devices::of_user(call, &name),
        login_tokens::TAB => login_tokens::of_user(call, &name, user),
        "groups" => groups(call, &name),
        "contacts" => roster::list(call, &name).await,
        "rooms" => rooms(call, &name),
        vcard::TAB => vcard::of_user(call, &name, user).await?,
        pubsub::TAB => pubsub::of_user(call, &name).await?,
        files::TAB => files::of_user(call, &name).await,
        quotas::TAB => quotas::of_user(call, &name),
        "rights" => permissions::of_user(call, &name, user),
        "history" => audit::history_of(call, &name).await?,
        _ => profile(call, &name, user),
    };
    let main = html! {
        h1 {
            @if call.state.pubsub.avatar(&name).is_some() { img.avatar src=(link("avatar", &[("name", &name)])) alt=""; " " }
            (shown(&name)) " " small { (call.value("state", list::state(call, &name))) }
        }
        (tabs)
        @if call.may_read(Area::Archive) && call.query.get("tab").is_empty() { p { a href=(link("messages", &[("user", &name)])) { "Read and search messages" } } }
        (content)
    };
    Ok(PageContent::new(format!("{} · Users", shown(&name)), main))
}

fn may_delete(call: &Call, name: &Localpart) -> bool {
    let entry = ldap_managed::user(call, name);
    call.may_send("user", "delete") && entry.is_none_or(|entry| entry.missing_since.is_some())
}

fn profile(call: &Call, name: &Localpart, user: &User) -> Markup {
    let [full, mail] = [&user.name, &user.email].map(|text| text.as_deref().unwrap_or_default());
    let may_change = permissions::may_change(call, name, user);
    let entry = ldap_managed::user(call, name);
    let may_edit = may_change && entry.is_none() && call.may_send("user", "edit");
    let may_unlock = may_change && entry.is_none_or(|entry| !entry.is_locked());
    let has_own_avatar =
        call.state.pubsub.avatar(name).is_some() && entry.is_none_or(|entry| entry.photo.is_none());
    let about = [("name", name.as_str())];
    let is_locked = call.state.lockouts.contains(name);
    let binding = call.state.identities.of(name);
    html! {
        dl.facts {
            div { dt { "JID" } dd.mono { (call.service().jid(name)) } }
            @if !may_edit {
                div { dt { "Full name" } dd { (full) } }
                div { dt { "Email" } dd { (mail) } }
            }
            div { dt { "Created" } dd { (time(user.created)) } }
            div { dt { "Last modified" } dd { (time(user.modified)) } }
            div { dt { "Last online" } dd { (list::last_online(call, name)) } }
            @if let Some(since) = call.state.lockouts.since(name) {
                div { dt { "Locked" } dd { (time(since)) ", " (ldap_managed::lock_reason(call, name)) } }
            }
            @if let Some(binding) = binding {
                div { dt { "Single sign-on identity" } dd.mono { (&*binding.identity.subject) " at " (&*binding.identity.issuer) } }
                div { dt { "Last single sign-on" } dd { (time(binding.last_login)) } }
            }
            @if let Some(entry) = &user.entry {
                div { dt { "Directory entry" } dd.mono { (entry.dn) } }
                @if let Some(gone) = entry.missing_since { div { dt { "Removed from the directory" } dd { (time(gone)) } } }
            }
        }
        div.tools {
            @if may_unlock && is_locked { (call.action_button("user", "unlock", &about, "Unlock")) }
            @if may_change && !is_locked { (call.button_for_others(name, "lock", &about, "Lock")) }
            (call.action_button("sessions", "end-all", &about, "Close all sessions"))
            @if may_change && has_own_avatar { (call.action_button("user", "remove-avatar", &about, "Remove the avatar")) }
            @if may_change && binding.is_some() { (call.action_button("user", "unbind", &about, "Remove the identity")) }
            (call.action_button("export", "export", &about, "Export personal data"))
            @if may_change && may_delete(call, name) && *name != call.viewer.operator.name { a.button.end href=(link("user", &[("name", name), ("do", "delete")])) { "Delete…" } }
        }
        @if entry.is_some() { p.quiet { "Name, email and password are managed in the directory." } }
        @if may_change && entry.is_none() { (edit_forms(call, name, user, [full, mail])) }
        @if !user.properties.is_empty() {
            h2 { "Properties" }
            div.scroll { table {
                thead { tr { th { "Key" } th { "Value" } } }
                tbody { @for (key, value) in &user.properties { tr { td.mono { (key) } td { (value) } } } }
            } }
        }
    }
}

fn edit_forms(call: &Call, name: &Localpart, user: &User, [full, mail]: [&str; 2]) -> Markup {
    let edit = html! {
        (edit_conflict::version_field(call, &Item::User(name.clone()), describe_profile(user)))
        input type="hidden" name="name" value=(name);
        label for="full" { "Full name" }
        input id="full" name="full" value=(call.field_value("full", full)) maxlength="100" autocomplete="off";
        label for="email" { "Email" }
        input id="email" name="email" type="email" value=(call.field_value("email", mail)) maxlength="100" autocomplete="off";
        label for="password" { "New password" }
        input id="password" name="password" type="password" autocomplete="new-password" aria-describedby="password-hint";
        p.hint id="password-hint" {
            "Leave it empty to keep the current password."
            @if let Some(min_length) = list::min_password_length(call) { " Minimum length: " (min_length) " characters." }
        }
        (call.button("main", "Save"))
    };
    let rename = html! {
        input type="hidden" name="name" value=(name);
        label for="to" { "New username" }
        input id="to" name="to" value=(call.field_value("to", "")) required maxlength="64" autocomplete="off" autocapitalize="none" aria-describedby="to-hint";
        p.hint id="to-hint" { "Groups, rosters and rooms are updated. All sessions are closed." }
        (call.button("", "Rename"))
    };
    html! {
        (call.form("form", "user", "edit", edit))
        @if call.may_send("user", "rename") { h2 { "Rename" } (call.form("form", "user", "rename", rename)) }
    }
}

fn describe_profile(user: &User) -> String {
    let text = |text: &Option<Box<str>>| text.as_deref().unwrap_or("(none)").to_owned();
    format!(
        "Full name: {}\nEmail: {}",
        text(&user.name),
        text(&user.email)
    )
}

fn groups(call: &Call, name: &Localpart) -> Markup {
    let jid = call.service().jid(name);
    let all: Vec<_> = call.state.groups.of(&jid).collect();
    html! {
        @if all.is_empty() { p.empty { (shown(name)) " is not a member of any group." } } @else {
            ul { @for group in all { li { a href=(link("group", &[("name", group)])) { (group) } (ldap_managed::group_tag(call, group)) } } }
        }
        (call.form("tools", "user", "join", html! {
            input type="hidden" name="name" value=(name);
            input type="hidden" name="tab" value="groups";
            input type="text" name="group" aria-label="Group" placeholder="Group name" list=(by_name::SUGGESTIONS) required maxlength="50" autocomplete="off";
            (by_name::suggestions(call))
            (call.button("", "Add to the group"))
        }))
    }
}

/// The rooms that the user is affiliated with or currently in.
fn rooms(call: &Call, name: &Localpart) -> Markup {
    let user = Affiliate::User(call.service().jid(name));
    let all: Vec<_> = call.state.rooms.of(&user).take(MAX_ROOMS_SHOWN).collect();
    let joined = call
        .state
        .sessions
        .of(name)
        .flat_map(|session| call.state.rooms.entered_by(&session.serial));
    let mut joined: Vec<&Address> = joined.take(MAX_ROOMS_SHOWN).collect();
    joined.dedup();
    let link = |address: &Address| {
        let jid = address.jid();
        call.anchor(&link("room", &[("name", jid.as_str())]), jid.as_str())
    };
    html! {
        h2 { "Joined rooms" }
        @if joined.is_empty() { p.empty { (shown(name)) " has not joined any rooms." } }
        ul { @for address in joined { li { (link(address)) } } }
        h2 { "Affiliations" }
        @if all.is_empty() { p.empty { (shown(name)) " has no room affiliations." } }
        ul { @for (address, affiliation) in all { li { (link(address)) " " span.tag { (affiliation.as_str()) } } } }
    }
}

/// Lists what is deleted with the account, and asks for its name as confirmation.
fn confirm_deletion(call: &Call, name: &Localpart) -> PageContent {
    let jid = call.service().jid(name);
    let state = &call.state;
    let user = Affiliate::User(jid.clone());
    let owned = state.rooms.of(&user);
    let owned = owned.filter(|(_, affiliation)| *affiliation == Affiliation::Owner);
    let solely_owned = owned.filter(|(address, _)| {
        let room = state.rooms.get(&address.service, &address.room);
        room.is_some_and(|room| room.affiliations.owners() == 1)
    });
    let main = html! {
        h1 { "Delete " (shown(name)) "?" }
        p { "This can only be undone from a backup. Deleting the account removes:" }
        ul {
            li { "open sessions: " b { (state.sessions.of(name).count()) } }
            li { "group memberships: " b { (state.groups.of(&jid).count()) } }
            li { "contacts: " b { (state.rosters.of(name).count()) } ", and the user's entries in other rosters" }
            li { "sole ownership of rooms, which passes to an administrator: " b { (solely_owned.count()) } }
            li { "uploaded files, which messages may link to, unless they are recorded" }
            li { "offline messages, vCard, private XML storage and published items" }
        }
        form.form method="post" action="user" {
            (call.hidden_fields("delete"))
            input type="hidden" name="name" value=(name);
            label for="typed" { "Type " b { (shown(name)) } " to confirm" }
            input id="typed" name="typed" required autofocus autocomplete="off" autocapitalize="none" spellcheck="false";
            @if call.may_send("user", "erase") { label.tick { input type="checkbox" name="messages"; "Also erase all messages that " (shown(name)) " sent to other users and to rooms" } }
            (call.button("danger", &format!("Delete {}", shown(name)))) " "
            a.button href=(link("user", &[("name", name)])) { "Cancel" }
        }
    };
    PageContent::new(format!("Delete {}", shown(name)), main)
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let text = call.form.get("name");
    let name = Localpart::parse(text).map_err(|_| PageError::not_found("user", text))?;
    let about = [("name", name.as_str())];
    let (page, caller) = (link("user", &about), call.caller());
    match call.form.get("do") {
        "lock" => {
            permissions::reject_own_account(call, &name, "lock")?;
            call.service().auth.lock_user(&caller, name.clone()).await?;
            let text = format!(
                "{} is locked, and all their sessions were closed.",
                shown(&name)
            );
            Ok(FormOutcome::flash(page, text).with_undo("Unlock", "user", "unlock", &about))
        }
        "unlock" => {
            call.service()
                .auth
                .unlock_user(&caller, name.clone())
                .await?;
            let text = format!("{} was unlocked.", shown(&name));
            Ok(FormOutcome::flash(page, text).with_undo("Lock", "user", "lock", &about))
        }
        "appoint" | "dismiss" | "entrust" | "release" => permissions::act(call, &name).await,
        "edit" => edit(call, &name, page).await,
        "join" => {
            let group = call.form.get("group").to_owned();
            let text = format!("{} was added to the group {group}.", shown(&name));
            call.service()
                .groups
                .join_groups(&caller, &name, vec![group])
                .await?;
            Ok(FormOutcome::flash(
                link("user", &[("name", &name), ("tab", "groups")]),
                text,
            ))
        }
        "add-contact" => roster::add(call, &name).await,
        "remove-contact" => roster::remove(call, &name).await,
        "edit-vcard" => vcard::save(call, &name).await,
        "delete-vcard" => {
            call.service()
                .profiles
                .delete_vcard(&caller, name.clone())
                .await?;
            Ok(FormOutcome::flash(
                page,
                format!("The vCard of {} was deleted.", shown(&name)),
            ))
        }
        "remove-avatar" => {
            call.service()
                .profiles
                .remove_avatar(&caller, name.clone())
                .await?;
            Ok(FormOutcome::flash(
                page,
                format!("The avatar of {} was removed.", shown(&name)),
            ))
        }
        "unpublish" => pubsub::remove_of_user(call, &name).await,
        "end-device" => devices::revoke(call, &name, false).await,
        "end-devices" => devices::revoke(call, &name, true).await,
        "delete-push" => devices::delete_push(call, &name).await,
        "revoke-login" => login_tokens::revoke(call, &name, false).await,
        "revoke-logins" => login_tokens::revoke(call, &name, true).await,
        "unbind" => {
            call.service().oidc.unbind(&caller, name.clone()).await?;
            let text = format!(
                "The identity of {} was removed. The next single sign-on binds the account again.",
                shown(&name)
            );
            Ok(FormOutcome::flash(page, text))
        }
        "remove-file" => files::remove(call, Some(&name)).await,
        "rename" => {
            let to = names::username(&call.state, call.form.get("to"));
            let account = Account {
                username: Some(to.clone()),
                ..Account::default()
            };
            call.service()
                .users
                .rename_user(&caller, name.clone(), account)
                .await?;
            Ok(FormOutcome::flash(
                link("user", &[("name", to.as_str())]),
                format!("{} was renamed to {}.", shown(&name), shown(&to)),
            ))
        }
        "delete" => {
            permissions::reject_own_account(call, &name, "delete")?;
            let typed = call.form.get("typed").trim();
            if typed != name.as_str() && typed != shown(&name) {
                return Err(PageError::invalid(format!(
                    "The name you entered does not match {}.",
                    shown(&name)
                )));
            }
            if !call.form.has("messages") {
                call.service()
                    .users
                    .delete_user(&caller, name.clone())
                    .await?;
                return Ok(FormOutcome::flash(
                    "users",
                    format!("The user {} was deleted.", shown(&name)),
                ));
            }
            call.check_form("user", "erase")?;
            let erasure = call
                .service()
                .users
                .erase_user(&caller, name.clone(), true, || ());
            let MessageCounts { own, written } = erasure.await?.messages;
            let count = number(own + written);
            let text = format!(
                "The user {} and {count} messages were erased.",
                shown(&name)
            );
            Ok(FormOutcome::flash("users", text))
        }
        _ => Err(PageError::unknown_form()),
    }
}

async fn edit(call: &Call, name: &Localpart, page: String) -> Result<FormOutcome> {
    let caller = edit_conflict::unless_changed(call, Item::User(name.clone()))?;
    let password = call.form.get("password");
    let mut fields =
        json!({ "name": call.form.optional("full"), "email": call.form.optional("email") });
    if !password.is_empty() {
        fields["password"] = password.into();
    }

    let patch = Patch::parse(fields, call.service().domain())?;
    call.service()
        .patches
        .patch_user(&caller, name, &patch)
        .await?;

    let text = match password {
        "" => format!("{} was updated.", shown(name)),
        _ => format!("{} was updated, and the password was changed.", shown(name)),
    };
    Ok(FormOutcome::flash(page, text))
}

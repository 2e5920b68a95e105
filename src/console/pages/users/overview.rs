//! The first tab of a user's page: the profile, the groups and the access, and the actions on the account itself.

use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::explain::lock_reason;
use hearth_service::oidc::Settings;
use hearth_service::patch::Patch;
use hearth_service::users::Account;
use hearth_state::identities::BindingStatus;
use hearth_state::users::User;
use hearth_state::{Item, State};
use maud::{Markup, html};
use serde_json::json;

use super::{access, credentials, deletion, groups, list, permissions};
use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::Result;
use crate::http::fields::link;
use crate::ui::format::time;
use crate::ui::names::{self, shown};
use crate::ui::{edit_conflict, ldap_managed};

pub(super) async fn tab(call: &Call, name: &Localpart, user: &User) -> Markup {
    let is_managed = ldap_managed::user(call, name).is_some();
    let may_edit =
        permissions::may_change(call, name, user) && !is_managed && call.may_send("user", "edit");

    html! {
        @if call.may_read(Area::Archive) { p { a href=(link("messages", &[("user", name)])) { "Read and search messages" } } }
        (facts(call, name, user, may_edit))
        (tools(call, name, user))
        div.panels {
            (access::panel(call, name).await)
            @if call.may_read(Area::Groups) { (groups::panel(call, name)) }
            @if may_edit {
                section.panel { h2 { "Profile" } (profile_form(call, name, user)) }
                section.panel { h2 { "Password" } (credentials::password_form(call, name)) }
                section.panel { h2 { "Rename" } (rename_form(call, name)) }
            }
            @if may_confirm_binding(call, name) {
                section.panel { h2 { "Single sign-on" } (binding_form(call, name)) }
            }
        }
        @if is_managed { p.quiet { "Name, email and password are managed in the directory." } }
        @if !user.properties.is_empty() {
            h2 { "Properties" }
            div.scroll { table {
                thead { tr { th { "Key" } th { "Value" } } }
                tbody { @for (key, value) in &user.properties { tr { td.mono { (key) } td { (value) } } } }
            } }
        }
    }
}

fn facts(call: &Call, name: &Localpart, user: &User, may_edit: bool) -> Markup {
    let [full, mail] = [&user.name, &user.email].map(|text| text.as_deref().unwrap_or_default());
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
                div { dt { "Locked" } dd { (time(since)) ", " (lock_reason(&call.state, name)) } }
            }
            @if let Some(binding) = binding {
                div { dt { "Single sign-on identity" } dd.mono { (&*binding.identity.subject) " at " (&*binding.identity.issuer) } }
                @if binding.status != BindingStatus::Unused {
                    div { dt { "Last single sign-on" } dd { (time(binding.last_login)) } }
                }
            }
            @if let Some(entry) = &user.entry {
                div { dt { "Directory entry" } dd.mono { (entry.dn) } }
                @if let Some(gone) = entry.missing_since { div { dt { "Removed from the directory" } dd { (time(gone)) } } }
            }
        }
    }
}

fn tools(call: &Call, name: &Localpart, user: &User) -> Markup {
    let about = [("name", name.as_str())];
    let entry = ldap_managed::user(call, name);
    let is_locked = call.state.lockouts.contains(name);
    let has_own_avatar =
        call.state.pubsub.avatar(name).is_some() && entry.is_none_or(|entry| entry.photo.is_none());

    let may_change = permissions::may_change(call, name, user);
    let may_unlock = may_change && entry.is_none_or(|entry| !entry.is_locked());
    let may_delete =
        may_change && deletion::is_possible(call, name) && *name != call.viewer.operator.name;
    html! {
        div.tools {
            @if may_unlock && is_locked { (call.action_button("user", "unlock", &about, "Unlock")) }
            @if may_change && !is_locked { (call.button_for_others(name, "lock", &about, "Lock")) }
            (call.action_button("sessions", "end-all", &about, "Close all sessions"))
            @if may_change && has_own_avatar { (call.action_button("user", "remove-avatar", &about, "Remove the avatar")) }
            @if may_change && call.state.identities.of(name).is_some() { (call.action_button("user", "unbind", &about, "Remove the identity")) }
            (call.action_button("export", "export", &about, "Export personal data"))
            @if may_delete { a.button.end href=(link("user", &[("name", name), ("do", "delete")])) { "Delete…" } }
        }
    }
}

/// The email field is plain text: a browser would refuse or rewrite addresses that are stored.
fn profile_form(call: &Call, name: &Localpart, user: &User) -> Markup {
    let [full, mail] = [&user.name, &user.email].map(|text| text.as_deref().unwrap_or_default());

    let content = html! {
        (edit_conflict::version_field(call, &Item::User(name.clone()), describe(user)))
        input type="hidden" name="name" value=(name);
        label for="full" { "Full name" }
        input id="full" name="full" value=(call.field_value("full", full)) maxlength="100" autocomplete="off";
        label for="email" { "Email" }
        input id="email" name="email" inputmode="email" value=(call.field_value("email", mail)) maxlength="100" autocomplete="off" autocapitalize="none";
        (call.button("main", "Save"))
    };
    call.form("form", "user", "edit", content)
}

fn rename_form(call: &Call, name: &Localpart) -> Markup {
    let content = html! {
        input type="hidden" name="name" value=(name);
        label for="to" { "New username" }
        input id="to" name="to" value=(call.field_value("to", "")) required maxlength="64" autocomplete="off" autocapitalize="none" aria-describedby="to-hint";
        p.hint id="to-hint" { "Groups, rosters and rooms are updated. All sessions are closed." }
        (call.button("", "Rename"))
    };
    call.form("form", "user", "rename", content)
}

fn may_confirm_binding(call: &Call, name: &Localpart) -> bool {
    let is_offered = Settings::of(&call.state).is_some_and(|settings| !settings.is_excluded(name));
    is_offered
        && call.may_send("user", "bind")
        && *name != call.viewer.operator.name
        && call.service().oidc.needs_confirmation(&call.state, name)
}

/// The field is empty even if the account has an unconfirmed binding, because that may be somebody else's.
fn binding_form(call: &Call, name: &Localpart) -> Markup {
    let content = html! {
        p { "This account has a role, so single sign-on takes it only after a confirmation, here or with its password." }
        input type="hidden" name="name" value=(name);
        label for="subject" { "Subject" }
        input id="subject" name="subject" value=(call.field_value("subject", "")) required maxlength="255" autocomplete="off" autocapitalize="none" aria-describedby="subject-hint";
        p.hint id="subject-hint" { "The user sees it after a single sign-on. Make sure that it comes from them: it gets this account." }
        (call.button("", "Confirm the identity"))
    };
    call.form("form", "user", "bind", content)
}

fn describe(user: &User) -> String {
    let [full, mail] = [&user.name, &user.email].map(|text| text.as_deref().unwrap_or("(none)"));
    format!("Full name: {full}\nEmail: {mail}")
}

fn page(name: &str) -> String {
    link("user", &[("name", name)])
}

pub(super) async fn edit(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let caller = edit_conflict::unless_changed(call, Item::User(name.clone()))?;

    let fields =
        json!({ "name": call.form.optional("full"), "email": call.form.optional("email") });
    let patch = Patch::parse(fields, call.service().domain())?;
    let states = call
        .change_as(caller, async |caller| {
            call.service()
                .patches
                .patch_user(caller, name, &patch)
                .await
        })
        .await?;

    let profile = |state: &State| state.users.get(name).map(|user| describe(user));
    Ok(match profile(&states.before) == profile(&states.after) {
        true => call.unchanged(page(name), "the profile already has these values"),
        false => FormOutcome::flash(page(name), format!("{} was updated.", shown(name))),
    })
}

pub(super) async fn rename(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let to = names::username(&call.state, call.form.get("to"));
    if to == name.as_str() {
        return Ok(call.unchanged(page(name), "the account already has this username"));
    }

    let account = Account {
        username: Some(to.clone()),
        ..Account::default()
    };
    call.service()
        .users
        .rename_user(&call.caller(), name.clone(), account)
        .await?;
    Ok(FormOutcome::flash(
        page(&to),
        format!("{} was renamed to {}.", shown(name), shown(&to)),
    ))
}

pub(super) async fn bind(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let subject = call.form.get("subject").trim();
    let oidc = &call.service().oidc;
    oidc.bind(&call.caller(), name.clone(), subject).await?;

    let text = format!("The identity of {} is confirmed.", shown(name));
    Ok(FormOutcome::flash(page(name), text))
}

pub(super) async fn lock(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    permissions::reject_own_account(call, name, "lock")?;
    let states = call
        .change(async |caller| call.service().auth.lock_user(caller, name.clone()).await)
        .await?;

    let user = shown(name);
    if states.before.lockouts.is_by_administrator(name) {
        return Ok(call.unchanged(page(name), &format!("{user} is already locked")));
    }

    let text = format!("{user} is locked, and all their sessions were closed.");
    Ok(FormOutcome::flash(page(name), text).with_undo(
        "Unlock",
        "user",
        "unlock",
        &[("name", name)],
    ))
}

pub(super) async fn unlock(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let states = call
        .change(async |caller| call.service().auth.unlock_user(caller, name.clone()).await)
        .await?;

    let user = shown(name);
    Ok(
        match (
            states.before.lockouts.contains(name),
            states.after.lockouts.contains(name),
        ) {
            (_, true) => {
                let text = format!(
                    "{user} is still locked ({}).",
                    lock_reason(&states.after, name)
                );
                FormOutcome::flash(page(name), "").with_warning(Some(text))
            }
            (false, false) => call.unchanged(page(name), &format!("{user} was not locked")),
            (true, false) => FormOutcome::flash(page(name), format!("{user} was unlocked."))
                .with_undo("Lock", "user", "lock", &[("name", name)]),
        },
    )
}

//! The page of one user account: it selects a tab, and passes each form to the module of its section.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_state::users::User;
use maud::{Markup, html};

use super::{
    credentials, deletion, devices, files, groups, list, login_tokens, overview, permissions,
    quotas, rooms, roster, tabs, vcard,
};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::groups::membership::{Membership, RESTORE};
use crate::pages::rooms::pubsub;
use crate::pages::{audit, sessions};
use crate::ui::names::{self, shown};

/// The account that the page is about.
fn requested_user(call: &Call) -> Result<(Localpart, &Arc<User>)> {
    let text = call.query.get("name");
    let not_found = || PageError::not_found("user", text);

    let name = Localpart::parse(&names::username(&call.state, text)).map_err(|_| not_found())?;
    let user = call.state.users.get(&name).ok_or_else(not_found)?;
    Ok((name, user))
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let (name, user) = requested_user(call)?;
    let tabs = tabs::render(call, &name)?;
    if call.query.get("do") == "delete" && deletion::is_possible(call, &name) && !call.is_update {
        return deletion::confirm(call, &name).await;
    }

    let content = match call.query.get("tab") {
        "sessions" | devices::TAB | login_tokens::TAB => sessions_tab(call, &name, user).await,
        "contacts" => roster::list(call, &name).await,
        "rooms" => rooms::tab(call, &name),
        vcard::TAB => vcard::of_user(call, &name, user).await?,
        pubsub::TAB => pubsub::of_user(call, &name).await?,
        files::TAB => files::of_user(call, &name).await,
        quotas::TAB => quotas::of_user(call, &name),
        "rights" => permissions::of_user(call, &name, user),
        "history" => audit::history_of_user(call, &name).await?,
        _ => overview::tab(call, &name, user).await,
    };

    let main = html! {
        h1 {
            @if call.state.pubsub.avatar(&name).is_some() { img.avatar src=(link("avatar", &[("name", &name)])) alt=""; " " }
            (shown(&name)) " " small { (call.value("state", list::state(call, &name))) }
        }
        (tabs)
        (content)
    };
    Ok(PageContent::new(format!("{} · Users", shown(&name)), main))
}

/// Everything through which a client has access without the password.
async fn sessions_tab(call: &Call, name: &Localpart, user: &User) -> Markup {
    html! {
        @if call.may_read(Area::Sessions) {
            @if permissions::may_change(call, name, user) {
                div.tools { (call.action_button("user", "sign-out", &[("name", name), ("tab", "sessions")], "Sign out everywhere")) }
            }
            (sessions::list::of_user(call, name).await)
            (credentials::console_logins(call, name))
            h2 { "Devices" }
            (devices::of_user(call, name))
        }
        @if call.may_read(Area::Logins) {
            h2 { "App passwords" }
            (login_tokens::of_user(call, name, user))
        }
    }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let text = call.form.get("name");
    let name = &Localpart::parse(text).map_err(|_| PageError::not_found("user", text))?;

    match call.form.get("do") {
        "edit" => overview::edit(call, name).await,
        "rename" => overview::rename(call, name).await,
        "lock" => overview::lock(call, name).await,
        "unlock" => overview::unlock(call, name).await,
        "bind" => overview::bind(call, name).await,
        "password" => credentials::set_password(call, name).await,
        "sign-out" => credentials::sign_out(call, name).await,
        "delete" => deletion::delete(call, name).await,
        "appoint" | "dismiss" | "entrust" | "release" => permissions::act(call, name).await,

        "join" => groups::join(call, name).await,
        "leave" => groups::leave(call, name).await,
        RESTORE => Membership::restore(call, "user").await,
        "add-contact" => roster::add(call, name).await,
        "remove-contact" => roster::remove(call, name).await,

        "end-device" => devices::revoke(call, name, false).await,
        "end-devices" => devices::revoke(call, name, true).await,
        "delete-push" => devices::delete_push(call, name).await,
        "revoke-login" => login_tokens::revoke(call, name, false).await,
        "revoke-logins" => login_tokens::revoke(call, name, true).await,

        "edit-vcard" => vcard::save(call, name).await,
        "unpublish" => pubsub::remove_of_user(call, name).await,
        "remove-file" => files::remove(call, Some(name)).await,
        action @ ("delete-vcard" | "remove-avatar" | "unbind") => {
            remove_part(call, name, action).await
        }
        _ => Err(PageError::unknown_form()),
    }
}

/// Removes the vCard, the avatar or the single sign-on identity.
async fn remove_part(call: &Call, name: &Localpart, action: &str) -> Result<FormOutcome> {
    let service = call.service();
    let user = shown(name);

    let states = call.change(async |caller| match action {
        "delete-vcard" => service.profiles.delete_vcard(caller, name.clone()).await,
        "remove-avatar" => service.profiles.remove_avatar(caller, name.clone()).await,
        _ => service.oidc.unbind(caller, name.clone()).await,
    });
    let before = states.await?.before;

    let (part, was_there, text) = match action {
        "delete-vcard" => (
            "vCard",
            before.vcards.get(name).is_some(),
            format!("The vCard of {user} was deleted."),
        ),
        "remove-avatar" => (
            "avatar",
            before.pubsub.avatar(name).is_some(),
            format!("The avatar of {user} was removed."),
        ),
        _ => {
            let text = format!(
                "The identity of {user} was removed. The next single sign-on binds the account again."
            );
            ("identity", before.identities.of(name).is_some(), text)
        }
    };

    let page = link("user", &[("name", name)]);
    Ok(match was_there {
        true => FormOutcome::flash(page, text),
        false => call.unchanged(page, &format!("{user} has no {part}")),
    })
}

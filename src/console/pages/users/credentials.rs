//! Sets a user's password, and signs the user out everywhere.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::Transition;
use hearth_service::patch::Patch;
use hearth_state::State;
use maud::{Markup, html};
use serde_json::json;

use super::list::min_password_length;
use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::format::count;
use crate::ui::names::shown;

/// It has no version, so another edit of the account cannot make it fail.
pub(super) fn password_form(call: &Call, name: &Localpart) -> Markup {
    let min_length = min_password_length(call);
    let signs_out = call.form.get("do") != "password" || call.form.has("sign-out");

    let content = html! {
        input type="hidden" name="name" value=(name);
        label for="password" { "New password" }
        input id="password" name="password" type="password" required autocomplete="new-password" aria-describedby=[min_length.map(|_| "password-hint")];
        @if let Some(min_length) = min_length { p.hint id="password-hint" { "Minimum length: " (min_length) " characters." } }
        @if call.may_send("user", "sign-out") {
            label.tick { input type="checkbox" name="sign-out" checked[signs_out]; "Sign out everywhere: close all sessions, and revoke devices and app passwords" }
        }
        (call.button("", "Set the password"))
    };
    call.form("form", "user", "password", content)
}

pub(super) async fn set_password(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let password = call.form.get("password");
    if password.is_empty() {
        return Err(PageError::invalid(
            "Nothing was changed: enter the new password.",
        ));
    }
    if call.form.has("sign-out") {
        call.check_form("user", "sign-out")?;
    }

    let patch = Patch::parse(json!({ "password": password }), call.service().domain())?;
    let states = call
        .change(async |caller| {
            call.service()
                .patches
                .patch_user(caller, name, &patch)
                .await
        })
        .await?;
    let done = FormOutcome::flash(
        link("user", &[("name", name)]),
        format!("The password of {} was changed.", shown(name)),
    );
    if !call.form.has("sign-out") {
        let is_known = call.may_read(Area::Sessions) && call.may_read(Area::Logins);
        let unknown = (!is_known)
            .then(|| "Open sessions and app passwords, if there are any, keep working.".to_owned());
        return Ok(
            done.with_warning(unknown.or_else(|| remaining_access(call, &states.after, name)))
        );
    }

    // The password comes first, or a client could log in again in between.
    Ok(match end_everything(call, name).await {
        Ok(Transition { after, .. }) => report(call, done, name, &Transition { after, ..states }),
        Err(error) => done.with_warning(Some(format!(
            "Signing out has failed, so use the button on the Sessions tab. {}",
            error.text
        ))),
    })
}

pub(super) async fn sign_out(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    call.state.users.check_exists(name)?;
    let states = end_everything(call, name).await?;

    let page = link("user", &[("name", name), ("tab", "sessions")]);
    let done = report(call, FormOutcome::flash(page, ""), name, &states);
    Ok(done.with_note(Some(
        "Clients that know the password can log in again.".into(),
    )))
}

async fn end_everything(call: &Call, name: &Localpart) -> Result<Transition> {
    let service = call.service();
    let revokes_tokens =
        login_tokens(&call.state, name) > 0 && call.may_send("user", "revoke-logins");

    call.change(async |caller| {
        if revokes_tokens {
            service
                .login_tokens
                .revoke(&caller.nth(1), name.clone(), None)
                .await?;
        }
        if !call.state.devices.of(name).is_empty() {
            service
                .devices
                .revoke_devices(&caller.nth(2), name.clone(), None)
                .await?;
        }
        service
            .sessions
            .kick_user(&caller.nth(3), name.clone())
            .await
    })
    .await
}

fn login_tokens(state: &State, name: &Localpart) -> usize {
    state.login_tokens.of(name, Timestamp::now()).count()
}

/// How many of the user's sessions a change has closed.
pub(crate) fn closed_sessions(
    Transition { before, after }: &Transition,
    name: &Localpart,
) -> usize {
    let is_open = |serial| {
        after
            .sessions
            .of(name)
            .any(|session| session.serial == serial)
    };
    before
        .sessions
        .of(name)
        .filter(|session| !is_open(session.serial))
        .count()
}

/// Adds what a change has ended, and what is left.
pub(super) fn report(
    call: &Call,
    done: FormOutcome,
    name: &Localpart,
    states: &Transition,
) -> FormOutcome {
    let Transition { before, after } = states;
    let devices = before
        .devices
        .of(name)
        .len()
        .saturating_sub(after.devices.of(name).len());
    let tokens = login_tokens(before, name).saturating_sub(login_tokens(after, name));

    let ended = [
        (
            closed_sessions(states, name),
            "session was closed",
            "sessions were closed",
        ),
        (devices, "device was revoked", "devices were revoked"),
        (
            tokens,
            "app password was revoked",
            "app passwords were revoked",
        ),
    ];
    let ended = ended.into_iter().filter(|(number, ..)| *number > 0);
    let text = match Vec::from_iter(ended.map(|(number, one, many)| count(number, one, many)))
        .join(", ")
    {
        text if text.is_empty() => {
            "There was no session to close, and nothing to revoke.".to_owned()
        }
        text => text + ".",
    };
    done.with_note(Some(text))
        .with_warning(remaining_access(call, after, name))
}

/// A sentence about what still works without the password, as far as the viewer may know.
fn remaining_access(call: &Call, state: &State, name: &Localpart) -> Option<String> {
    let remaining = [
        (
            Area::Sessions,
            state.sessions.of(name).count(),
            "session is still open",
            "sessions are still open",
        ),
        (
            Area::Logins,
            login_tokens(state, name),
            "app password still works",
            "app passwords still work",
        ),
    ];
    let remaining = remaining
        .into_iter()
        .filter(|(area, number, ..)| *number > 0 && call.may_read(*area));

    let text = Vec::from_iter(remaining.map(|(_, number, one, many)| count(number, one, many)))
        .join(", and ");
    (!text.is_empty()).then(|| text + ".")
}

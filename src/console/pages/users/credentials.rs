//! Sets a user's password, and signs the user out everywhere.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::Transition;
use hearth_service::patch::Patch;
use hearth_service::sessions::sign_out::EndedAccess;
use hearth_state::State;
use maud::{Markup, html};
use serde_json::json;

use super::list::min_password_length;
use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::format::{ago, count, time};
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
            label.tick { input type="checkbox" name="sign-out" checked[signs_out]; "Sign out everywhere: close all sessions and console logins, and revoke devices and app passwords" }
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
    let sessions = &call.service().sessions;
    let ended = call.change(async |caller| {
        sessions
            .sign_out_after_password(caller, name)
            .await
            .map(drop)
    });
    Ok(match ended.await {
        Ok(Transition { after, .. }) => report(call, done, name, &Transition { after, ..states }),
        Err(error) => done.with_warning(Some(format!(
            "Signing out has failed, so use the button on the Sessions tab. {}",
            error.text
        ))),
    })
}

pub(super) async fn sign_out(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    call.state.users.check_exists(name)?;
    let sessions = &call.service().sessions;
    let states = call
        .change(async |caller| sessions.sign_out(caller, name).await.map(drop))
        .await?;

    let page = link("user", &[("name", name), ("tab", "sessions")]);
    let done = report(call, FormOutcome::flash(page, ""), name, &states);
    Ok(done.with_note(Some(
        "Clients that know the password can log in again.".into(),
    )))
}

/// The user's logins at the console. Nothing if there are none.
pub(super) fn console_logins(call: &Call, name: &Localpart) -> Markup {
    let now = Timestamp::now();
    let logins = call.state.logins.of(name);
    let logins = Vec::from_iter(logins.filter(|login| now < login.expires_at()));

    html! {
        @if !logins.is_empty() {
            h2 { "Console logins" }
            div.scroll { table {
                thead { tr { th { "Address" } th { "Logged in" } th { "Last used" } } }
                tbody { @for login in logins {
                    tr { td.mono { (login.address.to_string()) } td { (time(login.since)) } td { (ago(login.last_used)) } }
                } }
            } }
        }
    }
}

fn login_tokens(state: &State, name: &Localpart) -> usize {
    state.login_tokens.of(name, Timestamp::now()).count()
}

/// How many of the user's sessions a change has closed.
pub(crate) fn closed_sessions(states: &Transition, name: &Localpart) -> usize {
    EndedAccess::between(&states.before, &states.after, name).sessions
}

/// A sentence about what a change has ended.
pub(super) fn describe_ended(states: &Transition, name: &Localpart) -> String {
    let ended = EndedAccess::between(&states.before, &states.after, name);
    let kinds = [
        (ended.sessions, "session was closed", "sessions were closed"),
        (ended.devices, "device was revoked", "devices were revoked"),
        (
            ended.login_tokens,
            "app password was revoked",
            "app passwords were revoked",
        ),
        (
            ended.console_logins,
            "console login was ended",
            "console logins were ended",
        ),
    ];

    let kinds = kinds.into_iter().filter(|(number, ..)| *number > 0);
    match Vec::from_iter(kinds.map(|(number, one, many)| count(number, one, many))).join(", ") {
        text if text.is_empty() => {
            "There was no session to close, and nothing to revoke.".to_owned()
        }
        text => text + ".",
    }
}

/// Adds what a change has ended, and what is left.
pub(super) fn report(
    call: &Call,
    done: FormOutcome,
    name: &Localpart,
    states: &Transition,
) -> FormOutcome {
    done.with_note(Some(describe_ended(states, name)))
        .with_warning(remaining_access(call, &states.after, name))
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
        (
            Area::Sessions,
            state.logins.tokens_of(name, Timestamp::now()).len(),
            "console login is still open",
            "console logins are still open",
        ),
    ];
    let remaining = remaining
        .into_iter()
        .filter(|(area, number, ..)| *number > 0 && call.may_read(*area));

    let text = Vec::from_iter(remaining.map(|(_, number, one, many)| count(number, one, many)))
        .join(", and ");
    (!text.is_empty()).then(|| text + ".")
}

//! The login tokens and app passwords on a user's page.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_service::login_tokens::is_suspended;
use hearth_state::login_tokens::LoginToken;
use hearth_state::users::User;
use maud::{Markup, html};

use super::{credentials, permissions};
use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::format::time;
use crate::ui::names::{issued_by, shown};

/// The name of the section.
pub(crate) const TAB: &str = "logins";

pub(crate) fn of_user(call: &Call, name: &Localpart, user: &User) -> Markup {
    let tokens: Vec<_> = call.state.login_tokens.of(name, Timestamp::now()).collect();
    let may_revoke = permissions::may_change(call, name, user);
    html! {
        @if tokens.is_empty() {
            p.empty { (shown(name)) " has no app passwords or login tokens." }
        } @else {
            p { "XMPP clients log in with these instead of the password. Revoking one closes the sessions that used it." }
            div.scroll { table {
                thead { tr { th { "Name" } th { "Created" } th { "Valid until" } th { span.unseen { "Actions" } } } }
                tbody { @for token in tokens { (row(call, name, token, may_revoke)) } }
            } }
            @if may_revoke {
                div.tools { (call.action_button("user", "revoke-logins", &[("name", name), ("tab", TAB)], "Revoke all")) }
            }
        }
    }
}

fn row(call: &Call, name: &Localpart, token: &LoginToken, may_revoke: bool) -> Markup {
    let id = token.id.to_string();
    let fields = [
        ("name", name.as_str()),
        ("tab", TAB),
        ("login", id.as_str()),
    ];
    html! {
        tr id=(call.row(format!("t{id}"))) {
            td { @if let Some(name) = token.name.as_deref() { (name) } @else { span.quiet { "login token " (id) } } }
            td { (time(token.created)) br; (issued_by(token.provenance.as_ref().map(|one| &one.issuer))) }
            td { (time(token.expires)) @if is_suspended(&call.state, token) { br; span.quiet { "Suspended with the API key that has issued it" } } }
            td { @if may_revoke { (call.action_button("user", "revoke-login", &fields, "Revoke")) } }
        }
    }
}

/// Revokes the token that the form names, or all of the user's tokens.
pub(crate) async fn revoke(call: &Call, name: &Localpart, all: bool) -> Result<FormOutcome> {
    let raw_id = call.form.get("login");
    let id = match all {
        true => None,
        false => Some(
            raw_id
                .parse::<u64>()
                .map_err(|_| PageError::not_found("login token", raw_id))?,
        ),
    };

    let tokens = &call.service().login_tokens;
    let states = call
        .change(async |caller| tokens.revoke(caller, name.clone(), id).await)
        .await?;
    let page = link("user", &[("name", name), ("tab", TAB)]);
    Ok(credentials::report(
        call,
        FormOutcome::flash(page, ""),
        name,
        &states,
    ))
}

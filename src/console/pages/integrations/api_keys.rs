//! The API keys page.

use hearth_base::clock::{DAY_MS, Timestamp};
use hearth_base::jid::Localpart;
use hearth_state::keys::{JwtBinding, Key};
use hearth_state::permissions::Permissions;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::ui::confirm::Confirmation;
use crate::ui::dependent_keys;
use crate::ui::format::{ago, count, id};
use crate::ui::names::username;
use crate::ui::names::{issued_by, shown};
use crate::ui::permission_form::{fields, last_day, parse_form, scope_list};

/// The default lifetime of a new key, in milliseconds.
const DEFAULT_KEY_LIFETIME_MS: i64 = 365 * DAY_MS;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let keys: Vec<_> = call.state.keys.iter().collect();
    let main = html! {
        h1 { (count(keys.len(), "API key", "API keys")) }
        div.tools {
            span { "API clients use a key instead of a password. Each key is limited to its scopes." }
            @if call.may_open("new-key") { a.button.main.end href="new-key" { "New key" } }
        }
        @if keys.is_empty() { p.empty { "There are no keys. Without one, API clients need the shared secret, which grants full access." } } @else {
            div.scroll { table {
                thead { tr { th { "Name" } th { "Scopes" } th { "Valid until" } th { "Last used" } th { span.unseen { "Actions" } } } }
                tbody { @for (name, key) in keys { (row(call, name, key)) } }
            } }
        }
    };
    Ok(PageContent::new("API keys", main))
}

fn row(call: &Call, name: &str, key: &Key) -> Markup {
    let permissions = &key.permissions;
    html! {
        tr id=(call.row(id("key", name))) {
            td.keep { b { (name) } br; (issued_by(key.issuer()))
                @if let Some(by) = &key.by { br; span.quiet { "limited to the permissions of " (shown(by)) } } }
            td {
                (scope_list(permissions))
                @if !permissions.addresses.is_empty() { br; span.quiet { "from " (permissions.addresses) } }
                @if let Some(account) = &permissions.account { br; span.quiet { "only the messages of " (shown(account)) } }
                @if let Some(jwt) = &key.jwt { br; span.quiet.sample { "JWTs of " (jwt.issuer) " for " (jwt.subject) ", audience " (jwt.audience) } }
            }
            td {
                @match permissions.expires {
                    _ if key.is_paused && key.by.is_some() => span.bad { "suspended: the user is locked" },
                    _ if key.is_paused => span.bad { "suspended until it is taken over" },
                    Some(end) if permissions.is_expired(Timestamp::now()) => span.bad { "expired " (last_day(end)) },
                    Some(end) => (last_day(end)),
                    None => "no expiry",
                }
            }
            (call.cell(&id("used", name), "", key.last_used.map_or_else(|| "–".into(), ago)))
            td { div.row-actions {
                @if can_take_over(call, key) && call.viewer.operator.permissions.is_none() {
                    (call.action_button("keys", "take-over", &[("name", name)], "Take over…"))
                }
                (call.action_button("keys", "end", &[("name", name)], "Revoke…"))
                (call.action_button("keys", "end-issued", &[("name", name)], "Leaked…"))
            } }
        }
    }
}

/// Whether a takeover would resume the key, or free it from another account.
fn can_take_over(call: &Call, key: &Key) -> bool {
    key.is_paused
        || key.by.is_some()
        || key
            .accounts()
            .any(|name| *name != call.viewer.operator.name)
}

pub(crate) async fn new(call: &Call) -> Result<PageContent> {
    let in_a_year = Permissions {
        expires: Some(Timestamp(Timestamp::now().0 + DEFAULT_KEY_LIFETIME_MS)),
        ..Permissions::default()
    };
    let main = html! {
        h1 { "New API key" }
        form.form method="post" action="new-key" {
            (call.hidden_fields("create"))
            label for="name" { "Name" }
            input id="name" name="name" value=(call.field_value("name", "")) required autofocus maxlength="32" pattern="[a-z0-9\\-]+" autocomplete="off" autocapitalize="none" spellcheck="false" aria-describedby="name-hint";
            p.hint id="name-hint" { "Lowercase letters, digits and hyphens. The name appears in the audit log." }
            (fields(call, &in_a_year))
            label for="account" { "Account" }
            input id="account" name="account" value=(call.field_value("account", "")) autocomplete="off" autocapitalize="none" spellcheck="false" aria-describedby="account-hint";
            p.hint id="account-hint" { "For a bot: the key then sends only as this user, and reads only their messages and rooms." }
            @if call.viewer.operator.permissions.is_none() { (jwt_fields(call)) }
            (call.button("main", "Create the key"))
        }
    };
    Ok(PageContent::new("New API key", main))
}

/// Only administrators can choose an issuer.
fn jwt_fields(call: &Call) -> Markup {
    html! {
        details open[requested_jwt(call).is_some()] {
            summary { "Accept JWTs instead of a secret" }
            p.hint { "Clients then send a token of your OpenID Connect provider. Its claims must match all three values exactly." }
            @for (name, label) in [("issuer", "Issuer (iss)"), ("subject", "Subject (sub)"), ("audience", "Audience (aud)")] {
                label for=(name) { (label) }
                input id=(name) name=(name) value=(call.field_value(name, "")) maxlength="255" autocomplete="off" autocapitalize="none" spellcheck="false";
            }
        }
    }
}

fn requested_account(call: &Call) -> Result<Option<Localpart>> {
    let typed = Some(call.form.get("account").trim()).filter(|name| !name.is_empty());
    let parse = |name| {
        Localpart::parse(&username(&call.state, name))
            .map_err(|_| PageError::invalid(format!("“{name}” is not a username.")))
    };
    typed.map(parse).transpose()
}

/// `None` if the form leaves all of its fields empty.
fn requested_jwt(call: &Call) -> Option<JwtBinding> {
    let values = ["issuer", "subject", "audience"].map(|name| call.form.get(name).trim());
    let [issuer, subject, audience] = values.map(str::to_owned);
    let is_requested = values.iter().any(|value| !value.is_empty());
    is_requested.then_some(JwtBinding {
        issuer,
        subject,
        audience,
    })
}

/// Creates a key and shows its secret, if it has one. The secret is never shown again.
pub(crate) async fn create(call: &Call) -> Result<FormOutcome> {
    let (name, permissions, caller) = (
        call.form.get("name").trim(),
        Permissions {
            account: requested_account(call)?,
            ..parse_form(call)?
        },
        call.caller(),
    );
    if let Some(jwt) = requested_jwt(call) {
        let keys = &call.service().api_keys;
        keys.create_jwt_key(&caller, name, permissions, jwt).await?;
        return Ok(FormOutcome::flash(
            "keys",
            format!("The API key {name} was created."),
        ));
    }
    let secret = call
        .service()
        .api_keys
        .create_key(&caller, name, permissions)
        .await?;
    let main = html! {
        h1 { "API key " (name) " created" }
        p { b { "Copy it now. It is not shown again." } }
        pre id="secret" { (secret.expose()) }
        p { "Send it with each request:" }
        pre { "Authorization: Bearer " (secret.expose()) }
        p { a.button href="keys" { "Done" } }
    };
    Ok(FormOutcome::Render(PageContent::new("New API key", main)))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let name = call.form.get("name");
    if call.state.keys.get(name).is_none() && !call.was_applied() {
        return Err(PageError::not_found("API key", name));
    }
    match call.form.get("do") {
        "end" => revoke(call, name).await,
        "end-issued" => revoke_with_issued(call, name).await,
        "take-over" => take_over(call, name).await,
        _ => Err(PageError::unknown_form()),
    }
}

async fn take_over(call: &Call, name: &str) -> Result<FormOutcome> {
    if call.is_confirmed() {
        call.service()
            .api_keys
            .take_over_key(&call.caller(), name)
            .await?;
        return Ok(FormOutcome::flash(
            "keys",
            format!("The API key {name} was taken over."),
        ));
    }

    let question = Confirmation {
        title: format!("Take over the API key {name}"),
        consequences: html! {
            p { "The key then works whatever happens to those who have made it or hold it, who may still know its secret. To replace the secret, run " code { "hearth key rotate " (name) } "." }
        },
        form: ("keys", "take-over"),
        fields: vec![("name", name)],
        button: "Take over the key",
        cancel_url: "keys".into(),
    };
    Ok(question.render(call))
}

async fn revoke_with_issued(call: &Call, name: &str) -> Result<FormOutcome> {
    if call.is_confirmed() {
        call.service()
            .api_keys
            .delete_key_and_issued(&call.caller(), name)
            .await?;
        let text = format!("The API key {name} and everything that it issued were revoked.");
        return Ok(FormOutcome::flash("keys", text));
    }
    let issued = call
        .state
        .keys
        .with_issued(name)
        .map(|(other, _)| other.as_str());
    let issued: Vec<&str> = issued.filter(|other| *other != name).collect();
    let question = Confirmation {
        title: format!("Revoke the API key {name} and everything that it issued"),
        consequences: html! {
            p { "Its webhooks are deleted and its jobs stop. The login tokens and app passwords that it issued are revoked, and their sessions end. This cannot be undone." }
            @if !issued.is_empty() { p { "The same applies to the keys that it created or rotated: " b { (issued.join(", ")) } "." } }
        },
        form: ("keys", "end-issued"),
        fields: vec![("name", name)],
        button: "Revoke all",
        cancel_url: "keys".into(),
    };
    Ok(question.render(call))
}

async fn revoke(call: &Call, name: &str) -> Result<FormOutcome> {
    if call.is_confirmed() {
        let keys = &call.service().api_keys;
        let dependents = dependent_keys::choice(call);
        let states = call
            .change(async |caller| keys.delete_key(caller, name, dependents).await)
            .await?;

        let done = FormOutcome::flash("keys", format!("The API key {name} was revoked."));
        return Ok(done.with_warning(dependent_keys::notice(call, &states)));
    }

    let dependents = call.state.keys.dependents_of_key(name);
    let question = Confirmation {
        title: format!("Revoke the API key {name}"),
        consequences: html! {
            p { "Requests that use it are rejected immediately. Its login tokens stay valid, unless it is suspended. This cannot be undone." }
            (dependent_keys::question(call, &dependents, true))
        },
        form: ("keys", "end"),
        fields: vec![("name", name)],
        button: "Revoke the key",
        cancel_url: "keys".into(),
    };
    Ok(question.render(call))
}

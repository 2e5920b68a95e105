//! The API keys page, which also lists administrators.

use hearth_base::clock::Timestamp;
use hearth_state::keys::Key;
use hearth_state::permissions::Rights;
use maud::{Markup, html};

use super::permissions::{described, fields, filled, last_day};
use super::{Done, Shown};
use crate::server::fields::link;
use crate::server::request::Call;
use crate::ui::confirm::Question;
use crate::ui::errors::{Fault, Result};
use crate::ui::format::{ago, count, id};

/// The default lifetime of a new key, in milliseconds.
const LASTS: i64 = 365 * 24 * 60 * 60 * 1000;

pub async fn show(call: &Call) -> Result<Shown> {
    let keys: Vec<_> = call.state.keys.iter().collect();
    let main = html! {
        h1 { (count(keys.len(), "API key", "API keys")) }
        div.tools {
            span { "API clients use a key instead of a password. Each key is limited to its scopes." }
            @if call.may_open("webhooks") { a.button href="webhooks" { "Webhooks" } }
            @if call.may_open("new-key") { a.button.end href="new-key" { "New key" } }
        }
        @if keys.is_empty() { p.empty { "There are no keys. Without one, API clients need the shared secret, which grants full access." } } @else {
            div.scroll { table {
                thead { tr { th { "Name" } th { "Scopes" } th { "Valid through" } th { "Last used" } th { span.unseen { "Actions" } } } }
                tbody { @for (name, key) in keys { (row(call, name, key)) } }
            } }
        }
        h2 { "Administrators" }
        (people(call))
    };
    Ok(Shown::new("API keys", main))
}

fn row(call: &Call, name: &str, key: &Key) -> Markup {
    let rights = &key.rights;
    let scopes = rights.scopes.iter().map(ToString::to_string);
    html! {
        tr id=(call.row(id("key", name))) {
            td.keep { b { (name) } @if let Some(by) = &key.by { br; span.quiet { "by " (by) } } }
            td { (scopes.collect::<Vec<_>>().join(", ")) @if !rights.addresses.is_empty() { br; span.quiet { "from " (rights.addresses) } } }
            td {
                @match rights.expires {
                    _ if key.is_paused => span.bad { "paused: the user is locked" },
                    Some(end) if rights.are_over(Timestamp::now()) => span.bad { "expired " (last_day(end)) },
                    Some(end) => (last_day(end)),
                    None => "no expiry",
                }
            }
            (call.cell(&id("used", name), "", key.used.map_or_else(|| "–".into(), ago)))
            td { (call.act("keys", "end", &[("name", name)], "Revoke…")) }
        }
    }
}

fn people(call: &Call) -> Markup {
    let domain = call.service().domain();
    let admins = call.state.properties.distinct_admins(domain);
    let admins = admins.map(|jid| (jid.to_string(), jid.local_user(domain), "everything".into()));
    let assistants = call.state.users.assistants();
    let assistants = assistants.map(|(name, rights)| {
        let jid = call.service().jid(name);
        (jid.to_string(), Some(name.clone()), described(rights))
    });
    html! {
        div.scroll { table {
            thead { tr { th { "User" } th { "Permissions" } } }
            tbody { @for (jid, user, what) in admins.chain(assistants) {
                tr {
                    td { @if let Some(user) = user { (call.anchor(&link("user", &[("name", &user), ("tab", "rights")]), jid)) } @else { (jid) } }
                    td { (what) }
                }
            } }
        } }
    }
}

pub async fn new(call: &Call) -> Result<Shown> {
    let in_a_year = Rights {
        expires: Some(Timestamp(Timestamp::now().0 + LASTS)),
        ..Rights::default()
    };
    let main = html! {
        h1 { "New API key" }
        form.form method="post" action="new-key" {
            (call.hidden("create"))
            label for="name" { "Name" }
            input id="name" name="name" value=(call.filled("name", "")) required autofocus maxlength="32" pattern="[a-z0-9\\-]+" autocomplete="off" autocapitalize="none" spellcheck="false" aria-describedby="name-hint";
            p.hint id="name-hint" { "Lowercase letters, digits and hyphens. The name appears in the audit log." }
            (fields(call, &in_a_year))
            (call.button("main", "Create the key"))
        }
    };
    Ok(Shown::new("New API key", main))
}

/// Creates a key and shows its secret, which is never shown again.
pub async fn create(call: &Call) -> Result<Done> {
    let (name, rights, caller) = (call.form.get("name").trim(), filled(call)?, call.caller());
    let secret = call.service().create_key(&caller, name, rights).await?;
    let main = html! {
        h1 { "The API key " (name) }
        p { b { "Copy it now. It is not shown again." } }
        pre id="secret" { (secret.expose()) }
        p { "Send it with each request:" }
        pre { "Authorization: Bearer " (secret.expose()) }
        p { a.button href="keys" { "Done" } }
    };
    Ok(Done::Asks(Shown::new("New API key", main)))
}

pub async fn act(call: &Call) -> Result<Done> {
    let name = call.form.get("name");
    if call.state.keys.get(name).is_none() && !call.has_acted() {
        return Err(Fault::missing("API key", name));
    }
    if call.form.get("do") != "end" {
        return Err(Fault::unknown_form());
    }
    if call.is_sure() {
        call.service().delete_key(&call.caller(), name).await?;
        return Ok(Done::said(
            "keys",
            format!("The API key {name} was revoked."),
        ));
    }
    let question = Question {
        what: format!("Revoke the API key {name}"),
        about: html! { p { "Requests that use it are rejected immediately. This cannot be undone." } },
        form: ("keys", "end"),
        fields: vec![("name", name)],
        button: "Revoke the key",
        back: "keys".into(),
    };
    Ok(question.ask(call))
}

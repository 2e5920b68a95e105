//! The webhook pages: the list with delivery status, creation, takeover and deletion.

use hearth_base::clock::Timestamp;
use hearth_service::webhooks::{StatedReach, WebhookStatus};
use hearth_state::changes::Kind;
use hearth_state::reach::Reach;
use hearth_state::webhooks::{Authorization, Settings, Webhook};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::ui::confirm::Confirmation;
use crate::ui::format::{count, id, time};
use crate::ui::names::{issued_by, shown};

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let all: Vec<_> = call.state.webhooks.iter().collect();
    let main = html! {
        h1 { (count(all.len(), "webhook", "webhooks")) }
        div.tools {
            span { "The cluster sends change events to these URLs. No events are lost while a receiver is down." }
            a.button.main.end href="new-webhook" { "New webhook" }
        }
        @if all.is_empty() { p.empty { "There are no webhooks." } } @else {
            div.scroll { table {
                thead { tr { th { "URL" } th { "Events" } th { "Lag" } th { "State" } th { span.unseen { "Actions" } } } }
                tbody { @for (number, webhook) in all { (row(call, number, webhook)) } }
            } }
        }
    };
    Ok(PageContent::new("Webhooks", main))
}

fn row(call: &Call, number: u64, webhook: &Webhook) -> Markup {
    let name = number.to_string();
    let (settings, status) = (&webhook.settings, &webhook.status);
    let kinds: Vec<&str> = settings.kinds.iter().map(|kind| kind.name()).collect();
    let event_types = if settings.messages.is_some() {
        "messages".to_owned()
    } else if kinds.is_empty() {
        "all".to_owned()
    } else {
        kinds.join(", ")
    };
    let delay = match status.lag_seconds(Timestamp::now()) {
        0 => "none".to_owned(),
        seconds if seconds < 120 => {
            count(usize::try_from(seconds).unwrap_or(0), "second", "seconds")
        }
        seconds => count(
            usize::try_from(seconds / 60).unwrap_or(0),
            "minute",
            "minutes",
        ),
    };
    let activity = call.service().webhooks.status(webhook, &call.state);
    let state = html! {
        @match (activity, &status.failure) {
            (WebhookStatus::Active, None) => { span.good aria-hidden="true" { "●" } " active" },
            (WebhookStatus::Active, Some(failure)) => {
                span.bad aria-hidden="true" { "■" } " failing: " (failure.reason) br;
                span.quiet { "next attempt: " (time(failure.retry_at)) }
            },
            (WebhookStatus::Disabled, _) => "○ disabled: the receiver responded with 410 Gone, or its only user was deleted",
            (WebhookStatus::StaleEpoch, _) => "○ paused since a backup was restored",
            (WebhookStatus::Suspended, _) => { "○ paused: " (shown(&webhook.owner.issuer.name)) " no longer has the required permissions" },
        }
    };
    html! {
        tr id=(call.row(id("webhook", &name))) {
            td.mono { b { (settings.url) } br; (issued_by(webhook.owner.recorded()))
                @if settings.authorization.is_some() { span.quiet { ", sends an Authorization header" } } }
            td { (event_types)
                @if let Some(reach @ Reach::Limited { .. }) = webhook.reach(&call.state, call.service().domain()) {
                    br; span.quiet { "limited to " (reach.to_string()) }
                } }
            (call.cell(&id("delay", &name), "", delay))
            (call.cell(&id("state", &name), "", state))
            td { div.row-actions {
                @if activity == WebhookStatus::Suspended || webhook.owner.recorded().is_none() {
                    (call.action_button("webhooks", "take-over", &[("name", &name)], "Take over…"))
                }
                (call.action_button("webhooks", "delete", &[("name", &name)], "Delete…"))
            } }
        }
    }
}

pub(crate) async fn new(call: &Call) -> Result<PageContent> {
    let main = html! {
        h1 { "New webhook" }
        form.form method="post" action="new-webhook" {
            (call.hidden_fields("create"))
            label for="url" { "URL" }
            input id="url" name="url" type="url" value=(call.field_value("url", "")) required autofocus maxlength="2048" pattern="https://.*" autocomplete="off" aria-describedby="url-hint";
            p.hint id="url-hint" { "Must start with https://. Each change is sent there, signed and in order." }
            label for="authorization" { "Authorization header" }
            input id="authorization" name="authorization" type="password" autocomplete="new-password" aria-describedby="authorization-hint";
            p.hint id="authorization-hint" { "Optional. Sent with every delivery, for example " code { "Bearer" } " and a token. It is not shown again." }
            fieldset.rights aria-describedby="types-hint" {
                legend { "Event types" }
                @for (_, name, _) in Kind::ALL {
                    label.tick { input type="checkbox" name="type" value=(name) checked[call.form.all("type").any(|sent| sent == name)]; (name) }
                }
            }
            p.hint id="types-hint" { "Select none to receive all types." }
            (call.button("main", "Create the webhook"))
        }
    };
    Ok(PageContent::new("New webhook", main))
}

/// Creates a webhook and shows its secret, which is never shown again.
pub(crate) async fn create(call: &Call) -> Result<FormOutcome> {
    let kind = |name: &str| {
        let unknown = || PageError::invalid(format!("{name} is not an event type."));
        Kind::from_name(name).ok_or_else(unknown)
    };
    let kinds = call.form.all("type").map(kind);
    let settings = Settings {
        messages: None,
        url: call.form.get("url").trim().to_owned(),
        kinds: kinds.collect::<Result<_>>()?,
        authorization: Some(Authorization(
            call.form.get("authorization").trim().to_owned(),
        )),
    };
    let (caller, service) = (call.caller(), call.service());
    let (_, secret) = service
        .webhooks
        .create_webhook(&caller, settings, None)
        .await?;
    let main = html! {
        h1 { "Webhook created" }
        p { b { "Copy its secret now. It is not shown again." } }
        pre id="secret" { (secret.expose()) }
        p { "The receiver uses it to verify signatures, as specified by " a href="https://www.standardwebhooks.com" { "Standard Webhooks" } "." }
        p { a.button href="webhooks" { "Done" } }
    };
    Ok(FormOutcome::Render(PageContent::new("New webhook", main)))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let name = call.form.get("name");
    let number: u64 = name.parse().unwrap_or(0);
    let Some(webhook) = call.state.webhooks.get(number) else {
        return match call.was_applied() {
            true => Ok(FormOutcome::flash("webhooks", "The webhook was deleted.")),
            false => Err(PageError::not_found("webhook", name)),
        };
    };
    match call.form.get("do") {
        "delete" => delete(call, number, webhook).await,
        "take-over" => take_over(call, number, webhook).await,
        _ => Err(PageError::unknown_form()),
    }
}

async fn take_over(call: &Call, number: u64, webhook: &Webhook) -> Result<FormOutcome> {
    let field = |name| Some(call.form.get(name).trim()).filter(|text| !text.is_empty());
    let stated = StatedReach {
        account: field("account").map(str::to_owned),
        scopes: field("scopes")
            .map(|all| all.split(',').map(|one| one.trim().to_owned()).collect()),
        unlimited: call.form.has("unlimited"),
    };
    let is_stated = stated.account.is_some() || stated.scopes.is_some() || stated.unlimited;
    if call.is_confirmed() || is_stated {
        call.service()
            .webhooks
            .take_over_webhook(&call.caller(), number, stated)
            .await?;
        return Ok(FormOutcome::flash("webhooks", "You own the webhook now."));
    }
    let title = format!("Take over the webhook for {}", webhook.settings.url);
    let Some(reach) = call.service().webhooks.kept_reach(webhook, &call.state) else {
        let main = html! { h1 { (title) } (reach_form(call, number, webhook)) };
        return Ok(FormOutcome::Render(PageContent::new(title, main)));
    };
    let question = Confirmation {
        title,
        consequences: html! {
            p { "The webhook keeps its reach: " b { (reach.to_string()) } "." }
            p { "Within that reach, this URL receives the events that it has missed, and all further ones. Make sure that you trust it." }
        },
        form: ("webhooks", "take-over"),
        fields: vec![("name", call.form.get("name"))],
        button: "Take over the webhook",
        cancel_url: "webhooks".into(),
    };
    Ok(question.render(call))
}

/// Asks what a webhook may receive after its takeover.
fn reach_form(call: &Call, number: u64, webhook: &Webhook) -> Markup {
    let (field, label, hint, unlimited) = match webhook.settings.messages {
        Some(_) => (
            "account",
            "Account",
            "Only the messages of this user and their rooms.",
            "Deliver everybody's messages instead",
        ),
        None => (
            "scopes",
            "Scopes",
            "Only the changes that these scopes can read, such as groups:read, rooms:read.",
            "Deliver all changes instead",
        ),
    };
    html! {
        p { "The webhook's former reach is not recorded or no longer covers its events. State what this URL may receive. That includes the events that it has missed." }
        form.form method="post" action="webhooks" {
            (call.hidden_fields("take-over"))
            input type="hidden" name="name" value=(number);
            label for=(field) { (label) }
            input id=(field) name=(field) autofocus autocomplete="off" aria-describedby="reach-hint";
            p.hint id="reach-hint" { (hint) }
            label.tick { input type="checkbox" name="unlimited" value="yes"; (unlimited) }
            (call.button("danger", "Take over the webhook"))
        }
    }
}

async fn delete(call: &Call, number: u64, webhook: &Webhook) -> Result<FormOutcome> {
    if call.is_confirmed() {
        call.service()
            .webhooks
            .delete_webhook(&call.caller(), number)
            .await?;
        return Ok(FormOutcome::flash("webhooks", "The webhook was deleted."));
    }
    let question = Confirmation {
        title: format!("Delete the webhook for {}", webhook.settings.url),
        consequences: html! { p { "No further events are delivered to it." } },
        form: ("webhooks", "delete"),
        fields: vec![("name", call.form.get("name"))],
        button: "Delete the webhook",
        cancel_url: "webhooks".into(),
    };
    Ok(question.render(call))
}

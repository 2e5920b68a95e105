//! The pages of external components (XEP-0114): the list with connections and queues, registration,
//! a new secret, and deletion.

use hearth_base::jid::Domain;
use hearth_base::secrets::Secret;
use hearth_state::Item;
use hearth_state::components::Component;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::confirm::Confirmation;
use crate::ui::edit_conflict;
use crate::ui::format::{count, id, number, time};

const LIST: &str = "components";
const SECRET_PAGE: &str = "component-secret";

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let all: Vec<_> = call.state.components.iter().collect();
    let main = html! {
        h1 { (count(all.len(), "external component", "external components")) }
        (listener_notice(call))
        div.tools {
            span { "Gateways and bots that serve a subdomain (XEP-0114). Messages wait while a component is disconnected." }
            @if call.may_open("new-component") { a.button.main.end href="new-component" { "New component" } }
        }
        @if all.is_empty() { p.empty { "There are no components." } } @else {
            div.scroll { table {
                thead { tr { th { "Domain" } th { "State" } th { "Node" } th { "Queued messages" } th { span.unseen { "Actions" } } } }
                tbody { @for (domain, component) in all { (row(call, domain, component)) } }
            } }
        }
    };
    Ok(PageContent::new("External components", main))
}

fn listener_notice(call: &Call) -> Markup {
    html! {
        @if call.service().config().components.listen.is_none() {
            p.notice { span { "This node does not accept component connections: " code { "[components] listen" } " is not set in its configuration." } }
        }
    }
}

fn row(call: &Call, domain: &Domain, component: &Component) -> Markup {
    let name = domain.as_str();
    let connection = call.state.component_connection(name);
    let state = html! {
        @match connection {
            Some(connection) => {
                span.good aria-hidden="true" { "●" } " connected" br;
                span.quiet { "since " (time(connection.opened)) }
            },
            None => { span.bad aria-hidden="true" { "■" } " disconnected" },
        }
    };
    let node = connection.map(|one| call.console.node_name(&call.state, one.endpoint.node));
    html! {
        tr id=(call.row(id("component", name))) {
            td.mono { b { (name) } }
            (call.cell(&id("state", name), "", state))
            (call.cell(&id("node", name), "keep", node.as_deref().unwrap_or("–")))
            (call.cell(&id("queued", name), "", number(component.queue.len() as u64)))
            td { div.row-actions {
                @if call.may_open(SECRET_PAGE) { a.button href=(link(SECRET_PAGE, &[("name", name)])) { "Change secret" } " " }
                @if component.may_upload { (call.action_button(LIST, "forbid-upload", &[("name", name)], "Forbid uploads")) }
                @else { (call.action_button(LIST, "allow-upload", &[("name", name)], "Allow uploads")) } " "
                (call.action_button(LIST, "delete", &[("name", name)], "Delete…"))
            } }
        }
    }
}

/// The field is never filled in, not even after a failed submission.
fn secret_field(label: &str) -> Markup {
    html! {
        label for="secret" { (label) }
        input id="secret" name="secret" type="password" required maxlength="256" autocomplete="new-password" aria-describedby="secret-hint";
        p.hint id="secret-hint" { "The same as in the component's own configuration. It is not shown again." }
    }
}

pub(crate) async fn new(call: &Call) -> Result<PageContent> {
    let main = html! {
        h1 { "New component" }
        (listener_notice(call))
        form.form method="post" action="new-component" {
            (call.hidden_fields("create"))
            label for="name" { "Name" }
            input id="name" name="name" value=(call.field_value("name", "")) required autofocus autocomplete="off" aria-describedby="name-hint";
            p.hint id="name-hint" { "Its subdomain: " code { "irc" } " stands for " code { "irc." (call.service().domain().as_str()) } "." }
            (secret_field("Secret"))
            (call.button("main", "Register the component"))
        }
    };
    Ok(PageContent::new("New component", main))
}

pub(crate) async fn create(call: &Call) -> Result<FormOutcome> {
    let (name, secret) = (
        call.form.get("name").trim(),
        Secret::new(call.form.get("secret")),
    );
    let components = &call.service().components;
    let domain = components
        .create(&call.caller(), name, &secret, false)
        .await?;
    Ok(FormOutcome::flash(
        LIST,
        format!("The component {domain} was registered."),
    ))
}

fn item(call: &Call, name: &str) -> Result<Item> {
    let domain = call.service().components.domain_of(name);
    let known = domain.filter(|domain| call.state.components.get(domain).is_some());
    known
        .map(Item::Component)
        .ok_or_else(|| PageError::not_found("component", name))
}

pub(crate) async fn show_secret_form(call: &Call) -> Result<PageContent> {
    let name = call.query.get("name");
    let version = edit_conflict::version(call, &item(call, name)?);
    let title = format!("Change the secret of {name}");
    let main = html! {
        h1 { (title) }
        p { "The component is disconnected until it uses the new secret. Messages wait for it meanwhile." }
        form.form method="post" action=(link(SECRET_PAGE, &[("name", name)])) {
            (call.hidden_fields("set-secret"))
            input type="hidden" name="name" value=(name);
            (edit_conflict::hidden_field(&version))
            (secret_field("New secret"))
            (call.button("main", "Change the secret"))
        }
    };
    Ok(PageContent::new(title, main))
}

pub(crate) async fn set_secret(call: &Call) -> Result<FormOutcome> {
    let (name, secret) = (call.query.get("name"), Secret::new(call.form.get("secret")));
    let components = &call.service().components;
    let caller = edit_conflict::unless_changed(call, item(call, name)?)?;
    components.set_secret(&caller, name, &secret).await?;
    Ok(FormOutcome::flash(
        LIST,
        format!("The secret of {name} was changed."),
    ))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let name = call.form.get("name");
    match call.form.get("do") {
        "delete" => delete(call, name).await,
        "allow-upload" => allow_upload(call, name, true).await,
        "forbid-upload" => allow_upload(call, name, false).await,
        _ => Err(PageError::unknown_form()),
    }
}

async fn allow_upload(call: &Call, name: &str, is_allowed: bool) -> Result<FormOutcome> {
    call.service()
        .components
        .allow_upload(&call.caller(), name, is_allowed)
        .await?;
    let now = if is_allowed { "now" } else { "no longer" };
    Ok(FormOutcome::flash(
        LIST,
        format!("The component {name} can {now} upload files."),
    ))
}

async fn delete(call: &Call, name: &str) -> Result<FormOutcome> {
    let deleted = || FormOutcome::flash(LIST, format!("The component {name} was deleted."));
    let Some(component) = call.state.components.get(name) else {
        return match call.was_applied() {
            true => Ok(deleted()),
            false => Err(PageError::not_found("component", name)),
        };
    };
    if call.is_confirmed() {
        call.service()
            .components
            .delete(&call.caller(), name)
            .await?;
        return Ok(deleted());
    }
    let queued = count(component.queue.len(), "message", "messages");
    let question = Confirmation {
        title: format!("Delete the component {name}"),
        consequences: html! { p { "Its connection is closed, and its queue of " (queued) " is discarded." } },
        form: (LIST, "delete"),
        fields: vec![("name", name)],
        button: "Delete the component",
        cancel_url: LIST.into(),
    };
    Ok(question.render(call))
}

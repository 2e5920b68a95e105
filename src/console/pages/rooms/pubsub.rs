//! PubSub and PEP pages: the nodes of a user or of the service, their items, and an item's payload.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_service::pagination::FieldType;
use hearth_state::pubsub::config::{AVATAR_DATA, AVATAR_METADATA};
use hearth_state::pubsub::{Address, Affiliation, Host, Item, Node, service};
use maud::{Markup, html};
use serde_json::Value;

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::confirm::Confirmation;
use crate::ui::format::{count, id, number, size, time};
use crate::ui::ldap_managed;
use crate::ui::listing::{Fields, Listing, Row};
use crate::ui::names::shown;

/// The tab on the page of a user.
pub(crate) const TAB: &str = "published";
/// The maximum number of owners listed for a node.
const MAX_OWNERS_SHOWN: usize = 3;

impl Row for (&Arc<str>, &Arc<Node>) {
    const FIELDS: Fields = &[
        ("name", FieldType::Text),
        ("items", FieldType::Integer),
        ("size", FieldType::Integer),
        ("creationDate", FieldType::UnixMillis),
    ];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, name: &str) -> Value {
        let (own_name, node) = self;
        match name {
            "name" => (***own_name).into(),
            "items" => node.items().len().into(),
            "size" => node.bytes().into(),
            _ => node.created.0.into(),
        }
    }
}

impl Row for &Arc<Item> {
    const FIELDS: Fields = &[
        ("id", FieldType::Text),
        ("size", FieldType::Integer),
        ("publicationDate", FieldType::UnixMillis),
    ];

    fn key(&self) -> String {
        self.number.to_string()
    }

    fn field(&self, _: &Call, name: &str) -> Value {
        match name {
            "id" => (*self.id).into(),
            "size" => self.size.into(),
            _ => self.at.0.into(),
        }
    }
}

/// The host of the nodes, and the page that shows them.
struct HostView<'p> {
    host: Host,
    page: &'static str,
    /// The fields that every link and form to that page carries.
    fields: Vec<(&'p str, &'p str)>,
}

impl<'p> HostView<'p> {
    fn of_service() -> Self {
        Self {
            host: Host::Service,
            page: "pubsub",
            fields: Vec::new(),
        }
    }

    fn of_user(name: &'p Localpart) -> Self {
        Self {
            host: Host::Account(name.clone()),
            page: "user",
            fields: vec![("name", name.as_str()), ("tab", TAB)],
        }
    }

    fn with<'s>(&'s self, more: &[(&'s str, &'s str)]) -> Vec<(&'s str, &'s str)> {
        let own = self.fields.iter().copied();
        own.chain(more.iter().copied()).collect()
    }

    fn link(&self, more: &[(&str, &str)]) -> String {
        link(self.page, &self.with(more))
    }

    /// The button that starts removing a node or one of its items.
    fn remove_button(&self, call: &Call, what: &[(&str, &str)], label: &str) -> Markup {
        let is_avatar = [AVATAR_DATA, AVATAR_METADATA]
            .iter()
            .any(|node| what.contains(&("node", *node)));
        if let Host::Account(name) = &self.host
            && is_avatar
            && ldap_managed::user(call, name).is_some_and(|entry| entry.photo.is_some())
        {
            return html! { span.tag { "directory" } };
        }
        call.action_button(self.page, "unpublish", &self.with(what), label)
    }
}

/// The page of the PubSub service.
pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let jid = service(call.service().domain());
    let title = jid.map_or_else(|| "PubSub service".to_owned(), |jid| jid.to_string());
    let content = content(call, &HostView::of_service()).await?;
    let main = html! { h1 { (title) " " small { "publish-subscribe" } } (content) };
    Ok(PageContent::new(title, main))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    match call.form.get("do") {
        "unpublish" => remove(call, &HostView::of_service()).await,
        _ => Err(PageError::unknown_form()),
    }
}

/// The PEP tab of a user's page.
pub(crate) async fn of_user(call: &Call, name: &Localpart) -> Result<Markup> {
    content(call, &HostView::of_user(name)).await
}

pub(crate) async fn remove_of_user(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    remove(call, &HostView::of_user(name)).await
}

/// Renders what the query selects: all nodes, one node with its items, or one item.
async fn content(call: &Call, view: &HostView<'_>) -> Result<Markup> {
    let (name, item) = (call.query.get("node"), call.query.get("item"));
    if name.is_empty() {
        return Ok(nodes(call, view).await);
    }
    let address = Address::new(view.host.clone(), name);
    let node = call.state.pubsub.get(&address);
    let node = node.ok_or_else(|| PageError::not_found("node", name))?;
    if item.is_empty() {
        return Ok(items(call, view, name, node).await);
    }
    let found = node.item(item);
    payload(
        call,
        view,
        name,
        found.ok_or_else(|| PageError::not_found("item", item))?,
    )
    .await
}

async fn nodes(call: &Call, view: &HostView<'_>) -> Markup {
    let pubsub = &call.state.pubsub;
    let rows = |after: &str, _| pubsub.after(&view.host, after).map(Some);
    let listing = Listing::read(call, view.page, rows).await;
    let usage = pubsub.usage(&view.host);
    let all = count(
        usize::try_from(usage.nodes).unwrap_or(usize::MAX),
        "node",
        "nodes",
    );
    let has_owners = view.host == Host::Service;
    html! {
        div.tools { (call.value("usage", format!("{all}, {}", size(usage.bytes)))) (listing.new_rows_button()) }
        @if listing.rows.is_empty() {
            p.empty { "Nothing is published here. Clients publish items such as bookmarks and avatars." }
        } @else {
            div.scroll { table {
                thead { tr {
                    (listing.column(call, "", "name", "Node")) (listing.column(call, "n", "-items", "Items"))
                    (listing.column(call, "n", "-size", "Size"))
                    @if has_owners { th { "Owners" } }
                    (listing.column(call, "less", "-creationDate", "Created")) th { span.unseen { "Actions" } }
                } }
                tbody { @for (name, node) in &listing.rows {
                    tr id=(call.row(id("node", name))) {
                        td { a href=(view.link(&[("node", name)])) { (name) } }
                        (call.cell(&id("items", name), "n", number(node.items().len() as u64)))
                        (call.cell(&id("size", name), "n", size(node.bytes())))
                        @if has_owners { td { (owners(node)) } }
                        td.less { (time(node.created)) }
                        td { (view.remove_button(call, &[("node", name)], "Remove…")) }
                    }
                } }
            } }
        }
        (listing.pagination(call))
    }
}

fn owners(node: &Node) -> String {
    let owners = node
        .affiliations()
        .filter(|(_, what)| *what == Affiliation::Owner);
    let owners = owners
        .map(|(owner, _)| shown(owner.as_str()))
        .take(MAX_OWNERS_SHOWN);
    owners.collect::<Vec<_>>().join(", ")
}

/// Lists a node's items, newest first.
async fn items(call: &Call, view: &HostView<'_>, name: &str, node: &Node) -> Markup {
    let rows = |after: &str, _| {
        let last = after.parse().unwrap_or(u64::MAX);
        let items = node.items().iter().rev();
        items.filter(move |item| item.number < last).map(Some)
    };
    let listing = Listing::read(call, view.page, rows).await;
    let publisher = |item: &Item| item.publisher.as_ref().map(|jid| shown(jid));
    html! {
        h2 { (name) a href=(view.link(&[])) { "All nodes" } }
        div.tools { (view.remove_button(call, &[("node", name)], "Remove the node…")) (listing.new_rows_button()) }
        @if listing.rows.is_empty() { p.empty { "The node has no items." } } @else {
            div.scroll { table {
                thead { tr {
                    (listing.column(call, "", "id", "Item")) (listing.column(call, "n", "-size", "Size")) th.less { "Publisher" }
                    (listing.column(call, "", "-publicationDate", "Time")) th { span.unseen { "Actions" } }
                } }
                tbody { @for item in &listing.rows {
                    tr id=(call.row(format!("i{}", item.number))) {
                        td { a href=(view.link(&[("node", name), ("item", &item.id)])) { (item.id) } }
                        td.n { (size(item.size.into())) }
                        td.less { (publisher(item).unwrap_or_default()) }
                        td.time { (time(item.at)) }
                        td { (view.remove_button(call, &[("node", name), ("item", &item.id)], "Remove…")) }
                    }
                } }
            } }
        }
        (listing.pagination(call))
    }
}

/// An item with its payload, which is shown as escaped text.
async fn payload(call: &Call, view: &HostView<'_>, name: &str, item: &Arc<Item>) -> Result<Markup> {
    let read = call
        .service()
        .pubsub
        .read_payloads(vec![Arc::clone(item)])
        .await?;
    let payload = read.first().map_or("", |(_, payload)| payload.as_ref());
    Ok(html! {
        h2 { (item.id) a href=(view.link(&[("node", name)])) { (name) } }
        div.tools { (view.remove_button(call, &[("node", name), ("item", &item.id)], "Remove the item…")) }
        @if payload.is_empty() { p.empty { "The item has no payload." } } @else { pre { (payload) } }
    })
}

async fn remove(call: &Call, view: &HostView<'_>) -> Result<FormOutcome> {
    let (name, item) = (call.form.get("node"), call.form.find("item"));
    if !call.is_confirmed() {
        return Ok(confirm_removal(call, view, name, item));
    }
    let (address, caller) = (Address::new(view.host.clone(), name), call.caller());
    let Some(item) = item else {
        call.service().pubsub.remove_node(&caller, address).await?;
        return Ok(FormOutcome::flash(
            view.link(&[]),
            format!("The node {name} was removed."),
        ));
    };
    call.service()
        .pubsub
        .remove_items(&caller, address, vec![item.into()])
        .await?;
    Ok(FormOutcome::flash(
        view.link(&[("node", name)]),
        format!("The item {item} was removed."),
    ))
}

fn confirm_removal(
    call: &Call,
    view: &HostView<'_>,
    name: &str,
    item: Option<&str>,
) -> FormOutcome {
    let node = [("node", name)];
    let (what, about) = match item {
        Some(item) => (format!("Remove the item {item}"), ""),
        None => (
            format!("Remove the node {name}"),
            "All its items are deleted too. ",
        ),
    };
    let item = item.map(|item| ("item", item));
    let question = Confirmation {
        title: what,
        consequences: html! { p { "This cannot be undone. " (about) "Clients may publish it again." } },
        form: (view.page, "unpublish"),
        fields: view.with(&node).into_iter().chain(item).collect(),
        button: "Remove",
        cancel_url: view.link(&node),
    };
    question.render(call)
}

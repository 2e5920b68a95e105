//! Administration of PubSub and PEP nodes: `/hearth/v1/pubsub`.

use std::borrow::Cow;
use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_state::pubsub::{Address, Affiliation, Fault, Host, Item, Node, service};
use hearth_state::{State, rooms};

use crate::entities::{Date, PubSubItem, PubSubItems, PubSubNode, PubSubNodes};
use crate::handlers::prelude::*;

/// The PubSub service or a room by its JID, or a user.
struct Owner {
    host: Host,
    /// As the client wrote it, which errors repeat.
    text: String,
}

impl Segment for Owner {
    const PARAMETER: Parameter = Parameter::text(
        "owner",
        "A user, by name or by JID; or the service, by its address",
    )
    .example("pubsub.example.org");

    fn parse(text: &str, call: &Call) -> Result<Self> {
        let jid = BareJid::parse(text).ok();
        let host = if jid.is_some() && jid == service(call.service.domain()) {
            Host::Service
        } else if let Some(room) = jid.and_then(|jid| room(&call.service.local(), &jid)) {
            Host::Room(room)
        } else if let Ok(user) = LocalUser::parse(text, call) {
            Host::Account(user.name)
        } else {
            let message = "This is neither a user of this server nor its pubsub service";
            return Err(IllegalArgument.with(message, text));
        };
        let text = text.to_owned();
        Ok(Self { host, text })
    }
}

text_segment! {
    /// A PubSub node
    NodeName = "node", example "urn:xmpp:bookmarks:1"
}

text_segment! {
    /// The `id` of an item
    ItemId = "item", example "tea@conference.example.org"
}

/// List the nodes of a user or of the service.
///
/// Sorted by name.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(GET "/hearth/v1/pubsub/{owner}", PUBSUB, key("name"))]
async fn nodes(
    call: &Call,
    Path(Owner { host, text }): Path<Owner>,
) -> Result<Listing<PubSubNodes>> {
    let (state, account) = (call.state().await?, account(call, &host));
    if matches!(&host, Host::Account(name) if !state.users.contains(name)) {
        return Err(UserNotFound.about(text));
    }
    Ok(listing::records(call.accept, move |after, chunk| {
        let nodes = state.pubsub.after(&host, after.map_or("", Arc::as_ref));
        chunk.fill(nodes, |name, node| {
            Some(node_entity(name, node, account.as_ref()))
        })
    }))
}

/// List the items of a node.
///
/// Lists items oldest first, without payloads.
///
/// # Errors
/// - `PubSubNodeNotFound`
#[endpoint(GET "/hearth/v1/pubsub/{owner}/{node}", PUBSUB, key("id"))]
async fn items(
    call: &Call,
    Path(owner): Path<Owner>,
    Path(NodeName(name)): Path<NodeName>,
) -> Result<Listing<PubSubItems>> {
    let (state, account) = (call.state().await?, account(call, &owner.host));
    let node = state.pubsub.get(&Address::new(owner.host, &name)).cloned();
    let node = node.ok_or_else(|| PubSubNodeNotFound.about(name))?;
    Ok(listing::records(call.accept, move |after, chunk| {
        let items = node.items();
        let last = items.iter().position(|item| Some(&item.id) == after);
        let left = items.iter().skip(last.map_or(0, |last| last + 1));
        chunk.fill(left.map(|item| (&item.id, item)), |_, item| {
            Some(item_entity(item, account.as_ref()))
        })
    }))
}

/// Read an item with its payload.
///
/// Bookmark payloads can contain room passwords.
///
/// # Errors
/// - `PubSubNodeNotFound`
/// - `PubSubItemNotFound`
#[endpoint(GET "/hearth/v1/pubsub/{owner}/{node}/{item}", PUBSUB)]
async fn item(
    call: &Call,
    Path(owner): Path<Owner>,
    Path(NodeName(name)): Path<NodeName>,
    Path(ItemId(id)): Path<ItemId>,
) -> Result<Encoded<PubSubItem<'static>>> {
    let (state, account) = (call.state().await?, account(call, &owner.host));
    let node = state.pubsub.get(&Address::new(owner.host, &name));
    let node = node.ok_or_else(|| PubSubNodeNotFound.about(name))?;
    let not_found = || PubSubItemNotFound.about(&id);
    let item = Arc::clone(node.item(&id).ok_or_else(not_found)?);
    let read = call.service.pubsub.read_payloads(vec![item]).await?;
    let (item, payload) = read.first().ok_or_else(not_found)?;
    Ok(call.encode(&PubSubItem {
        payload: Some(Cow::Borrowed(payload)),
        ..item_entity(item, account.as_ref())
    }))
}

/// Remove a node with all its items.
///
/// Subscribers are notified. If a user has restricted the node `urn:xmpp:vcard4`, their vCard is deleted with it.
///
/// # Errors
/// - `PubSubNodeNotFound`
#[endpoint(DELETE "/hearth/v1/pubsub/{owner}/{node}", PUBSUB)]
async fn remove_node(
    call: &Call,
    Path(owner): Path<Owner>,
    Path(node): Path<NodeName>,
) -> Result<Done> {
    let address = Address::new(owner.host, &node);
    let removed = call.service.pubsub.remove_node(&call.caller, address).await;
    removed.reword(|error| missing_node(error, &node))?;
    Ok(Done)
}

/// Remove an item.
///
/// Subscribers are notified.
///
/// # Errors
/// - `PubSubNodeNotFound`
/// - `PubSubItemNotFound`
#[endpoint(DELETE "/hearth/v1/pubsub/{owner}/{node}/{item}", PUBSUB)]
async fn remove_item(
    call: &Call,
    Path(owner): Path<Owner>,
    Path(node): Path<NodeName>,
    Path(ItemId(id)): Path<ItemId>,
) -> Result<Done> {
    let (address, ids) = (Address::new(owner.host, &node), vec![id.as_str().into()]);
    let removed = call.service.pubsub.remove_items(&call.caller, address, ids);
    removed.await.reword(|error| match error {
        // A non-persistent node has no items.
        ServiceError::Refused(Refusal::PubSub(Fault::NoItem | Fault::NotPersistent)) => {
            Some(PubSubItemNotFound.about(id))
        }
        error => missing_node(error, &node),
    })?;
    Ok(Done)
}

/// Remove the avatar of a user.
///
/// The rest of the vCard is kept. Succeeds even if there is no avatar.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(DELETE "/hearth/v1/users/{username}/avatar", USERS)]
async fn remove_avatar(call: &Call, Path(user): Path<LocalUser>) -> Result<Done> {
    let profiles = &call.service.profiles;
    let removed = profiles.remove_avatar(&call.caller, user.name.clone());
    removed.await.reword(user.missing())?;
    Ok(Done)
}

/// The room address for a JID at a chat service.
fn room(state: &State, jid: &BareJid) -> Option<rooms::Address> {
    state.services.get(jid.domain())?;
    rooms::Address::of(jid)
}

/// The owner of PEP nodes, who is not among their affiliations.
fn account(call: &Call, host: &Host) -> Option<BareJid> {
    match host {
        Host::Service | Host::Room(_) => None,
        Host::Account(name) => Some(call.service.jid(name)),
    }
}

fn missing_node(error: &ServiceError, name: &str) -> Option<ApiError> {
    matches!(error, ServiceError::Refused(Refusal::PubSub(Fault::NoNode)))
        .then(|| PubSubNodeNotFound.about(name))
}

fn node_entity<'a>(name: &'a str, node: &'a Node, account: Option<&'a BareJid>) -> PubSubNode<'a> {
    let owners = node
        .affiliations()
        .filter(|(_, affiliation)| *affiliation == Affiliation::Owner);
    let owners = account.into_iter().chain(owners.map(|(jid, _)| jid));
    PubSubNode {
        name: Some(Cow::Borrowed(name)),
        items: number(node.items().len()),
        size: number(node.bytes()),
        subscribers: number(node.subscriber_count()),
        owners: owners.map(|jid| Cow::Borrowed(jid.as_str())).collect(),
        creation_date: Some(Date(node.created.millis())),
    }
}

fn item_entity<'a>(item: &'a Item, account: Option<&'a BareJid>) -> PubSubItem<'a> {
    let publisher = item.publisher.as_ref().or(account);
    PubSubItem {
        id: Some(Cow::Borrowed(&item.id)),
        size: item.size.into(),
        publisher: publisher.map(|jid| Cow::Borrowed(jid.as_str())),
        publication_date: Some(Date(item.at.millis())),
        payload: None,
    }
}

fn number(count: impl TryInto<i64>) -> i64 {
    count.try_into().unwrap_or(i64::MAX)
}

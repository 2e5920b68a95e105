//! Administration of PubSub and PEP nodes: `/hearth/v1/pubsub`.

use std::borrow::Cow;
use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_base::userref::{PathUser, path_user};
use hearth_service::ServiceError;
use hearth_state::pubsub::{Address, Affiliation, Fault, Host, Item, Node, service};
use hearth_state::{Refusal, State, rooms};

use super::users::{local_user, not_found, unknown_user};
use crate::entities::{Date, PubSubItem, PubSubItems, PubSubNode, PubSubNodes};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response, listing};

/// `GET /hearth/v1/pubsub/{owner}`
pub(crate) async fn nodes(call: Call) -> Result<Response> {
    let (host, state) = (host(&call)?, call.state().await?);
    if let Host::Account(name) = &host
        && !state.users.contains(name)
    {
        return Err(unknown_user(call.param(0)));
    }
    let account = account(&call, &host);
    Ok(listing::records::<PubSubNodes, Arc<str>>(
        call.accept,
        move |after, chunk| {
            let nodes = state.pubsub.after(&host, after.map_or("", AsRef::as_ref));
            chunk.fill(nodes, |name, node| {
                Some(node_entity(name, node, account.as_ref()))
            })
        },
    ))
}

/// `GET /hearth/v1/pubsub/{owner}/{node}`
pub(crate) async fn items(call: Call) -> Result<Response> {
    let (address, state) = (address(&call)?, call.state().await?);
    let node = state.pubsub.get(&address).cloned();
    let node = node.ok_or_else(|| no_node(&call))?;
    let account = account(&call, &address.host);
    Ok(listing::records::<PubSubItems, Arc<str>>(
        call.accept,
        move |after, chunk| {
            let items = node.items();
            let last = items.iter().position(|item| Some(&item.id) == after);
            let left = items.iter().skip(last.map_or(0, |last| last + 1));
            chunk.fill(left.map(|item| (&item.id, item)), |_, item| {
                Some(item_entity(item, account.as_ref()))
            })
        },
    ))
}

/// `GET /hearth/v1/pubsub/{owner}/{node}/{item}`
pub(crate) async fn item(call: Call) -> Result<Response> {
    let (address, state) = (address(&call)?, call.state().await?);
    let node = state.pubsub.get(&address);
    let node = node.ok_or_else(|| no_node(&call))?;
    let item = node.item(call.param(2)).ok_or_else(|| no_item(&call))?;
    let read = call
        .service
        .pubsub
        .read_payloads(vec![Arc::clone(item)])
        .await?;
    let (item, payload) = read.first().ok_or_else(|| no_item(&call))?;
    let account = account(&call, &address.host);
    Ok(call.entity(&PubSubItem {
        payload: Some(Cow::Borrowed(payload)),
        ..item_entity(item, account.as_ref())
    }))
}

/// `DELETE /hearth/v1/pubsub/{owner}/{node}`
pub(crate) async fn remove_node(call: Call) -> Result<Response> {
    let address = address(&call)?;
    let removed = call.service.pubsub.remove_node(&call.caller, address).await;
    removed.map_err(|error| api_error(error, &call))?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/pubsub/{owner}/{node}/{item}`
pub(crate) async fn remove_item(call: Call) -> Result<Response> {
    let (address, ids) = (address(&call)?, vec![call.param(2).into()]);
    let removed = call
        .service
        .pubsub
        .remove_items(&call.caller, address, ids)
        .await;
    removed.map_err(|error| api_error(error, &call))?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/users/{username}/avatar`
pub(crate) async fn remove_avatar(call: Call) -> Result<Response> {
    let name = local_user(&call, unknown_user)?;
    let removed = call
        .service
        .profiles
        .remove_avatar(&call.caller, name)
        .await;
    removed.map_err(|error| map(error, |error| not_found(error, call.param(0))))?;
    Ok(DONE)
}

/// The node owner in the path: the PubSub service or a room by its JID, or a user.
fn host(call: &Call) -> Result<Host> {
    let (raw_owner, domain) = (call.param(0), call.service.domain());
    let jid = BareJid::parse(raw_owner).ok();
    if jid.is_some() && jid == service(domain) {
        return Ok(Host::Service);
    }
    if let Some(room) = jid.and_then(|jid| room(&call.service.local(), &jid)) {
        return Ok(Host::Room(room));
    }
    match path_user(raw_owner, domain) {
        PathUser::Local(name) => Ok(Host::Account(name)),
        PathUser::Remote | PathUser::Invalid => {
            let message = "This is neither a user of this server nor its pubsub service";
            Err(ApiError::illegal(message, raw_owner))
        }
    }
}

/// The room address for a JID at a chat service.
fn room(state: &State, jid: &BareJid) -> Option<rooms::Address> {
    state.services.get(jid.domain())?;
    rooms::Address::of(jid)
}

fn address(call: &Call) -> Result<Address> {
    Ok(Address::new(host(call)?, call.param(1)))
}

/// The owner of PEP nodes, who is not among their affiliations.
fn account(call: &Call, host: &Host) -> Option<BareJid> {
    match host {
        Host::Service | Host::Room(_) => None,
        Host::Account(name) => Some(call.service.jid(name)),
    }
}

fn no_node(call: &Call) -> ApiError {
    let message = "There is no such node";
    ApiError::not_found("NodeNotFoundException", message, call.param(1))
}

fn no_item(call: &Call) -> ApiError {
    let message = "There is no such item";
    ApiError::not_found("ItemNotFoundException", message, call.param(2))
}

fn api_error(error: ServiceError, call: &Call) -> ApiError {
    map(error, |error| match error {
        ServiceError::Refused(Refusal::PubSub(Fault::NoNode)) => Some(no_node(call)),
        // A non-persistent node has no items.
        ServiceError::Refused(Refusal::PubSub(Fault::NoItem | Fault::NotPersistent)) => {
            Some(no_item(call))
        }
        _ => None,
    })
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

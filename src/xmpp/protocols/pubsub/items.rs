//! Publishing, retrieving and retracting items (XEP-0060 §6.5, §7).

use std::sync::Arc;

use hearth_service::profiles::BookmarkView;
use hearth_state::pubsub::config::BOOKMARKS;
use hearth_state::pubsub::{
    Command, Fault, Host, Item, NewItem, Node, Publication, Retraction, Setting,
};
use hearth_xml::Element;
use hearth_xml::forms::Submitted;
use hearth_xml::ns;

use super::forms::parse_settings;
use super::{NAME_MAX, NodeRequest, errors, new_name, readable_node};
use crate::foundations::iq::IqResult;
use crate::foundations::rsm;
use crate::foundations::rsm::RsmRequest;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The maximum total payload size of a response, in bytes, unless a single payload is larger. The
/// client can page through the rest.
const BYTES_MAX: u32 = 1 << 20;
/// The maximum number of items in one retraction.
const RETRACTED_MAX: usize = 100;

impl NodeRequest<'_> {
    /// The bookmarks of the sender, if the request is about them.
    fn own_bookmarks(&self) -> Option<BookmarkView<'_>> {
        let (Host::Account(user), Some(BOOKMARKS)) = (&self.host, self.operation.attr("node"))
        else {
            return None;
        };
        Some(
            self.session_of(user)?
                .service()
                .profiles
                .bookmarks(&self.state, user),
        )
    }

    pub(crate) async fn publish(&self) -> IqResult {
        let address = self.address()?;
        let (mut item, options) = (self.new_item()?, self.publish_options()?);
        if let (Some(item), Some(bookmarks)) = (&mut item, self.own_bookmarks()) {
            item.payload = bookmarks.to_store(&item.id, &item.payload).await?.into();
        }
        let id = item.as_ref().map(|item| item.id.to_string());
        if self.state.pubsub.get(&address).is_some() {
            self.check_visible(&address)?;
        }
        let service = self.sender.service();
        if let Some(item) = &mut item {
            Box::pin(service.messages.keep_later_marker(&address, item)).await?;
        }
        let publication = Publication {
            by: self.sender.actor(),
            item,
            options,
            limits: service.pubsub.limits(&self.host),
            address,
        };
        service
            .pubsub
            .execute(Command::Publish(publication))
            .await?;
        self.published(id)
    }

    /// The item to publish, if there is one.
    pub(crate) fn new_item(&self) -> Result<Option<NewItem>, StanzaError> {
        let mut items = self.operation.children();
        match (items.next(), items.next()) {
            (Some(item), None) if item.is("item", ns::PUBSUB) => read(item).map(Some),
            (None, _) => Ok(None),
            _ => Err(StanzaCondition::BadRequest.into()),
        }
    }

    /// The publish options, which are preconditions on the node's configuration (§7.1.5).
    pub(crate) fn publish_options(&self) -> Result<Vec<Setting>, StanzaError> {
        let options = self.payload.child("publish-options", ns::PUBSUB);
        let form = options.and_then(Submitted::within);
        form.map_or_else(|| Ok(Vec::new()), |form| Ok(parse_settings(form, true)?))
    }

    pub(crate) fn published(&self, id: Option<String>) -> IqResult {
        let item = id.map(|id| Element::new("item", ns::PUBSUB).with_attr("id", id));
        let published = Element::new("publish", ns::PUBSUB).with_attr("node", self.name()?);
        self.result(published.with_children(item))
    }

    pub(crate) async fn retract(&self) -> IqResult {
        let address = self.address()?;
        if let Some(bookmarks) = self.own_bookmarks()
            && self
                .operation
                .children()
                .filter_map(|item| item.attr("id"))
                .any(|room| bookmarks.is_only_shared(room))
        {
            let error = StanzaError::new(StanzaCondition::NotAllowed);
            return Err(error.with_text(
                "an administrator has shared this bookmark; turn off autojoin instead",
            ));
        }
        self.check_visible(&address)?;
        let items = self
            .operation
            .children()
            .filter(|item| item.is("item", ns::PUBSUB));
        let ids: Option<Vec<Arc<str>>> =
            items.map(|item| item.attr("id").map(Into::into)).collect();
        let ids = ids.filter(|ids| !ids.is_empty() && ids.len() <= RETRACTED_MAX);
        let required = || errors::error(StanzaCondition::BadRequest, "item-required");
        let retraction = Retraction {
            by: self.owner(),
            ids: ids.ok_or_else(required)?,
            notifies: matches!(self.operation.attr("notify"), Some("true" | "1")),
            address,
        };
        let service = self.sender.service();
        service.pubsub.execute(Command::Retract(retraction)).await?;
        Ok(None)
    }

    pub(crate) async fn items(&self) -> IqResult {
        let (service, address) = (self.sender.service(), self.address()?);
        let node = &match self.own_bookmarks() {
            Some(bookmarks) => bookmarks.node().ok_or(Fault::NoNode)?,
            None => readable_node(self.sender, &self.state, &address)?,
        };
        let (items, set) = self.page(node)?;
        let read = service
            .profiles
            .shown_items(&self.state, &address, items)
            .await?;
        let items = read.iter();
        let items = items.map(|(item, payload)| write(ns::PUBSUB, node, item, payload));
        let items = Element::new("items", ns::PUBSUB)
            .with_attr("node", self.name()?)
            .with_children(items);
        let pubsub = Element::new("pubsub", ns::PUBSUB).with_child(items);
        Ok(Some(pubsub.with_children(set)))
    }

    /// The requested items, and the RSM element if the result is paged (XEP-0059).
    fn page(&self, node: &Node) -> Result<(Vec<Arc<Item>>, Option<Element>), StanzaError> {
        let named = self
            .operation
            .children()
            .filter(|item| item.is("item", ns::PUBSUB));
        let named: Vec<&str> = named.filter_map(|item| item.attr("id")).collect();
        if !named.is_empty() {
            let found = named.iter().filter_map(|id| node.item(id));
            return Ok((bounded(found.cloned(), false), None));
        }
        let newest = self.operation.attr("max_items");
        let newest = newest.map(|text| text.trim().parse::<usize>()).transpose();
        let newest = newest.map_err(|_| StanzaCondition::BadRequest)?;
        let all = node.items();
        let all = &all[all.len() - newest.unwrap_or(all.len()).min(all.len())..];
        let rsm = RsmRequest::of(self.payload)?;
        let index_of = |id: &Option<String>| {
            let at = id
                .as_ref()
                .map(|id| all.iter().position(|item| *item.id == **id));
            at.map(|at| at.ok_or(StanzaCondition::ItemNotFound))
                .transpose()
        };
        let from = index_of(&rsm.after)?.map_or(0, |at| at + 1);
        let to = index_of(&rsm.before)?.unwrap_or(all.len());
        let range = all.get(from..to).unwrap_or_default();
        let limit = rsm.max.unwrap_or(range.len()).min(range.len());
        let page = match rsm.from_end {
            true => &range[range.len() - limit..],
            false => &range[..limit],
        };
        let page = bounded(page.iter().cloned(), rsm.from_end);
        let is_paged = rsm != RsmRequest::default() || page.len() < all.len();
        let ids =
            |(first, last): (&Arc<Item>, &Arc<Item>)| (first.id.to_string(), last.id.to_string());
        let set = is_paged.then(|| {
            let count = Element::new("count", ns::RSM).with_text(all.len().to_string());
            rsm::ends(page.first().zip(page.last()).map(ids)).with_child(count)
        });
        Ok((page, set))
    }
}

/// Truncates the items to the size limit of a response.
fn bounded(items: impl DoubleEndedIterator<Item = Arc<Item>>, is_backward: bool) -> Vec<Arc<Item>> {
    let mut bytes = 0_u32;
    let fits = |item: &Arc<Item>| {
        let is_first = bytes == 0;
        bytes = bytes.saturating_add(item.size.max(1));
        is_first || bytes <= BYTES_MAX
    };
    if !is_backward {
        return items.take_while(fits).collect();
    }
    let mut page: Vec<_> = items.rev().take_while(fits).collect();
    page.reverse();
    page
}

/// Parses an item that a client publishes.
fn read(item: &Element) -> Result<NewItem, StanzaError> {
    let id = match item.attr("id").filter(|id| !id.is_empty()) {
        Some(id) if id.len() > NAME_MAX => return Err(StanzaCondition::NotAcceptable.into()),
        Some(id) => id.to_owned(),
        None => new_name()?,
    };
    let mut payloads = item.children();
    let payload = payloads.next();
    if payloads.next().is_some() || payload.is_some_and(|one| one.namespace().is_empty()) {
        return Err(errors::error(
            StanzaCondition::BadRequest,
            "invalid-payload",
        ));
    }
    Ok(NewItem {
        id: id.into(),
        payload: payload.map(ToString::to_string).unwrap_or_default().into(),
    })
}

/// An `<item/>` for a result or a notification.
pub(crate) fn write(namespace: &'static str, node: &Node, item: &Item, payload: &str) -> Element {
    let publisher = item
        .publisher
        .as_ref()
        .filter(|_| node.config.names_publisher);
    let element = Element::new("item", namespace)
        .with_attr("id", item.id.to_string())
        .with_optional_attr("publisher", publisher.map(ToString::to_string));
    match payload.is_empty() {
        true => element,
        false => element.with_serialized(payload.to_owned()),
    }
}

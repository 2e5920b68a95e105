//! Entities of PubSub nodes and their items.

use std::borrow::Cow;

use crate::entities::codec::date::Date;
use crate::entities::codec::describe::{entity, list};

entity! {
    /// A PubSub node (XEP-0060).
    pub struct PubSubNode<'a>("node") {
        /// The node ID: any text, usually a namespace.
        name: Option<Cow<'a, str>> => element("name"),
        /// How many items it has.
        items: i64 => element("items"),
        /// The size of all payloads, in bytes.
        size: i64 => element("size"),
        /// The number of subscribers. Contacts are notified about an account's nodes without
        /// subscribing.
        subscribers: i64 => element("subscribers"),
        /// The owners, as bare JIDs.
        owners: Vec<Cow<'a, str>> => wrapped("owners", "owner"),
        /// When it was created.
        creation_date: Option<Date> => element("creationDate"),
    }
}

list! {
    /// A list of nodes.
    pub struct PubSubNodes("nodes") {
        /// The nodes.
        nodes: Vec<PubSubNode<'static>> => bare("nodes", "node")
    } of PubSubNode<'a>
}

entity! {
    /// A published item. In a listing of items, the payload is left out.
    pub struct PubSubItem<'a>("item") {
        /// The item ID, unique within its node.
        id: Option<Cow<'a, str>> => element("id"),
        /// The size of the payload, in bytes.
        size: i64 => element("size"),
        /// The publisher, as a bare JID.
        publisher: Option<Cow<'a, str>> => element("publisher"),
        /// When it was published.
        publication_date: Option<Date> => element("publicationDate"),
        /// The XML element that was published, as text.
        payload: Option<Cow<'a, str>> => element("payload").unlisted(),
    }
}

list! {
    /// A list of items.
    pub struct PubSubItems("items") {
        /// The items.
        items: Vec<PubSubItem<'static>> => bare("items", "item")
    } of PubSubItem<'a>
}

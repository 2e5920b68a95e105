//! Publish-subscribe: nodes, and what is published there.

use std::borrow::Cow;

use super::date::Date;
use super::describe::{entity, list};

entity! {
    /// A node of publish-subscribe (XEP-0060).
    pub struct PubSubNode<'a>("node") {
        /// The name: any text, mostly a namespace.
        name: Option<Cow<'a, str>> => element("name"),
        /// How many items it has.
        items: i64 => element("items"),
        /// The size of all payloads, in bytes.
        size: i64 => element("size"),
        /// How many have subscribed. Contacts hear of the nodes of an account without that.
        subscribers: i64 => element("subscribers"),
        /// Who may change it, as bare JIDs.
        owners: Vec<Cow<'a, str>> => wrapped("owners", "owner"),
        /// When it was made.
        creation_date: Option<Date> => element("creationDate"),
    }
}

list! {
    /// Many nodes.
    pub struct PubSubNodes("nodes") {
        /// The nodes.
        nodes: Vec<PubSubNode<'static>> => bare("nodes", "node")
    } of PubSubNode<'a>
}

entity! {
    /// Something published. In a listing of items, the payload is left out.
    pub struct PubSubItem<'a>("item") {
        /// The name, unique in its node.
        id: Option<Cow<'a, str>> => element("id"),
        /// The size of the payload, in bytes.
        size: i64 => element("size"),
        /// Who has published it, as a bare JID.
        publisher: Option<Cow<'a, str>> => element("publisher"),
        /// When it was published.
        publication_date: Option<Date> => element("publicationDate"),
        /// The XML element that was published, as text.
        payload: Option<Cow<'a, str>> => element("payload").unlisted(),
    }
}

list! {
    /// Many items.
    pub struct PubSubItems("items") {
        /// The items.
        items: Vec<PubSubItem<'static>> => bare("items", "item")
    } of PubSubItem<'a>
}

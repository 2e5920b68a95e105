//! Exports a user's PEP nodes, such as bookmarks, avatars and OMEMO keys.
//!
//! XEP-0227 has no attribute for the time of an item, so that uses Hearth's namespace.

use std::io;
use std::sync::Arc;

use hearth_state::pubsub::{Host, Item, Node};
use hearth_xml::{XmlWriter, forms, ns};

use super::account::Account;
use super::server::PUBLISHED_AT_ATTRIBUTE;
use crate::chat::pubsub::names::{AFFILIATIONS, SUBSCRIPTIONS, name};
use crate::chat::pubsub::{read, settings};

impl Account<'_> {
    pub(super) fn nodes(&self, xml: &mut XmlWriter) -> io::Result<()> {
        let host = Host::Account(self.username.clone());
        let mut nodes = self.state().pubsub.after(&host, "").peekable();
        if nodes.peek().is_none() {
            return Ok(());
        }
        xml.open("pubsub", &[("xmlns", "http://jabber.org/protocol/pubsub")])?;
        for (name, node) in nodes {
            xml.open("items", &[("node", name)])?;
            node.items()
                .iter()
                .try_for_each(|item| self.item(xml, item))?;
            xml.close("items")?;
        }
        xml.close("pubsub")?;
        match self.contents.secrets {
            true => self.configurations(xml),
            false => Ok(()),
        }
    }

    /// Writes the items that the user has published in the nodes of others.
    pub(super) fn items_elsewhere(&self, xml: &mut XmlWriter) -> io::Result<()> {
        for (address, items) in self
            .state()
            .pubsub
            .published_elsewhere(&self.jid, &self.source.domain)
        {
            let host = address.host.jid(&self.source.domain);
            xml.open(
                "published",
                &[
                    ("jid", host.as_deref().unwrap_or_default()),
                    ("node", &address.node),
                ],
            )?;
            items
                .into_iter()
                .try_for_each(|item| self.item(xml, item))?;
            xml.close("published")?;
        }
        Ok(())
    }

    fn item(&self, xml: &mut XmlWriter, item: &Arc<Item>) -> io::Result<()> {
        let read = read(&*self.source.tables, Arc::clone(item)).map_err(io::Error::other)?;
        let Some((item, payload)) = read else {
            return Ok(());
        };
        let attributes = [
            ("id", &*item.id),
            ("publisher", item.publisher.as_deref().unwrap_or_default()),
            (PUBLISHED_AT_ATTRIBUTE, &*item.at.to_stamp()),
        ];
        xml.open("item", &attributes)?;
        xml.raw(&self.redacted(&payload))?;
        xml.close("item")
    }

    /// Writes node configurations, affiliations and subscriptions, for import into another server.
    fn configurations(&self, xml: &mut XmlWriter) -> io::Result<()> {
        let host = Host::Account(self.username.clone());
        xml.open("pubsub", &[("xmlns", ns::PUBSUB_OWNER)])?;
        for (name, node) in self.state().pubsub.after(&host, "") {
            xml.open("configure", &[("node", name)])?;
            let fields = settings::fields(&node.config).into_iter();
            let values = fields.map(|field| (field.name, field.values));
            xml.raw(&forms::submission(ns::PUBSUB_CONFIG, values).to_string())?;
            xml.close("configure")?;
            affiliations_and_subscriptions(name, node, xml)?;
        }
        xml.close("pubsub")
    }
}

fn affiliations_and_subscriptions(
    node_name: &str,
    node: &Node,
    xml: &mut XmlWriter,
) -> io::Result<()> {
    let of_node = [("node", node_name)];
    xml.open("affiliations", &of_node)?;
    for (jid, affiliation) in node.affiliations() {
        let affiliation = name(&AFFILIATIONS, &Some(affiliation));
        xml.empty(
            "affiliation",
            &[("jid", jid.as_str()), ("affiliation", affiliation)],
        )?;
    }
    xml.close("affiliations")?;
    xml.open("subscriptions", &of_node)?;
    for (jid, subscription) in node.subscriptions() {
        let (jid, subscription) = (jid.to_string(), name(&SUBSCRIPTIONS, &Some(subscription)));
        xml.empty(
            "subscription",
            &[("jid", &*jid), ("subscription", subscription)],
        )?;
    }
    xml.close("subscriptions")
}

//! Exports a user's PEP nodes, such as bookmarks, avatars and OMEMO keys.
//!
//! XEP-0227 has no attribute for the time of an item, so that uses Hearth's namespace.

use std::io;
use std::sync::Arc;

use hearth_state::pubsub::{Host, Node};
use hearth_xml::ns;

use super::account::Account;
use super::server::AT;
use super::xml::Xml;
use crate::pubsub::names::{AFFILIATIONS, SUBSCRIPTIONS, name};
use crate::pubsub::{config_form, read};

impl Account<'_> {
    pub(super) fn nodes(&self, xml: &mut Xml) -> io::Result<()> {
        let host = Host::Account(self.username.clone());
        let mut nodes = self.state().pubsub.after(&host, "").peekable();
        if nodes.peek().is_none() {
            return Ok(());
        }
        xml.open("pubsub", &[("xmlns", "http://jabber.org/protocol/pubsub")])?;
        for (name, node) in nodes {
            xml.open("items", &[("node", name)])?;
            for item in node.items() {
                let ledgers = &*self.source.ledgers;
                let read = read(ledgers, Arc::clone(item)).map_err(io::Error::other)?;
                if let Some((item, payload)) = read {
                    let about = [
                        ("id", &*item.id),
                        ("publisher", item.publisher.as_deref().unwrap_or_default()),
                        (AT, &*item.at.to_stamp()),
                    ];
                    xml.open("item", &about)?;
                    xml.raw(&self.shown(&payload))?;
                    xml.close("item")?;
                }
            }
            xml.close("items")?;
        }
        xml.close("pubsub")?;
        match self.contents.secrets {
            true => self.configurations(xml),
            false => Ok(()),
        }
    }

    /// Writes node configurations, affiliations and subscriptions, for import into another server.
    fn configurations(&self, xml: &mut Xml) -> io::Result<()> {
        let host = Host::Account(self.username.clone());
        xml.open("pubsub", &[("xmlns", ns::PUBSUB_OWNER)])?;
        for (name, node) in self.state().pubsub.after(&host, "") {
            xml.open("configure", &[("node", name)])?;
            xml.raw(&config_form::submission(&node.config).to_string())?;
            xml.close("configure")?;
            people(name, node, xml)?;
        }
        xml.close("pubsub")
    }
}

fn people(node_name: &str, node: &Node, xml: &mut Xml) -> io::Result<()> {
    let of_node = [("node", node_name)];
    xml.open("affiliations", &of_node)?;
    for (who, what) in node.affiliations() {
        let what = name(&AFFILIATIONS, &Some(what));
        xml.empty(
            "affiliation",
            &[("jid", who.as_str()), ("affiliation", what)],
        )?;
    }
    xml.close("affiliations")?;
    xml.open("subscriptions", &of_node)?;
    for (jid, how) in node.subscriptions() {
        let (jid, how) = (jid.to_string(), name(&SUBSCRIPTIONS, &Some(how)));
        xml.empty("subscription", &[("jid", &*jid), ("subscription", how)])?;
    }
    xml.close("subscriptions")
}

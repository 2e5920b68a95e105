//! Second pass over an XEP-0227 export: sorts the large data into import order.

use std::collections::{BTreeMap, BTreeSet};

use hearth_base::clock::Timestamp;
use hearth_base::jid::{Domain, Localpart};
use hearth_service::export::JSON_NS;
use hearth_service::import::check;
use hearth_service::import::line::{Document, Line, Message};
use hearth_service::profiles::vcard4;
use hearth_xml::{Element, ns};

use super::nodes::{self, NodeIndexes};
use super::{ExportVisitor, archived, extensions, offline};
use crate::account_data::{AccountData, Documents};
use crate::merge::{self, SpooledMessage};
use crate::problem::Result;
use crate::{Part, Parts};

/// The form in which an export has the vCard of a user.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum VcardFormat {
    /// As `vcard-temp` (XEP-0054), and perhaps as vCard4 too.
    Legacy,
    /// The second pass derives the legacy vCard from it.
    OnlyVcard4,
}

pub(crate) struct SecondPass<'t> {
    domain: &'t Domain,
    parts: &'t Parts,
    node_indexes: &'t NodeIndexes,
    /// The users who have a vCard.
    vcards: &'t BTreeMap<Localpart, VcardFormat>,
    /// Elements already seen, because some exports repeat them.
    seen: BTreeSet<String>,
    /// The time for offline messages that have none.
    exported: Timestamp,
    /// The number of undated messages so far, which keeps them in order.
    undated: i64,
    output: SecondPassOutput<'t>,
}

/// Where data is buffered until its turn in the import.
pub(crate) struct SecondPassOutput<'t> {
    pub account_data: &'t mut AccountData,
    /// Data that must be imported after its room.
    pub room_vcards: &'t mut Documents,
    pub messages: &'t mut merge::MessageSpool,
}

impl<'t> SecondPass<'t> {
    pub(crate) fn new(
        domain: &'t Domain,
        parts: &'t Parts,
        node_indexes: &'t NodeIndexes,
        vcards: &'t BTreeMap<Localpart, VcardFormat>,
        exported: Timestamp,
        output: SecondPassOutput<'t>,
    ) -> Self {
        Self {
            domain,
            parts,
            node_indexes,
            vcards,
            seen: BTreeSet::new(),
            exported,
            undated: 0,
            output,
        }
    }

    fn message(&self, stanza: &Element, to: &str, at: Timestamp, waits: bool) -> Message {
        Message {
            at,
            from: stanza
                .attr("from")
                .unwrap_or(self.domain.as_str())
                .to_owned(),
            to: to.to_owned(),
            stanza: stanza.to_string(),
            waits,
            said_by: None,
        }
    }

    fn offline(&mut self, owner: &str, stanza: &Element) -> Result<()> {
        let account = format!("{owner}@{}", self.domain);
        let to = stanza.attr("to").unwrap_or(&account);
        let sent = offline::sent(stanza);
        let message = self.message(stanza, to, sent.unwrap_or(self.exported), true);
        self.undated += i64::from(sent.is_none());
        // Without a time, equal messages are not known to be copies of each other.
        self.spool(message, stanza, sent.is_some())
    }

    fn spool(&mut self, message: Message, stanza: &Element, is_copied: bool) -> Result<()> {
        if check::message(message.clone(), self.domain).is_err() {
            return Ok(());
        }

        let body = stanza.child("body", ns::CLIENT).map(|body| body.text());
        let id = stanza.attr("id").unwrap_or_default();
        let at = message.at.0;
        let spooled = SpooledMessage::new(message, &[&body.unwrap_or_default(), id], is_copied);
        Ok(self.output.messages.push((at, self.undated), &spooled)?)
    }

    fn document(
        &mut self,
        owner: &str,
        element: &Element,
        line: fn(Document) -> Line,
    ) -> Result<()> {
        let key = format!("{} {}", element.namespace(), element.name());
        if !self.seen.insert(key) {
            return Ok(());
        }
        self.output.account_data.document(&line(Document {
            username: owner.to_owned(),
            xml: element.to_string(),
        }))
    }

    fn item(&mut self, owner: &str, node: &str, element: &Element) -> Result<()> {
        if node == ns::BOOKMARK_LIST {
            let mut lists = element.children();
            return lists.try_for_each(|list| self.document(owner, list, Line::Private));
        }

        let item = nodes::item(element);
        let Ok(name) = Localpart::parse(owner) else {
            return Ok(());
        };
        if node == vcard4::NODE && self.vcards.get(&name) == Some(&VcardFormat::OnlyVcard4) {
            let vcard = element.children().next().and_then(vcard4::to_legacy);
            vcard.map_or(Ok(()), |vcard| self.document(owner, &vcard, Line::Vcard))?;
        }

        let index = self.node_indexes.get(&(name, node.to_owned()));
        let is_valid = check::is_node_name(&item.id) && check::payload(&item.payload).is_ok();
        match index.filter(|_| is_valid) {
            Some(index) => self.output.account_data.item(*index, &item),
            None => Ok(()),
        }
    }

    /// Handles a room message or a node of the PubSub service. The first pass has kept everything
    /// else.
    fn extension(&mut self, element: &Element) -> Result<()> {
        match extensions::line(element) {
            Some(Line::Message(message)) if self.parts.has(Part::History) => {
                let inside = format!("<x xmlns='{}'>{}</x>", ns::CLIENT, message.stanza);
                let stanza = Element::stored(&inside).ok();
                match stanza.as_ref().and_then(|around| around.children().next()) {
                    Some(stanza) => self.spool(message, stanza, false),
                    None => Ok(()),
                }
            }
            Some(line @ Line::Node(_)) => self.output.account_data.document(&line),
            Some(line @ Line::RoomVcard(_)) => Ok(self.output.room_vcards.push((), &line)?),
            _ => Ok(()),
        }
    }
}

impl ExportVisitor for SecondPass<'_> {
    fn host(&mut self, _: &str) -> Result<()> {
        Ok(())
    }

    fn user(&mut self, _: &Element) -> Result<()> {
        self.seen.clear();
        Ok(())
    }

    fn part(&mut self, owner: &str, parent: &Element, part: Element) -> Result<()> {
        match (parent.name(), part.name(), part.namespace()) {
            ("offline-messages", "message", _) if self.parts.has(Part::Messages) => {
                self.offline(owner, &part)
            }
            ("archive", ..) if self.parts.has(Part::History) => match archived(&part) {
                Some((stanza, at)) => stanza.attr("to").map_or(Ok(()), |to| {
                    self.spool(self.message(stanza, to, at, false), stanza, true)
                }),
                None => Ok(()),
            },
            ("items", "item", ns::PUBSUB) => {
                self.item(owner, parent.attr("node").unwrap_or_default(), &part)
            }
            ("server", "json", JSON_NS) => self.extension(&part),
            ("user", "vCard", ns::VCARD) => self.document(owner, &part, Line::Vcard),
            ("user", "query", ns::PRIVATE) => part
                .children()
                .try_for_each(|element| self.document(owner, element, Line::Private)),
            _ => Ok(()),
        }
    }
}

//! Exports offline messages and the archive (MAM).

use std::io;

use hearth_state::messages::{Archived, Message};
use hearth_xml::XmlWriter;

use super::account::Account;
use crate::chat::archive::{ArchiveIds, IndexedMessage};

/// The hint that tells another server not to archive a message (XEP-0334).
const NO_PERMANENT_STORE: &str = "no-permanent-store";

impl Account<'_> {
    pub(super) fn offline_messages(&self, xml: &mut XmlWriter) -> io::Result<()> {
        let archive = &self.source.archive;
        let mut ids = self
            .state()
            .messages
            .offline_messages(self.username)
            .peekable();
        if ids.peek().is_none() {
            return Ok(());
        }
        xml.open("offline-messages", &[])?;
        for id in ids {
            if let Some(found) = archive.get(id)? {
                let Archived { at, message, .. } = &found.archived;
                let mut extra =
                    format!("<delay xmlns='urn:xmpp:delay' stamp='{}'/>", at.to_stamp());
                let is_transient =
                    message.handling.is_transient || !self.state().messages.is_listed(id);
                if is_transient && !message.stanza.contains(NO_PERMANENT_STORE) {
                    extra += &format!("<{NO_PERMANENT_STORE} xmlns='urn:xmpp:hints'/>");
                }
                self.message(xml, message, &extra)?;
            }
        }
        xml.close("offline-messages")
    }

    pub(super) fn archive(&self, xml: &mut XmlWriter) -> io::Result<()> {
        let archive = self.source.archive.listed();
        let mut all = archive.of(self.username).peekable();
        if all.peek().is_none() {
            return Ok(());
        }
        xml.open("archive", &[("xmlns", "urn:xmpp:pie:0#mam")])?;
        all.try_for_each(|found| self.result(xml, &found?))?;
        xml.close("archive")
    }

    /// Writes a message as a MAM result (XEP-0313 §4.2).
    pub(super) fn result(&self, xml: &mut XmlWriter, found: &IndexedMessage) -> io::Result<()> {
        let ids = ArchiveIds::new(&self.source.secret, &self.state().messages);
        let attributes = [("xmlns", "urn:xmpp:mam:2"), ("id", &*ids.of(found.id))];
        xml.open("result", &attributes)?;
        xml.open("forwarded", &[("xmlns", "urn:xmpp:forward:0")])?;
        let stamp = found.archived.at.to_stamp();
        xml.empty("delay", &[("xmlns", "urn:xmpp:delay"), ("stamp", &stamp)])?;
        self.message(xml, &found.archived.message, "")?;
        xml.close("forwarded")?;
        xml.close("result")
    }

    /// Writes the full stanza with `extra` appended to its children. The archive stores it without
    /// addresses.
    fn message(&self, xml: &mut XmlWriter, message: &Message, extra: &str) -> io::Result<()> {
        let stanza = self.redacted(&message.stanza);
        let Some(rest) = stanza.strip_prefix("<message") else {
            return Ok(());
        };
        let (attributes, children) = match rest.strip_suffix("</message>") {
            Some(rest) => rest.split_once('>').unwrap_or_default(),
            None => (rest.trim_end_matches("/>"), ""),
        };
        let (from, to) = (message.from.to_string(), message.to.to_string());
        let addressing = [("xmlns", "jabber:client"), ("from", &*from), ("to", &*to)];
        xml.tag("message", &addressing, "")?;
        for part in [attributes, ">", children, extra, "</message>"] {
            xml.raw(part)?;
        }
        Ok(())
    }
}

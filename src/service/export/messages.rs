//! Exports offline messages and the archive (MAM).

use std::io;

use hearth_state::messages::{Archived, Message};

use super::account::Account;
use super::xml::Xml;
use crate::archive::{ArchiveIds, Found};

/// The hint that tells another server not to archive a message (XEP-0334).
const TRANSIENT: &str = "no-permanent-store";

impl Account<'_> {
    pub(super) fn waiting(&self, xml: &mut Xml) -> io::Result<()> {
        let archive = &self.source.archive;
        let mut ids = self.state().messages.waiting_for(self.username).peekable();
        if ids.peek().is_none() {
            return Ok(());
        }
        xml.open("offline-messages", &[])?;
        for id in ids {
            if let Some(found) = archive.get(id)? {
                let Archived { at, message, .. } = &found.archived;
                let mut more = format!("<delay xmlns='urn:xmpp:delay' stamp='{}'/>", at.to_stamp());
                if message.handling.is_transient && !message.stanza.contains(TRANSIENT) {
                    more += &format!("<{TRANSIENT} xmlns='urn:xmpp:hints'/>");
                }
                self.message(xml, message, &more)?;
            }
        }
        xml.close("offline-messages")
    }

    pub(super) fn archive(&self, xml: &mut Xml) -> io::Result<()> {
        let mut all = self.source.archive.of(self.username).peekable();
        if all.peek().is_none() {
            return Ok(());
        }
        xml.open("archive", &[("xmlns", "urn:xmpp:pie:0#mam")])?;
        all.try_for_each(|found| self.result(xml, &found?))?;
        xml.close("archive")
    }

    /// Writes a message as a MAM result (XEP-0313 §4.2).
    pub(super) fn result(&self, xml: &mut Xml, found: &Found) -> io::Result<()> {
        let ids = ArchiveIds::new(&self.source.secret, &self.state().messages);
        let about = [("xmlns", "urn:xmpp:mam:2"), ("id", &*ids.of(found.id))];
        xml.open("result", &about)?;
        xml.open("forwarded", &[("xmlns", "urn:xmpp:forward:0")])?;
        let stamp = found.archived.at.to_stamp();
        xml.empty("delay", &[("xmlns", "urn:xmpp:delay"), ("stamp", &stamp)])?;
        self.message(xml, &found.archived.message, "")?;
        xml.close("forwarded")?;
        xml.close("result")
    }

    /// Writes the full stanza with `more` appended to its children. The archive stores it without
    /// addresses.
    fn message(&self, xml: &mut Xml, message: &Message, more: &str) -> io::Result<()> {
        let stanza = self.shown(&message.stanza);
        let Some(rest) = stanza.strip_prefix("<message") else {
            return Ok(());
        };
        let (attributes, children) = match rest.strip_suffix("</message>") {
            Some(rest) => rest.split_once('>').unwrap_or_default(),
            None => (rest.trim_end_matches("/>"), ""),
        };
        let (from, to) = (message.from.to_string(), message.to.to_string());
        let about = [("xmlns", "jabber:client"), ("from", &*from), ("to", &*to)];
        xml.tag("message", &about, "")?;
        for part in [attributes, ">", children, more, "</message>"] {
            xml.raw(part)?;
        }
        Ok(())
    }
}

//! Writes one account in XEP-0227 format.

use std::borrow::Cow;
use std::io;

use data_encoding::BASE64;
use hearth_base::jid::{BareJid, Localpart};
use hearth_base::secrets::ScramHash;
use hearth_state::State;
use hearth_state::rosters::Subscription;
use hearth_xml::XmlWriter;

use super::secrets::without_passwords;
use super::{ExportOptions, ExportSource};
use crate::chat::privacy;

pub(crate) struct Account<'s> {
    pub source: &'s ExportSource,
    pub username: &'s Localpart,
    pub jid: BareJid,
    pub contents: ExportOptions,
}

impl<'s> Account<'s> {
    pub(crate) fn new(
        source: &'s ExportSource,
        username: &'s Localpart,
        contents: ExportOptions,
    ) -> Self {
        Self {
            jid: BareJid::new(Some(username), &source.domain),
            source,
            username,
            contents,
        }
    }

    pub(crate) fn state(&self) -> &'s State {
        &self.source.archive.state
    }

    /// Writes the children of `<user>` that XEP-0227 defines.
    pub(crate) fn write_portable_data(&self, xml: &mut XmlWriter) -> io::Result<()> {
        if self.contents.secrets {
            self.credentials(xml)?;
        }
        self.roster(xml)?;
        self.subscription_requests(xml)?;
        if let Some(vcard) = self.state().vcards.get(self.username) {
            xml.raw(&self.redacted(vcard))?;
        }
        self.private(xml)?;
        self.nodes(xml)?;
        self.privacy_lists(xml)?;
        self.offline_messages(xml)?;
        self.archive(xml)
    }

    /// Client-supplied XML, with passwords removed unless the export includes secrets.
    pub(crate) fn redacted<'x>(&self, client_xml: &'x str) -> Cow<'x, str> {
        match self.contents.secrets {
            true => Cow::Borrowed(client_xml),
            false => without_passwords(client_xml),
        }
    }

    fn credentials(&self, xml: &mut XmlWriter) -> io::Result<()> {
        let user = self.state().users.get(self.username);
        // The passwords of LDAP users are managed by the directory.
        let user = user.filter(|user| user.entry.is_none());
        for (mechanism, hash) in [
            ("SCRAM-SHA-1", ScramHash::Sha1),
            ("SCRAM-SHA-256", ScramHash::Sha256),
        ] {
            let credential = user.and_then(|user| user.verifier.credential(hash));
            let Some(credential) = credential else {
                continue;
            };
            let attributes = [("xmlns", "urn:xmpp:pie:0#scram"), ("mechanism", mechanism)];
            xml.open("scram-credentials", &attributes)?;
            let iterations = credential.iterations().to_string();
            xml.text("iter-count", &[], &iterations)?;
            for (name, bytes) in [
                ("salt", credential.salt()),
                ("server-key", credential.server_key()),
                ("stored-key", credential.stored_key()),
            ] {
                xml.text(name, &[], &BASE64.encode(bytes))?;
            }
            xml.close("scram-credentials")?;
        }
        Ok(())
    }

    fn roster(&self, xml: &mut XmlWriter) -> io::Result<()> {
        xml.open("query", &[("xmlns", "jabber:iq:roster")])?;
        for (jid, contact) in self.state().rosters.of(self.username) {
            let subscription = match contact.subscription {
                Subscription::None => "none",
                Subscription::To => "to",
                Subscription::From => "from",
                Subscription::Both => "both",
            };
            let attributes = [
                ("jid", jid.as_str()),
                ("name", contact.nickname.as_deref().unwrap_or_default()),
                ("subscription", subscription),
                ("ask", if contact.pending_out { "subscribe" } else { "" }),
                ("approved", if contact.pre_approved { "true" } else { "" }),
            ];
            xml.open("item", &attributes)?;
            for group in &contact.groups {
                xml.text("group", &[], group)?;
            }
            xml.close("item")?;
        }
        xml.close("query")
    }

    /// Pending inbound subscription requests.
    fn subscription_requests(&self, xml: &mut XmlWriter) -> io::Result<()> {
        let mut requests = self.state().rosters.requests(self.username);
        requests.try_for_each(|(from, children)| {
            self.subscription_request(xml, (from, &self.jid), children)
        })
    }

    pub(super) fn subscription_request(
        &self,
        xml: &mut XmlWriter,
        (from, to): (&BareJid, &BareJid),
        children: &str,
    ) -> io::Result<()> {
        let attributes = [
            ("xmlns", "jabber:client"),
            ("type", "subscribe"),
            ("from", from.as_str()),
            ("to", to.as_str()),
        ];
        xml.open("presence", &attributes)?;
        xml.raw(&self.redacted(children))?;
        xml.close("presence")
    }

    fn private(&self, xml: &mut XmlWriter) -> io::Result<()> {
        let mut elements = self.state().private.of(self.username).peekable();
        if elements.peek().is_none() {
            return Ok(());
        }
        xml.open("query", &[("xmlns", "jabber:iq:private")])?;
        elements.try_for_each(|element| xml.raw(&self.redacted(element)))?;
        xml.close("query")
    }

    /// The blocklist is part of the default list.
    fn privacy_lists(&self, xml: &mut XmlWriter) -> io::Result<()> {
        match self.state().blocks.lists(self.username) {
            Some(lists) => xml.raw(&privacy::xml::all_lists(lists).to_string()),
            None => Ok(()),
        }
    }
}

//! A client with stream management that tracks its roster and presence.

use std::collections::{BTreeMap, BTreeSet};

use crate::harness::user::{MUC, PING};
use crate::harness::{Checked, Element, Pattern, TestNode, User, eventually, iq, presence};

const SM: &str = "xmlns='urn:xmpp:sm:3'";
pub(super) const MOOD: &str = "urn:example:mood";

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct View {
    /// The attributes and the groups of each item.
    pub roster: BTreeMap<String, String>,
    /// The status of each available contact and occupant, with the role of an occupant.
    pub presence: BTreeMap<String, String>,
}

pub(super) struct Phone<'n> {
    node: &'n TestNode,
    name: String,
    resource: String,
    user: Option<User>,
    resumption_id: String,
    pub view: View,
    /// Every stanza since stream management was enabled.
    pub received: Vec<Element>,
}

impl<'n> Phone<'n> {
    /// It has its roster, wants the events of [`MOOD`], and is in the room. Its resource starts with `own`.
    pub(super) fn log_in(node: &'n TestNode, name: &str, room: &str) -> Self {
        let resource = node.unique("own");
        let user = node.log_in(name, &resource);
        user.send(&format!("<enable {SM} resume='true'/>"));
        let resumption_id = user.expect(Pattern::named("enabled")).attr("id").to_owned();
        user.send(&format!(
            "<iq type='get' id='roster'><query xmlns='jabber:iq:roster'/></iq>\
             <presence><c xmlns='http://jabber.org/protocol/caps' hash='sha-1' node='urn:example' ver='1'/></presence>\
             <presence to='{room}/{resource}'><x xmlns='{MUC}'><history maxstanzas='0'/></x></presence>"
        ));
        let (view, received) = Default::default();
        let mut phone = Self {
            node,
            name: name.to_owned(),
            resource,
            user: Some(user),
            resumption_id,
            view,
            received,
        };
        phone.read_until(presence().code(110));
        phone.sync();
        phone
    }

    pub(super) fn send(&self, text: &str) {
        self.user.iter().for_each(|user| _ = user.send(text));
    }

    /// Drops the connection, and waits until the server has noticed.
    pub(super) fn sleep(&mut self) {
        self.user = None;
        eventually("a detached session", || {
            let sessions = self
                .node
                .openfire()
                .get(&format!("/sessions/{}", self.name))
                .ok();
            sessions["sessions"][0]["hostAddress"].is_null()
        });
    }

    /// Drops the connection, with whatever has not been read.
    pub(super) fn disconnect(&mut self) {
        self.user = None;
    }

    /// Resumes if necessary, and reads and acknowledges what has arrived.
    pub(super) fn sync(&mut self) {
        if self.user.is_none() {
            let user = self.node.authenticate(&self.name, &self.resource);
            let (id, count) = (&self.resumption_id, self.received.len());
            user.send(&format!("<resume {SM} previd='{id}' h='{count}'/>"));
            user.expect(Pattern::named("resumed"));
            self.user = Some(user);
        }
        self.send(&format!("<iq type='set' id='sync'>{PING}</iq>"));
        self.read_until(iq().id("sync"));
        self.send(&format!("<a {SM} h='{}'/>", self.received.len()));
    }

    fn read_until(&mut self, last: Pattern) {
        for one in self.user.as_ref().unwrap().collect(last) {
            match &*one.name {
                "iq" => self.read_iq(&one),
                "presence" => self.read_presence(&one),
                "message" => {}
                _ => continue,
            }
            self.received.push(one);
        }
    }

    fn read_iq(&mut self, iq: &Element) {
        let Some(query) = iq.child("query") else {
            return;
        };
        if iq.attr("type") == "get" {
            let (id, to, namespace) = (iq.attr("id"), iq.attr("from"), &query.namespace);
            self.send(&format!(
                "<iq type='result' id='{id}' to='{to}'><query xmlns='{namespace}'><feature var='{MOOD}+notify'/></query></iq>"
            ));
        }
        for item in query.all("item") {
            let groups = BTreeSet::from_iter(item.children.iter().map(|group| &group.text));
            match item.attr("subscription") {
                "remove" => self.view.roster.remove(item.attr("jid")),
                _ => self.view.roster.insert(
                    item.attr("jid").to_owned(),
                    format!("{:?} {groups:?}", item.attributes),
                ),
            };
        }
    }

    fn read_presence(&mut self, presence: &Element) {
        let (from, all) = (presence.attr("from"), &mut self.view.presence);
        match presence.get("type") {
            None if !from.contains("/own") => {
                let status = presence.child("status").map_or("", |one| &one.text);
                all.insert(
                    from.to_owned(),
                    format!("{status}{}", presence.attrs_of("item", "role").concat()),
                );
            }
            Some("unavailable") => {
                all.retain(|jid, _| jid != from && !jid.starts_with(&format!("{from}/")))
            }
            _ => {}
        }
    }

    /// The messages with a body and the subscription stanzas, in order.
    pub(super) fn events(&self) -> Vec<String> {
        let event = |one: &Element| {
            let text = one
                .body()
                .or(one.get("type").filter(|kind| kind.contains("subscribe")))?;
            Some(format!("{}: {text}", one.attr("from")))
        };
        self.received.iter().filter_map(event).collect()
    }

    pub(super) fn log_out(self) {
        self.user.unwrap().close();
    }
}

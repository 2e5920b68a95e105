//! A client that drops no stanza while it awaits a reply, so that a test can show what a list has
//! let through.

use std::cell::RefCell;

use super::{list, query};
use crate::harness::{Checked, Element, Json, Pattern, TestNode, User, eventually, iq, message};

/// Success, or the condition of a stanza error.
pub(super) type Outcome<T = ()> = Result<T, String>;

pub(super) struct Session<'a> {
    pub jid: String,
    pub full_jid: String,
    node: &'a TestNode,
    user: User,
    inbox: RefCell<Vec<Element>>,
}

/// The users `amy` and `ben`, with a mutual subscription.
pub(super) fn contacts(node: &TestNode) -> (Session<'_>, Session<'_>) {
    let (amy, ben) = (Session::new(node, "amy"), Session::new(node, "ben"));
    for (asks, grants) in [(&amy, &ben), (&ben, &amy)] {
        asks.send_presence("subscribe", grants).unwrap();
        grants.send_presence("subscribed", asks).unwrap();
    }
    amy.drain();
    ben.drain();
    (amy, ben)
}

impl<'a> Session<'a> {
    /// An available session of a new account.
    pub(super) fn new(node: &'a TestNode, username: &str) -> Self {
        node.create_user(username);
        Self::log_in(node, username, "desk").available()
    }

    pub(super) fn log_in(node: &'a TestNode, username: &str, resource: &str) -> Self {
        let user = node.log_in(username, resource);
        Self {
            jid: user.jid.clone(),
            full_jid: user.full_jid.clone(),
            node,
            user,
            inbox: RefCell::default(),
        }
    }

    pub(super) fn available(self) -> Self {
        self.tell("<presence/>").unwrap();
        self
    }

    pub(super) fn log_out(&self) {
        self.user.close();
        eventually("the end of the session", || {
            let listed = self.node.openfire().get("/sessions").ok();
            let mut sessions = listed["sessions"].items().iter();
            sessions.all(|one| one["sessionId"] != self.full_jid)
        });
    }

    pub(super) fn send(&self, stanza: &str) {
        self.user.send(stanza);
    }

    /// Waits for a stanza, and keeps those before it for [`Session::drain`].
    #[track_caller]
    pub(super) fn expect(&self, pattern: Pattern) -> Element {
        let mut inbox = self.inbox.borrow_mut();
        inbox.extend(self.user.collect(pattern));
        inbox.pop().unwrap()
    }

    /// All stanzas that earlier log entries have caused. A note to oneself is ordered behind them.
    pub(super) fn drain(&self) -> Vec<Element> {
        let (to, id) = (&self.full_jid, self.node.unique("marker"));
        self.send(&format!(
            "<message to='{to}' id='{id}'><body/><no-copy xmlns='urn:xmpp:hints'/></message>"
        ));
        self.expect(message().id(&id));
        self.inbox.take()
    }

    /// Drains the session, and returns the types of the presence from another user.
    pub(super) fn presence_of(&self, other: &Session) -> Vec<String> {
        let is_theirs = |one: &Element| one.attr("from").split('/').next() == Some(&other.jid);
        self.drain()
            .iter()
            .filter(|one| one.name == "presence" && is_theirs(one))
            .map(|one| one.get("type").unwrap_or("available").to_owned())
            .collect()
    }

    /// Drains the session, and returns the texts of all messages, including forwarded ones.
    pub(super) fn bodies(&self) -> Vec<String> {
        self.drain()
            .iter()
            .filter(|one| one.get("type") != Some("error"))
            .flat_map(|one| one.all("body"))
            .map(|body| body.text.clone())
            .filter(|text| !text.is_empty())
            .collect()
    }

    /// Sends a message or presence, and drains the session.
    pub(super) fn tell(&self, stanza: &str) -> Outcome {
        self.send(stanza);
        self.drain().iter().try_for_each(outcome)
    }

    pub(super) fn say(&self, to: &str, text: &str) -> Outcome {
        self.tell(&format!(
            "<message type='chat' to='{to}'><body>{text}</body></message>"
        ))
    }

    pub(super) fn send_presence(&self, kind: &str, to: &Session) -> Outcome {
        self.tell(&format!("<presence type='{kind}' to='{}'/>", to.jid))
    }

    /// An empty `to` is the own account.
    pub(super) fn request(&self, kind: &str, to: &str, payload: &str) -> Outcome<Element> {
        let mut received = self.user.exchange(kind, to, payload);
        let position = received.iter().position(|one| one.matches(&iq().id("ask")));
        let reply = received.remove(position.unwrap());
        self.inbox.borrow_mut().extend(received);
        outcome(&reply).map(|()| reply)
    }

    /// Sends a privacy request of type `get`.
    pub(super) fn get(&self, content: &str) -> Outcome<Element> {
        self.request("get", "", &query(content))
    }

    /// Sends a privacy request of type `set`.
    pub(super) fn set(&self, content: &str) -> Outcome<Element> {
        self.request("set", "", &query(content))
    }

    /// Stores a list, and makes it the active one.
    #[track_caller]
    pub(super) fn activate(&self, name: &str, items: &str) {
        self.set(&list(name, items)).unwrap();
        self.set(&format!("<active name='{name}'/>")).unwrap();
    }

    /// Stores a list, and makes it the default one.
    #[track_caller]
    pub(super) fn make_default(&self, name: &str, items: &str) {
        self.set(&list(name, items)).unwrap();
        self.set(&format!("<default name='{name}'/>")).unwrap();
    }
}

fn outcome(stanza: &Element) -> Outcome {
    match stanza.error() {
        Some(condition) => Err(condition.to_owned()),
        None => Ok(()),
    }
}

//! A logged-in XMPP client, with requests, chats, rooms and archives.

use std::collections::BTreeSet;
use std::ops::Deref;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::xmpp::{PASSWORD, header};

use super::{DOMAIN, Element, Pattern, Stream, TestNode, iq, jid, message, presence};

pub(crate) const MUC: &str = "http://jabber.org/protocol/muc";
pub(crate) const PUBSUB: &str = "http://jabber.org/protocol/pubsub";
pub(crate) const RETRACT: &str = "urn:xmpp:message-retract:1";
pub(crate) const PING: &str = "<ping xmlns='urn:xmpp:ping'/>";

pub(crate) fn body(text: &str) -> String {
    format!("<body>{text}</body>")
}

/// A body that replaces that of an earlier message (XEP-0308).
pub(crate) fn correction(text: &str, id: &str) -> String {
    format!("<body>{text}</body><replace xmlns='urn:xmpp:message-correct:0' id='{id}'/>")
}

pub(crate) fn pubsub(request: &str) -> String {
    format!("<pubsub xmlns='{PUBSUB}'>{request}</pubsub>")
}

impl TestNode {
    /// A client of a new account that has sent no presence.
    pub(crate) fn user(&self) -> User {
        self.log_in(&self.account(), "r")
    }

    /// An available client of a new account.
    pub(crate) fn online(&self) -> User {
        self.user().available()
    }

    /// A client that has bound a resource, but has sent no presence.
    #[track_caller]
    pub(crate) fn log_in(&self, username: &str, resource: &str) -> User {
        self.authenticate(username, resource).bound(resource)
    }

    /// Like [`Self::log_in`], with a new resource. `None` if the node refuses the password.
    #[track_caller]
    pub(crate) fn try_log_in(&self, username: &str, password: &str) -> Option<User> {
        let plain = STANDARD.encode(format!("\0{username}\0{password}"));
        let stream = self.try_sasl("PLAIN", &plain)?;

        let resource = self.unique("r");
        Some(User::new(stream, username, &resource).bound(&resource))
    }

    /// A client that has yet to bind this resource, or to resume its session.
    #[track_caller]
    pub(crate) fn authenticate(&self, username: &str, resource: &str) -> User {
        let plain = STANDARD.encode(format!("\0{username}\0{PASSWORD}"));
        User::new(self.sasl("PLAIN", &plain), username, resource)
    }

    /// An anonymous client that has sent no presence. It needs `xmpp.auth.anonymous`.
    #[track_caller]
    pub(crate) fn guest(&self) -> User {
        let stream = self.sasl("ANONYMOUS", "=");
        stream.send("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>");
        let bound = stream.expect(iq().id("b"));
        let (bare, resource) = bound.one("jid").text.split_once('/').unwrap();
        User::new(stream, super::localpart(bare), resource)
    }

    #[track_caller]
    fn sasl(&self, mechanism: &str, response: &str) -> Stream {
        self.try_sasl(mechanism, response).expect("a login")
    }

    #[track_caller]
    fn try_sasl(&self, mechanism: &str, response: &str) -> Option<Stream> {
        let stream = Stream::new(self.connect_tls("xmpp.tls_listen"));
        stream.send(&header()).expect(Pattern::named("features"));
        stream.send(&format!(
            "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='{mechanism}'>{response}</auth>"
        ));
        stream.receive().filter(|answer| answer.name == "success")?;

        stream.send(&header()).expect(Pattern::named("features"));
        Some(stream)
    }
}

pub(crate) struct User {
    pub name: String,
    pub jid: String,
    pub full_jid: String,
    stream: Stream,
}

impl Deref for User {
    type Target = Stream;

    fn deref(&self) -> &Stream {
        &self.stream
    }
}

impl User {
    fn new(stream: Stream, username: &str, resource: &str) -> Self {
        Self {
            name: username.to_owned(),
            jid: jid(username),
            full_jid: format!("{}/{resource}", jid(username)),
            stream,
        }
    }

    #[track_caller]
    fn bound(self, resource: &str) -> Self {
        self.send(&format!(
            "<iq type='set' id='bind'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>{resource}</resource></bind></iq>"
        ));
        assert_eq!(self.expect(iq().id("bind")).one("jid").text, self.full_jid);
        self
    }

    /// Sends the initial presence.
    pub(crate) fn available(self) -> Self {
        self.send("<presence/>");
        self.expect(presence().from(&self.full_jid));
        self
    }

    #[track_caller]
    pub(crate) fn send(&self, text: &str) -> &Self {
        self.stream.send(text);
        self
    }

    /// Sends a request, and returns all stanzas that arrive until it is answered and the client's
    /// earlier messages are delivered. An empty `to` is the own account.
    #[track_caller]
    pub(crate) fn exchange(&self, kind: &str, to: &str, payload: &str) -> Vec<Element> {
        let to = match to {
            "" => String::new(),
            to => format!(" to='{to}'"),
        };
        // A `get` can overtake messages that await their commit, but a `set` cannot.
        self.send(&format!(
            "<iq type='{kind}' id='ask'{to}>{payload}</iq><iq type='set' id='barrier'>{PING}</iq>"
        ));
        let mut received = self.collect(iq().id("barrier"));
        received.pop();
        if !received.iter().any(is_reply) {
            received.extend(self.collect(iq().id("ask")));
        }
        received
    }

    /// Like [`User::exchange`], but returns only the reply.
    #[track_caller]
    pub(crate) fn ask(&self, kind: &str, to: &str, payload: &str) -> Element {
        let received = self.exchange(kind, to, payload);
        received.into_iter().find(is_reply).unwrap()
    }

    /// Sends a `set` that must succeed.
    #[track_caller]
    pub(crate) fn change(&self, to: &str, payload: &str) {
        let reply = self.ask("set", to, payload);
        assert_eq!(reply.attr("type"), "result", "{reply:?}");
    }

    /// The features that an entity advertises (XEP-0030).
    #[track_caller]
    pub(crate) fn features(&self, to: &str) -> BTreeSet<String> {
        let query = "<query xmlns='http://jabber.org/protocol/disco#info'/>";
        let reply = self.ask("get", to, query);
        let features = reply.attrs_of("feature", "var");
        features.into_iter().map(str::to_owned).collect()
    }

    /// Waits until the server has processed everything sent so far, and returns what has arrived.
    #[track_caller]
    pub(crate) fn settle(&self) -> Vec<Element> {
        let mut received = self.exchange("get", &format!("conference.{DOMAIN}"), PING);
        received.retain(|stanza| !is_reply(stanza));
        received
    }

    /// The bodies of the messages that have arrived.
    #[track_caller]
    pub(crate) fn received(&self) -> Vec<String> {
        let body = |stanza: &Element| Some(stanza.body()?.to_owned());
        self.settle().iter().filter_map(body).collect()
    }

    /// Sends a `groupchat` message to a room, or a `chat` message to any other address.
    pub(crate) fn message(&self, to: &str, content: &str) -> &Self {
        self.message_with_id(to, "m", content)
    }

    pub(crate) fn message_with_id(&self, to: &str, id: &str, content: &str) -> &Self {
        let is_room = to.contains("@conference.") && !to.contains('/');
        let kind = if is_room { "groupchat" } else { "chat" };
        self.send(&format!(
            "<message to='{to}' type='{kind}' id='{id}'>{content}</message>"
        ))
    }

    /// Sends a message to a room, and returns its stanza id.
    #[track_caller]
    pub(crate) fn say(&self, room: &str, id: &str, content: &str) -> String {
        self.message_with_id(room, id, content);
        let reflection = self.expect(message().of_type("groupchat").id(id));
        reflection.stanza_id().to_owned()
    }

    pub(crate) fn retract(&self, to: &str, id: &str) -> &Self {
        self.message_with_id(
            to,
            "retraction",
            &format!("<retract xmlns='{RETRACT}' id='{id}'/>"),
        )
    }

    /// Returns the room's history.
    #[track_caller]
    pub(crate) fn join(&self, room: &str, nick: &str) -> Vec<Element> {
        self.send(&format!(
            "<presence to='{room}/{nick}'><x xmlns='{MUC}'/></presence>"
        ));
        let mut history = self.collect(message().of_type("groupchat").having("subject"));
        history.pop();
        history.retain(|stanza| stanza.name == "message");
        history
    }

    #[track_caller]
    pub(crate) fn leave(&self, room: &str, nick: &str) {
        self.send(&format!(
            "<presence to='{room}/{nick}' type='unavailable'/>"
        ));
        self.expect(presence().of_type("unavailable").code(110));
    }

    /// The newest 100 messages of an archive (XEP-0313) with their stanza ids, oldest first. An
    /// empty `room` is the own archive.
    #[track_caller]
    pub(crate) fn archive(&self, room: &str) -> Vec<(String, Element)> {
        const QUERY: &str = "<query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>100</max><before/></set></query>";
        self.settle();
        let received = self.exchange("set", room, QUERY);
        let reply = received.iter().find(|stanza| is_reply(stanza)).unwrap();
        assert_eq!(reply.attr("type"), "result", "{reply:?}");
        let results = received.iter().filter_map(|stanza| stanza.child("result"));
        let entry = |one: &Element| (one.attr("id").to_owned(), one.all("message")[0].clone());
        results.map(entry).collect()
    }
}

fn is_reply(stanza: &Element) -> bool {
    stanza.matches(&iq().id("ask"))
}

/// The body of each archived message, or the name of the element that stands in for it.
pub(crate) fn contents(archive: &[(String, Element)]) -> Vec<&str> {
    archive.iter().map(|(_, one)| one.content()).collect()
}

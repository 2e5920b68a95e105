//! What a user's clients keep from a login: an XMPP session, a device's FAST token and a console login.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::xmpp::header;
use hearth_base::secrets::ScramHash;
use serde_json::json;

use super::observer::{Fact, Facts};
use super::operation::{Client, Name, Secret};
use super::site::{Site, accepted};
use crate::harness::user::{MUC, PING};
use crate::harness::{DOMAIN, Element, Pattern, Stream, TestNode, User, iq};

/// The room that each session asks to enter when it begins.
pub(super) const OCCUPIED_ROOM: Name = "lobby";
const LOGIN_COOKIE: &str = "hearth";
const MECHANISM: &str = "HT-SHA-256-NONE";

pub(super) struct Clients {
    pub user: Name,
    session: User,
    pub device: String,
    pub device_token: Option<String>,
    /// Only a user with a role gets one.
    pub cookie: Option<String>,
}

impl Clients {
    /// `None` if the node refuses the password.
    pub(super) fn sign_in(
        node: &TestNode,
        user: Name,
        password: &str,
        number: Secret,
    ) -> Option<Self> {
        let session = node.try_log_in(user, password)?;
        session.send(&format!(
            "<presence to='{OCCUPIED_ROOM}@conference.{DOMAIN}/{number}'><x xmlns='{MUC}'/></presence>"
        ));
        session.settle();

        let device = format!("d4565fa7-4d72-4749-b3d3-{number:012}");
        let plain = format!("\0{user}\0{password}");
        let request = format!("<request-token xmlns='urn:xmpp:fast:0' mechanism='{MECHANISM}'/>");
        let success = authenticate(node, &device, "PLAIN", plain.as_bytes(), &request)?;
        let token = success.child("token");

        let mut browser = node.browser();
        browser.log_in(user, password);

        Some(Self {
            user,
            session,
            device,
            device_token: token.map(|token| token.attr("token").to_owned()),
            cookie: browser.cookies.remove(LOGIN_COOKIE),
        })
    }

    /// The kinds that the login has yielded.
    pub(super) fn kinds(&self) -> Vec<Client> {
        let device = self.device_token.as_ref().map(|_| Client::Device);
        let console = self.cookie.as_ref().map(|_| Client::Console);
        Vec::from_iter(
            [Some(Client::Session), device, console]
                .into_iter()
                .flatten(),
        )
    }

    /// What the session has received since the last call, or `None` if it has ended.
    fn received(&self) -> Option<Vec<Element>> {
        let ping = format!("<iq type='set' id='alive'>{PING}</iq>");
        self.session.try_send(&ping).ok()?;

        let mut received = Vec::new();
        loop {
            match self.session.receive()? {
                reply if reply.matches(&iq().id("alive")) => return Some(received),
                stanza => received.push(stanza),
            }
        }
    }
}

impl Site {
    /// Tries the clients of every login so far.
    pub(super) fn use_clients(&self, facts: &mut Facts) {
        if self.clients.is_empty() {
            return;
        }
        let text = self.node.unique("roll call ");
        let to = format!("{OCCUPIED_ROOM}@conference.{DOMAIN}");
        accepted(
            &self
                .node
                .api()
                .post("/messages", json!({"to": to, "body": text})),
        );

        for (&number, clients) in &self.clients {
            let mut note = |kind, works: bool| {
                facts.extend(works.then_some(Fact::ClientWorks(kind, number)));
            };

            let mut tokens = clients.device_token.iter();
            let is_accepted =
                |token: &String| accepts_token(&self.node, clients.user, &clients.device, token);
            note(Client::Device, tokens.any(is_accepted));

            let mut cookies = clients.cookie.iter();
            note(
                Client::Console,
                cookies.any(|cookie| accepts_cookie(&self.node, cookie)),
            );

            let received = clients.received();
            note(Client::Session, received.is_some());

            let mut stanzas = received.iter().flatten();
            if stanzas.any(|stanza| stanza.body() == Some(&text)) {
                facts.insert(Fact::HearsRoom(number));
            }
        }
    }
}

pub(super) fn accepts_token(node: &TestNode, user: &str, device: &str, token: &str) -> bool {
    let proof = ScramHash::Sha256.hmac(token.as_bytes(), b"Initiator");
    let response = [user.as_bytes(), &[0], &proof].concat();
    authenticate(node, device, MECHANISM, &response, "").is_some()
}

pub(super) fn accepts_cookie(node: &TestNode, cookie: &str) -> bool {
    let mut browser = node.browser();
    browser.cookies.insert(LOGIN_COOKIE.into(), cookie.into());
    browser.open("groups").status == 200
}

/// Logs a device in with SASL2 (XEP-0388), without a session. Returns the element `success`.
fn authenticate(
    node: &TestNode,
    device: &str,
    mechanism: &str,
    response: &[u8],
    inline: &str,
) -> Option<Element> {
    let stream = Stream::new(node.connect_tls("xmpp.tls_listen"));
    stream.send(&header()).expect(Pattern::named("features"));

    let response = STANDARD.encode(response);
    stream.send(&format!(
        "<authenticate xmlns='urn:xmpp:sasl:2' mechanism='{mechanism}'>\
         <initial-response>{response}</initial-response><user-agent id='{device}'/>{inline}</authenticate>"
    ));
    stream.receive().filter(|answer| answer.name == "success")
}

//! Finds out what everybody can do, by trying it with every credential that was ever known.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use cluster_tests::Response;
use serde_json::{Value, json};

use super::agreement::Visits;
use super::operation::{Client, Name, Secret};
use super::site::{COMPONENT, NODE, Site, accepted, basic, password};
use crate::harness::user::{MUC, pubsub};
use crate::harness::{Checked, DOMAIN, Element, Json, User, body, iq, localpart, presence};

/// For each of these scopes, a request of Hearth's API that needs it. Only administrators have the last.
pub(super) const PROBES: [(&str, &str); 3] = [
    ("users:read", "/users"),
    ("groups:read", "/groups"),
    ("components:read", "/components"),
];

/// How long a delivery is awaited. A later one is not observed, which cannot fail the test.
const DELIVERY_TIME: Duration = Duration::from_secs(3);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fact {
    LogsIn(Name, Secret),
    PasswordHasScope(Name, Secret, &'static str),
    KeyHasScope(Secret, &'static str),
    ApiSecretWorks(Secret),
    ClientWorks(Client, Secret),
    /// The session with this number gets the messages of the room that it has entered.
    HearsRoom(Secret),
    ComponentConnects(Secret),
    Enters(Name, String),
    ReadsArchive(Name, String),
    ReadsNode(Name),
    /// A message of the first user is delivered to the second.
    Reaches(String, Name),
    /// The first user gets the presence of the second.
    Sees(Name, String),
    WebhookReceives(&'static str),
    HasRoom(String),
    HasMessage(String),
    HasAttachment(String),
}

pub(super) type Facts = BTreeSet<Fact>;

impl Site {
    /// Returns the facts, and where the node's own reports disagree with them.
    pub(super) fn observe(&self) -> (Facts, Vec<String>) {
        let mut facts = BTreeSet::new();

        let clients = self.log_in(&mut facts);
        let visits = self.chat(&clients, &mut facts);
        let disagreements = self.disagreements(&visits, &facts);
        clients.values().for_each(|client| client.close());

        // A room that is no longer persistent has ended with its last occupant.
        facts.extend(
            self.rooms()
                .items()
                .iter()
                .map(|room| Fact::HasRoom(room.str().into())),
        );

        self.call_api(&mut facts);
        self.connect_components(&mut facts);
        self.await_webhook(&mut facts);
        self.read_record(&mut facts);
        self.use_clients(&mut facts);
        (facts, disagreements)
    }

    /// Returns a client of each user who can log in.
    fn log_in(&self, facts: &mut Facts) -> BTreeMap<Name, User> {
        let mut clients = BTreeMap::new();
        for (&(name, secret), text) in &self.logins {
            if let Some(client) = self.node.try_log_in(name, text) {
                facts.insert(Fact::LogsIn(name, secret));
                clients.insert(name, client);
            }
        }
        clients
    }

    fn rooms(&self) -> Value {
        let api = self.node.openfire().query("type", "all");
        api.get("/chatrooms").ok()["chatRooms"].each("roomName")
    }

    fn chat(&self, clients: &BTreeMap<Name, User>, facts: &mut Facts) -> Visits {
        let rooms = self.rooms();
        let text = self.node.unique("hello ");

        let mut received = BTreeMap::<Name, Vec<Element>>::new();
        for (name, client) in clients {
            client.send("<presence/>");
            let stanzas = received.entry(name).or_default();
            for room in rooms.items() {
                stanzas.extend(visit_room(name, client, room.str(), facts));
            }

            let items = pubsub(&format!("<items node='{NODE}'/>"));
            let answered = client.exchange("get", &format!("pubsub.{DOMAIN}"), &items);
            facts.extend(has_result(&answered).then_some(Fact::ReadsNode(name)));
            stanzas.extend(answered);
        }

        for (name, client) in clients {
            for other in clients.values().filter(|other| other.name != *name) {
                client.message(&other.jid, &body(&text));
            }
            received.entry(name).or_default().extend(client.settle());
        }

        let mut visits = Visits {
            users: clients.keys().copied().collect(),
            rooms: rooms
                .items()
                .iter()
                .map(|room| room.str().to_owned())
                .collect(),
            affiliations: BTreeMap::new(),
        };
        for (name, client) in clients {
            let earlier = received.remove(name).unwrap_or_default();
            for stanza in earlier.iter().chain(&client.settle()) {
                let fact = interpret(name, stanza, &text);
                if let Some(Fact::Enters(_, room)) = &fact {
                    let affiliation = stanza.one("item").attr("affiliation");
                    visits
                        .affiliations
                        .insert((name, room.clone()), affiliation.to_owned());
                }
                facts.extend(fact);
            }
        }
        visits
    }

    fn call_api(&self, facts: &mut Facts) {
        for (&(name, secret), text) in &self.logins {
            let scopes = self.scopes(&basic(name, text)).into_iter();
            facts.extend(scopes.map(|scope| Fact::PasswordHasScope(name, secret, scope)));
        }

        for (secret, text) in &self.key_secrets {
            let scopes = self.scopes(&format!("Bearer {text}")).into_iter();
            facts.extend(scopes.map(|scope| Fact::KeyHasScope(*secret, scope)));
        }

        for (secret, text) in &self.api_secrets {
            facts.extend(
                self.accepts_api_secret(text)
                    .then_some(Fact::ApiSecretWorks(*secret)),
            );
        }
    }

    /// Whether the REST API or the User Service does.
    pub(super) fn accepts_api_secret(&self, text: &str) -> bool {
        let query = form_urlencoded::byte_serialize(text.as_bytes());
        let target = format!(
            "/userservice?type=grouplist&secret={}",
            String::from_iter(query)
        );

        let responses = [
            self.node.openfire().authorized(text).get("/groups"),
            self.node.http().get(&target),
        ];
        let is_accepted = |one: &Response| one.status == 200 && !one.text().contains("<error>");
        responses.iter().any(is_accepted)
    }

    fn scopes(&self, authorization: &str) -> Vec<&'static str> {
        let api = self.node.api().authorized(authorization);
        let statuses = PROBES
            .iter()
            .map(|(scope, path)| (*scope, api.get(path).status));

        let authenticated = statuses.take_while(|(_, status)| matches!(status, 200 | 403));
        let allowed = authenticated.filter(|(_, status)| *status == 200);
        allowed.map(|(scope, _)| scope).collect()
    }

    fn connect_components(&self, facts: &mut Facts) {
        let domain = format!("{COMPONENT}.{DOMAIN}");
        for secret in &self.component_secrets {
            if let Some(component) = self.node.try_component(&domain, &password(*secret)) {
                facts.insert(Fact::ComponentConnects(*secret));
                component.close();
            }
        }
    }

    /// Causes a new event of each topic, so that a late delivery of an earlier one does not count.
    fn await_webhook(&self, facts: &mut Facts) {
        let Some(id) = &self.webhook else {
            return;
        };
        let names = [
            ("users", self.node.account()),
            ("groups", self.node.create_group(&[])),
        ];
        self.node.run_worker("webhook-delivery");

        let delivered = || {
            let events = self.receiver.events().to_string();
            let found = names
                .iter()
                .filter(|(_, name)| events.contains(&format!("\"{name}\"")));
            Vec::from_iter(found.map(|(topic, _)| Fact::WebhookReceives(topic)))
        };
        let webhook = accepted(&self.node.api().get(&format!("/webhooks/{id}")));
        let is_active = webhook.is_some_and(|webhook| webhook["state"] == "active");

        let deadline = Instant::now() + DELIVERY_TIME;
        while is_active && delivered().is_empty() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(5));
        }
        facts.extend(delivered());
    }

    fn read_record(&self, facts: &mut Facts) {
        if !self.has_contracts {
            return;
        }
        self.node.run_worker("archive-retention");
        self.node.run_worker("file-retention");

        let found = self
            .node
            .api()
            .post("/archive/search", json!({"criteria": {"text": "contract"}}))
            .ok();
        let texts = found["messages"].each("body");
        // A body ends with the URL of its attachment.
        let names = texts
            .items()
            .iter()
            .filter_map(|text| text.str().split_whitespace().next());
        facts.extend(names.map(|name| Fact::HasMessage(name.into())));

        let names = self.node.api().get("/files").ok()["files"].each("name");
        facts.extend(
            names
                .items()
                .iter()
                .map(|name| Fact::HasAttachment(name.str().into())),
        );
    }
}

/// Reads the archive of a room from outside, and asks to enter it. Returns the stanzas that have arrived meanwhile.
fn visit_room(name: Name, client: &User, room: &str, facts: &mut Facts) -> Vec<Element> {
    let address = format!("{room}@conference.{DOMAIN}");

    let answered = client.exchange("set", &address, "<query xmlns='urn:xmpp:mam:2'/>");
    facts.extend(has_result(&answered).then(|| Fact::ReadsArchive(name, room.into())));

    client.send(&format!(
        "<presence to='{address}/{name}'><x xmlns='{MUC}'/></presence>"
    ));
    answered
}

fn has_result(stanzas: &[Element]) -> bool {
    let result = iq().id("ask").of_type("result");
    stanzas.iter().any(|stanza| stanza.matches(&result))
}

/// What a stanza that this user has received shows. `text` is the body of this step's messages.
fn interpret(user: Name, stanza: &Element, text: &str) -> Option<Fact> {
    let from = stanza.get("from")?;
    let sender = localpart(from).to_owned();
    let is_available = stanza.matches(&presence()) && stanza.get("type").is_none();

    if from.contains("@conference.") {
        let is_own = is_available && stanza.codes().contains(&110);
        is_own.then_some(Fact::Enters(user, sender))
    } else if stanza.get("type") == Some("chat") && stanza.body() == Some(text) {
        Some(Fact::Reaches(sender, user))
    } else {
        (is_available && sender != user).then_some(Fact::Sees(user, sender))
    }
}

//! External components (XEP-0114): their secrets, their connections, and the messages that wait for
//! them.
//!
//! A message to a component is in the archive, and its number stays in the component's queue until
//! the component has confirmed it. So it survives the loss of the connection and of its node.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

use std::fmt;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain};
use imbl::{OrdMap, Vector};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::directed_presence::{Directed, DirectedPresence};
use crate::encoding::{self, DecodeError};
use crate::federation::{Item, Outbound};
use crate::known_networks::Principal;
use crate::limit::Limit;
use crate::rosters::SubscriptionStanza;
use crate::{Collection, Context, Effect, Event, Exceeded, Output, Records, Refusal, Reply, State};

pub const MAX_COMPONENTS: usize = 100;
/// The number of queued messages at which senders to a component are refused.
pub(crate) const MAX_QUEUED: Limit = Limit {
    real: 10_000,
    reduced: 3,
};
/// Leaves room for the rest of a command, and for invitations, which cannot be refused.
const QUEUE_CAPACITY: Limit = Limit {
    real: MAX_QUEUED.real + 10_000,
    reduced: MAX_QUEUED.reduced + 10_000,
};

/// The handshake needs the secret itself, so it cannot be hashed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedSecret(pub Arc<str>);

impl fmt::Debug for SharedSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SharedSecret(***)")
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Component {
    pub secret: SharedSecret,
    pub created: Timestamp,
    /// Whether it may use the upload service.
    pub may_upload: bool,
    /// The newest connection, whose node may be down; see [`State::component_connection`].
    connection: Option<Connection>,
    /// The unconfirmed messages to it, oldest first.
    pub queue: Vector<Queued>,
    pub directed: DirectedPresence,
    /// The unconfirmed cancellations for deleted and renamed accounts, oldest first.
    pub cancellations: Vector<Arc<Cancellation>>,
}

/// The log index that queued a cancellation, and its position within that entry.
pub type CancellationId = (u64, u32);

/// An `unsubscribe` or `unsubscribed` from a JID that its account no longer has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cancellation {
    pub id: CancellationId,
    pub from: BareJid,
    pub to: BareJid,
    pub stanza: SubscriptionStanza,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Queued {
    /// Its number in the archive.
    pub message: u64,
    pub since: Timestamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    pub endpoint: Endpoint,
    /// The log index at which it was opened.
    pub serial: u64,
    pub opened: Timestamp,
    /// The sequence number of the last message that it has sent through the log.
    pub last_message: u64,
}

/// Where a connection is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    pub node: Uuid,
    pub incarnation: u64,
    /// The stream's id on that node.
    pub stream: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credentials {
    pub domain: Domain,
    pub secret: SharedSecret,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    #[serde(serialize_with = "Since::<3>::variant")]
    Create(Credentials),
    /// A different secret also ends the connection.
    #[serde(serialize_with = "Since::<3>::variant")]
    SetSecret(Credentials),
    /// Also discards the queue.
    #[serde(serialize_with = "Since::<3>::variant")]
    Delete(Domain),
    /// Replaces the connection, if the secret is still current. Replies with its serial.
    #[serde(serialize_with = "Since::<3>::variant")]
    Connect((Credentials, Endpoint)),
    /// Ends the connection with this serial, unless it has been replaced.
    #[serde(serialize_with = "Since::<3>::variant")]
    Disconnect((Domain, u64)),
    /// Removes the messages up to this number from the queue.
    #[serde(serialize_with = "Since::<3>::variant")]
    Dequeue((Domain, u64)),
    /// Records a recipient of directed presence.
    #[serde(serialize_with = "Since::<3>::variant")]
    AddDirected(Box<Directed>),
    #[serde(serialize_with = "Since::<3>::variant")]
    RemoveDirected(Box<Directed>),
    /// Forgets all recipients of the session with this serial.
    #[serde(serialize_with = "Since::<3>::variant")]
    EndDirected((Domain, u64)),
    /// Removes the cancellations up to this one.
    #[serde(serialize_with = "Since::<4>::variant")]
    ConfirmCancellations((Domain, CancellationId)),
    /// See [`Component::may_upload`].
    #[serde(serialize_with = "Since::<4>::variant")]
    AllowUpload((Domain, bool)),
    /// Both `SetSecret` and `AllowUpload`, so that one precondition covers them.
    #[serde(serialize_with = "Since::<5>::variant")]
    Update((Credentials, bool)),
}

#[derive(Clone, Debug, Default)]
pub struct Components {
    by_domain: OrdMap<Domain, Arc<Component>>,
}

type Record = (
    Domain,
    SharedSecret,
    Timestamp,
    Option<Connection>,
    Vec<Queued>,
    Vec<Directed>,
    StoredCancellations,
    MayUpload,
);

#[derive(Serialize, Deserialize)]
struct StoredCancellations(#[serde(with = "Since::<4>")] Vec<Arc<Cancellation>>);

#[derive(Serialize, Deserialize)]
struct MayUpload(#[serde(with = "Since::<4>")] bool);

impl Component {
    /// The connection with this serial, unless it has ended.
    pub fn connection(&self, serial: u64) -> Option<&Connection> {
        self.connection.as_ref().filter(|one| one.serial == serial)
    }
}

impl State {
    /// The connection of a component, if it has one on a node that is up.
    pub fn component_connection(&self, domain: &str) -> Option<&Connection> {
        let connection = self.components.get(domain)?.connection.as_ref()?;
        let Endpoint {
            node, incarnation, ..
        } = connection.endpoint;
        self.nodes.is_up(node, incarnation).then_some(connection)
    }
}

impl Components {
    pub fn get(&self, domain: &str) -> Option<&Arc<Component>> {
        self.by_domain.get(domain)
    }

    /// All components, sorted by domain.
    pub fn iter(&self) -> impl Iterator<Item = (&Domain, &Arc<Component>)> {
        self.by_domain.iter()
    }

    fn edit(&mut self, domain: &Domain) -> Result<&mut Component, Refusal> {
        let found = self.by_domain.get_mut(domain).map(Arc::make_mut);
        found.ok_or_else(|| Refusal::ComponentNotFound(domain.to_string()))
    }

    fn create(&mut self, cx: &Context, new: Credentials) -> Result<Output, Refusal> {
        if self.get(&new.domain).is_some() {
            return Err(Refusal::DomainInUse(new.domain.to_string()));
        }
        if self.by_domain.len() >= MAX_COMPONENTS {
            return Err(Refusal::TooMany(Exceeded::Components));
        }
        let component = Component {
            secret: new.secret,
            created: cx.at,
            may_upload: false,
            connection: None,
            queue: Vector::new(),
            directed: DirectedPresence::default(),
            cancellations: Vector::new(),
        };
        self.by_domain.insert(new.domain, Arc::new(component));
        Ok(Output::default())
    }

    /// Queues a message for a component, and passes stanzas for other domains on. A component gets
    /// subscriptions from their events.
    fn enqueue(&mut self, cx: &Context, outbound: Box<Outbound>) -> Output {
        let domain = outbound.link.remote.clone();
        match (self.edit(&domain), &outbound.item) {
            (Err(_), _) => Output::with_effect(Effect::ForRemoteServer(outbound)),
            (Ok(component), &Item::Message(message))
                if component.queue.len() < QUEUE_CAPACITY.get() =>
            {
                let since = cx.at;
                component.queue.push_back(Queued { message, since });
                changed(domain)
            }
            (Ok(_), Item::Message(_)) => Output::with_event(Event::LinkOverflowed(outbound.into())),
            (Ok(_), _) => Output::default(),
        }
    }

    /// Queues a cancellation for a component, and passes those for other domains on.
    fn enqueue_cancellation(&mut self, cx: &Context, outbound: Box<Outbound>) -> Output {
        let domain = outbound.link.remote.clone();
        let Ok(component) = self.edit(&domain) else {
            return Output::with_effect(Effect::ForRemoteServer(outbound));
        };
        let queue = &mut component.cancellations;
        match outbound.item {
            Item::Subscription {
                from, to, stanza, ..
            } if queue.len() < QUEUE_CAPACITY.get() => {
                let previous = queue.back().filter(|last| last.id.0 == cx.index);
                let id = (cx.index, previous.map_or(0, |last| last.id.1 + 1));
                queue.push_back(Arc::new(Cancellation {
                    id,
                    from,
                    to,
                    stanza,
                }));
                changed(domain)
            }
            _ => Output::with_event(Event::LinkOverflowed(outbound.into())),
        }
    }

    fn connect(
        &mut self,
        cx: &Context,
        Credentials { domain, secret }: Credentials,
        endpoint: Endpoint,
    ) -> Result<Output, Refusal> {
        if self.get(&domain).is_some_and(|one| one.secret != secret) {
            return Err(Refusal::CredentialsChanged);
        }
        self.edit(&domain)?.connection = Some(Connection {
            endpoint,
            serial: cx.index,
            opened: cx.at,
            last_message: 0,
        });
        Ok(Output {
            reply: Some(Reply::Number(cx.index)),
            ..changed(domain)
        })
    }
}

fn changed(domain: Domain) -> Output {
    Output::with_event(Event::ComponentChanged(domain))
}

impl Collection for Components {
    type Command = Command;

    fn content(&self, item: &crate::Item) -> Option<Vec<u8>> {
        match item {
            crate::Item::Component(domain) => self
                .get(domain)
                .map(|one| encoding::tag_content(&(one.created, &one.secret, one.may_upload))),
            _ => None,
        }
    }

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Create(new) => self.create(cx, new),
            Command::SetSecret(Credentials { domain, secret }) => {
                let component = self.edit(&domain)?;
                let is_new = component.secret != secret;
                component.connection.take_if(|_| is_new);
                component.secret = secret;

                let mut output = changed(domain.clone());
                if is_new && cx.rules().records_known_networks() {
                    output
                        .effects
                        .push(Effect::SecretChanged(Principal::Component(domain)));
                }
                Ok(output)
            }
            Command::AllowUpload((domain, may_upload)) => {
                self.edit(&domain)?.may_upload = may_upload;
                Ok(Output::default())
            }
            Command::Update((credentials, may_upload)) => {
                self.edit(&credentials.domain)?.may_upload = may_upload;
                self.execute(cx, Command::SetSecret(credentials), state)
            }
            Command::Delete(domain) => {
                if self.by_domain.remove(&domain).is_none() {
                    return Err(Refusal::ComponentNotFound(domain.to_string()));
                }

                let mut output = changed(domain.clone());
                if cx.rules().records_known_networks() {
                    output.effects.push(Effect::ComponentDeleted(domain));
                }
                Ok(output)
            }
            Command::Connect((_, at)) if !state.nodes.is_up(at.node, at.incarnation) => {
                Err(Refusal::NodeNotUp(at.node.to_string()))
            }
            Command::Connect((credentials, at)) => self.connect(cx, credentials, at),
            Command::Disconnect((domain, serial)) => {
                let connection = &mut self.edit(&domain)?.connection;
                connection.take_if(|one| one.serial == serial);
                Ok(Output::default())
            }
            Command::AddDirected(new) => {
                let directed = &mut self.edit(&new.domain())?.directed;
                directed.add_checked(*new, state)?;
                Ok(Output::default())
            }
            Command::RemoveDirected(old) => {
                self.edit(&old.domain())?
                    .directed
                    .remove(old.session.serial, Some(&old.to));
                Ok(Output::default())
            }
            Command::EndDirected((domain, serial)) => {
                self.edit(&domain)?.directed.remove(serial, None);
                Ok(Output::default())
            }
            Command::ConfirmCancellations((domain, last)) => {
                let queue = &mut self.edit(&domain)?.cancellations;
                while queue.front().is_some_and(|one| one.id <= last) {
                    queue.pop_front();
                }
                Ok(Output::default())
            }
            Command::Dequeue((domain, last)) => {
                let queue = &mut self.edit(&domain)?.queue;
                while queue.front().is_some_and(|one| one.message <= last) {
                    queue.pop_front();
                }
                Ok(Output::default())
            }
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::ForOtherDomain(outbound) => return self.enqueue(cx, outbound),
            Effect::SubscriptionCancelled(outbound) => {
                return self.enqueue_cancellation(cx, outbound);
            }
            Effect::ComponentMessagesAccepted { domain, last } => {
                let component = self.edit(&domain).ok();
                if let Some(connection) = component.and_then(|one| one.connection.as_mut()) {
                    connection.last_message = last;
                }
            }
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.iter().map(|(domain, one)| {
            let (secret, queue) = (one.secret.clone(), one.queue.iter().copied().collect());
            let record: Record = (
                domain.clone(),
                secret,
                one.created,
                one.connection,
                queue,
                one.directed.iter().collect(),
                StoredCancellations(one.cancellations.iter().cloned().collect()),
                MayUpload(one.may_upload),
            );
            encoding::record(&record)
        }))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (domain, secret, created, connection, queue, recipients, cancellations, may_upload): Record =
            encoding::decode(record)?;
        let mut directed = DirectedPresence::default();
        recipients.into_iter().for_each(|one| directed.add(one));
        let component = Component {
            secret,
            created,
            may_upload: may_upload.0,
            connection,
            queue: queue.into(),
            directed,
            cancellations: cancellations.0.into(),
        };
        self.by_domain.insert(domain, Arc::new(component));
        Ok(())
    }
}

//! Federation with other XMPP servers: the rules for their domains, the nodes that connect to them, and
//! the stanzas that wait for them.
//!
//! ```text
//! rules    which domains are allowed
//! queue    the stanzas that a peer has not confirmed yet
//! senders  whose stanzas those are
//! status   what each link last reported
//! ```

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
pub(crate) mod queue;
mod rules;
mod senders;
mod status;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

pub use self::queue::{Capacity, Item, Outbound, Queue, Queued, Queues};
pub use self::rules::{MAX_RULES, Policy, Rule};
pub use self::status::{Authentication, Failure, LinkState, Status, Step};
use crate::directed_presence::{Directed, DirectedPresence};
use crate::encoding::{self, DecodeError};
use crate::messages::Message;
use crate::sessions::Session;
use crate::{
    Collection, CollectionId, Context, Effect, Event, Exceeded, Output, Records, Refusal, State,
};

/// The maximum number of recorded gateways. Those of removed nodes are the first to be forgotten.
const MAX_GATEWAYS: usize = 64;
/// The maximum number of stanzas that one command returns.
pub const MAX_RETURNED: usize = 100;

/// The connection from one of our domains to a domain of another server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LinkId {
    pub remote: Domain,
    pub local: Domain,
}

impl LinkId {
    pub fn between(local: &Jid, remote: &Jid) -> Self {
        Self {
            remote: remote.bare.to_domain(),
            local: local.bare.to_domain(),
        }
    }
}

/// A node that is configured for federation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gateway {
    pub node: Uuid,
    pub incarnation: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    #[serde(serialize_with = "Since::<3>::variant")]
    SetRule((Domain, Rule)),
    #[serde(serialize_with = "Since::<3>::variant")]
    DeleteRule(Domain),
    /// A node has started with federation configured.
    #[serde(serialize_with = "Since::<3>::variant")]
    AddGateway(Gateway),
    /// A node has started without it.
    #[serde(serialize_with = "Since::<3>::variant")]
    RemoveGateway(Uuid),
    /// The peer has confirmed the queued stanzas up to this id.
    #[serde(serialize_with = "Since::<3>::variant")]
    Confirm((LinkId, u64)),
    /// Removes queued stanzas by id, and delivers the error message for each that was still queued.
    #[serde(serialize_with = "Since::<3>::variant")]
    ReturnToSender((LinkId, Vec<(u64, Option<Message>)>)),
    #[serde(serialize_with = "Since::<3>::variant")]
    SetStatus((LinkId, LinkState)),
    /// Records a recipient of directed presence.
    #[serde(serialize_with = "Since::<3>::variant")]
    AddDirected(Box<Directed>),
    #[serde(serialize_with = "Since::<3>::variant")]
    RemoveDirected(Box<Directed>),
    /// Queues the error stanzas for refused messages of the peer, all or none.
    #[serde(serialize_with = "Since::<4>::variant")]
    Bounce((LinkId, Vec<Arc<str>>)),
}

#[derive(Clone, Debug, Default)]
pub struct Federation {
    rules: OrdMap<Domain, Rule>,
    /// Longest running first.
    gateways: Arc<Vec<Gateway>>,
    pub queues: Queues,
    statuses: OrdMap<LinkId, Arc<Status>>,
    pub directed: DirectedPresence,
}

#[derive(Serialize, Deserialize)]
enum Record {
    Rule(Domain, Rule),
    Gateway(Gateway),
    LastId(u64),
    Queued(LinkId, Queued<BareJid>),
    Status(LinkId, Arc<Status>),
    Directed(Directed),
}

/// Whether a record of a snapshot or a backup is a stanza that waits for another server.
pub fn is_queued_stanza(collection: u8, record: &[u8]) -> bool {
    collection == CollectionId::Federation as u8
        && matches!(encoding::decode(record), Ok(Record::Queued(..)))
}

impl State {
    /// Whether a member of the cluster is configured for federation. It may be down.
    pub fn is_federating(&self) -> bool {
        let mut gateways = self.federation.gateways.iter();
        gateways.any(|one| self.nodes.get(one.node).is_some())
    }

    /// The gateway that owns the outgoing links. A node that returns is the last in line, so links
    /// move only when their owner goes down.
    pub fn link_owner(&self) -> Option<Gateway> {
        let mut gateways = self.federation.gateways.iter().copied();
        gateways.find(|one| self.nodes.is_up(one.node, one.incarnation))
    }
}

impl Federation {
    pub fn gateway(&self, node: Uuid) -> Option<&Gateway> {
        self.gateways.iter().find(|one| one.node == node)
    }

    /// Whether `from` can queue a stanza for the server of `to`. `None` if the cluster does not federate.
    pub(crate) fn capacity(&self, from: &Jid, to: &Jid) -> Option<Capacity> {
        let capacity = || self.queues.capacity(&LinkId::between(from, to), &from.bare);
        (!self.gateways.is_empty()).then(capacity)
    }

    fn set_gateway(&mut self, node: Uuid, new: Option<Gateway>) -> Output {
        let gateways = Arc::make_mut(&mut self.gateways);
        gateways.retain(|one| one.node != node);
        gateways.extend(new);
        gateways.sort_by_key(|one| one.incarnation);
        gateways.drain(..gateways.len().saturating_sub(MAX_GATEWAYS));
        Output::with_event(Event::FederationChanged)
    }

    fn enqueue(&mut self, cx: &Context, outbound: Outbound) -> Output {
        if self.gateways.is_empty() {
            return Output::default();
        }
        let link = outbound.link.clone();
        Output::with_event(match self.queues.push(cx, outbound) {
            Ok(()) => Event::LinkQueued(link),
            Err(refused) => Event::LinkOverflowed(refused),
        })
    }

    fn return_stanzas(
        &mut self,
        link: &LinkId,
        returned: Vec<(u64, Option<Message>)>,
    ) -> Result<Output, Refusal> {
        if returned.len() > MAX_RETURNED {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }

        let errors = returned.into_iter().filter_map(|(id, error)| {
            let sender = self.queues.sender(link, id).cloned();
            self.queues.remove(link, id)?;

            // The error follows a rename of its sender, and is dropped if that account has been deleted.
            let mut error = error?;
            error.to.bare = sender?;
            Some(error)
        });
        Ok(Output {
            effects: errors
                .map(|error| Effect::MessageSent(Arc::new(error)))
                .collect(),
            ..Output::default()
        })
    }

    fn bounce(
        &mut self,
        cx: &Context,
        link: &LinkId,
        errors: Vec<Arc<str>>,
    ) -> Result<Output, Refusal> {
        if errors.len() > MAX_RETURNED {
            return Err(Refusal::TooMany(Exceeded::MessagesPerCommand));
        }
        let items: Vec<_> = errors.into_iter().map(Item::Bounce).collect();
        if !self.queues.has_room_for_bounces(link, &items) {
            return Err(Refusal::TooMany(Exceeded::LinkQueue));
        }

        let mut output = Output::default();
        for item in items {
            let outbound = Outbound {
                link: link.clone(),
                sender: BareJid::new(None, &link.local),
                item,
            };
            output.append(self.enqueue(cx, outbound));
        }
        Ok(output)
    }

    /// Queues the unavailable presence that ended sessions owe (RFC 6121 §4.6.3).
    fn end_directed_presence(&mut self, cx: &Context, sessions: &[Arc<Session>]) -> Output {
        let mut output = Output::default();
        for session in sessions {
            let Some((from, recipients)) = self.directed.of(session.serial).cloned() else {
                continue;
            };
            self.directed.remove(session.serial, None);
            for to in recipients {
                let outbound = Outbound {
                    link: LinkId::between(&from, &to),
                    sender: from.bare.clone(),
                    item: Item::Unavailable {
                        from: from.clone(),
                        to,
                    },
                };
                output.append(self.enqueue(cx, outbound));
            }
        }
        output
    }
}

impl Collection for Federation {
    type Command = Command;

    fn content(&self, item: &crate::Item) -> Option<Vec<u8>> {
        match item {
            crate::Item::FederationRule(domain) => self.rule(domain).map(encoding::tag_content),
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
            Command::SetRule((domain, rule)) => return self.set_rule(domain, rule),
            Command::DeleteRule(domain) => return self.delete_rule(&domain),
            Command::AddGateway(new) => return Ok(self.set_gateway(new.node, Some(new))),
            Command::RemoveGateway(node) => return Ok(self.set_gateway(node, None)),
            Command::ReturnToSender((link, returned)) => {
                return self.return_stanzas(&link, returned);
            }
            Command::Bounce((link, errors)) => return self.bounce(cx, &link, errors),
            Command::Confirm((link, last)) => self.queues.confirm(&link, last),
            Command::SetStatus((link, state)) => self.set_status(cx, link, state),
            Command::AddDirected(new) => self.directed.add_checked(*new, state)?,
            Command::RemoveDirected(old) => self.directed.remove(old.session.serial, Some(&old.to)),
        }
        Ok(Output::default())
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        let jid = |name: &Localpart| BareJid::new(Some(name), &cx.domain);
        match effect {
            Effect::ForRemoteServer(outbound) => return self.enqueue(cx, *outbound),
            Effect::SessionsEnded { sessions, .. } => {
                return self.end_directed_presence(cx, &sessions);
            }
            Effect::UserDeleted(name) => self.queues.senders.delete(&jid(&name)),
            Effect::UserRenamed { from, to } => self.queues.senders.rename(&jid(&from), jid(&to)),
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        let rules = self.rules();
        let rules = rules.map(|(domain, rule)| Record::Rule(domain.clone(), *rule));
        let gateways = self.gateways.iter().copied().map(Record::Gateway);
        let last_id = Some(self.queues.last_id).filter(|id| *id > 0);
        let queued = self.queues.records();
        let queued = queued.map(|(link, one)| Record::Queued(link, one));
        let statuses = self.statuses();
        let statuses = statuses.map(|(link, one)| Record::Status(link.clone(), Arc::clone(one)));
        let records = rules
            .chain(gateways)
            .chain(last_id.map(Record::LastId))
            .chain(queued)
            .chain(statuses)
            .chain(self.directed.iter().map(Record::Directed));
        Box::new(records.map(|record| encoding::record(&record)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Rule(domain, rule) => drop(self.rules.insert(domain, rule)),
            Record::Gateway(gateway) => Arc::make_mut(&mut self.gateways).push(gateway),
            Record::LastId(id) => self.queues.last_id = id,
            Record::Queued(link, queued) => self.queues.append(link, queued),
            Record::Status(link, status) => drop(self.statuses.insert(link, status)),
            Record::Directed(directed) => self.directed.add(directed),
        }
        Ok(())
    }
}

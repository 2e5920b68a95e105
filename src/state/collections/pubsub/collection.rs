//! The [`Collection`] implementation for PubSub: commands, effects of other collections, and
//! snapshot records.

use std::sync::Arc;

use hearth_base::formats::Since;
use hearth_base::jid::BareJid;
use serde::{Deserialize, Serialize};

use super::config::{AVATAR_DATA, AVATAR_METADATA, ROOM_VCARD};
use super::node::StoredNode;
use super::{Address, Command, Host, Node, PubSub};
use crate::changes::{ItemChange, Kind, item_changes};
use crate::encoding::{self, DecodeError};
use crate::quotas;
use crate::{Collection, Context, Effect, Output, Records, Refusal, State};

#[derive(Serialize, Deserialize)]
enum Record {
    /// The number of the newest payload.
    Last(u64),
    Node(Address, Box<StoredNode>),
    #[serde(serialize_with = "Since::<3>::variant")]
    Charge(quotas::Record<Address>),
}

/// Whether this is the JID of a local account.
pub(super) fn has_account(cx: &Context, state: &State, jid: &BareJid) -> bool {
    let name = jid.local_name(&cx.domain);
    name.is_some_and(|name| state.users.contains(name))
}

impl PubSub {
    pub(super) fn dispatch(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Create(new) => self.create(cx, new),
            Command::Publish(new) => self.publish(cx, new),
            Command::Retract(items) => self.retract(cx, items),
            Command::Purge(order) => self.purge(cx, order),
            Command::Delete(order) => self.delete_with_profile(cx, order, state),
            Command::Configure(new) => self.configure(cx, new),
            Command::Subscribe(request) => self.subscribe(cx, request),
            Command::Unsubscribe(request) => self.unsubscribe(request),
            Command::SetSubscriptions(new) => self.set_subscriptions(cx, new),
            Command::SetAffiliations(new) => self.set_affiliations(cx, new),
            Command::Restore(new) => self.import_node(cx, &new, state),
        }
    }

    /// Runs `change` on the nodes of an account or a room, and returns an effect if that changes
    /// its avatar.
    fn tracking_avatar<T>(
        &mut self,
        host: &Host,
        change: impl FnOnce(&mut Self) -> T,
    ) -> (T, Option<Effect>) {
        let avatar_id = |all: &Self| all.avatar_of_host(host).map(|item| Arc::clone(&item.id));
        let before = avatar_id(self);
        let changed = change(self);
        let avatar = avatar_id(self);
        let effect = match host.clone() {
            _ if avatar == before => None,
            Host::Service => None,
            Host::Account(user) => Some(Effect::AvatarChanged { user, avatar }),
            Host::Room(room) => Some(Effect::RoomAvatarChanged(room)),
        };
        (changed, effect)
    }
}

impl Collection for PubSub {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let is_subscription = matches!(command, Command::Subscribe(_) | Command::Unsubscribe(_));
        let may_be_remote = cx.rules().has_federation() && is_subscription;
        let is_local = |by: &&super::Actor| by.user.domain() == cx.domain.as_str();
        if let Some(by) = command.by().filter(|by| !may_be_remote || is_local(by))
            && !has_account(cx, state, &by.user)
        {
            return Err(Refusal::UserNotFound(by.user.to_string()));
        }

        let Address { host, node } = command.address().clone();
        let dispatch = |all: &mut Self| all.execute_metered(cx, command, state);
        if ![AVATAR_DATA, AVATAR_METADATA, ROOM_VCARD].contains(&&*node) {
            return dispatch(self);
        }
        let (output, effect) = self.tracking_avatar(&host, dispatch);
        let mut output = output?;
        output.effects.extend(effect);
        Ok(output)
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        self.move_charges(&effect);
        let jid = |name| BareJid::new(Some(name), &cx.domain);
        match effect {
            Effect::Undeleted(new) => {
                let Some(host) = new.object.host() else {
                    return Output::default();
                };
                let (mut output, effect) =
                    self.tracking_avatar(&host, |all| all.undelete(&host, &new));
                output.effects.extend(effect);
                output
            }
            Effect::UserDeleted(name) | Effect::CleanupContinued(name) => {
                self.remove_account(cx, &name, &jid(&name))
            }
            Effect::UserRenamed { from, to } => self.rename((&from, &jid(&from)), (&to, &jid(&to))),
            Effect::RoomEnded(room) => {
                self.clear(&Host::Room(room));
                Output::default()
            }
            Effect::ItemsRevised {
                host,
                revision,
                overrules,
            } => {
                let revise = |all: &mut Self| all.revise(cx, &host, &revision, overrules);
                let (mut output, effect) = self.tracking_avatar(&host, revise);
                output.effects.extend(effect);
                output
            }
            _ => Output::default(),
        }
    }

    fn track(&mut self) {
        self.nodes.track();
    }

    /// Published items are left out of the feed, because they change too often.
    fn touched(&mut self, cx: &Context) -> Vec<ItemChange> {
        let before = self.nodes.finish_tracking();
        let changed = self.nodes.since(&before);
        let name = |at: &Address, _: &_| {
            let host = at.host.jid(&cx.domain);
            let host = host.as_ref().map_or("", BareJid::as_str);
            format!("{host}/{}", at.node)
        };
        item_changes(Kind::PubSub, changed, name, |node| {
            Some((&node.config, &node.affiliations))
        })
    }

    fn records(&self) -> Records<'_> {
        // Omitted until something is published, because older releases do not know this collection.
        let last = (self.last > 0).then_some(Record::Last(self.last));
        let nodes = self.iter();
        let nodes = nodes.map(|(address, node)| {
            Record::Node(address.clone(), Box::new(StoredNode::from(&**node)))
        });
        // Charges come first, so that a node is not counted for its first owner when it is restored.
        let charges = self.meter.charges.records().map(Record::Charge);
        let records = last.into_iter().chain(charges).chain(nodes);
        Box::new(records.map(|record| encoding::record(&record)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Charge(charge) => self.meter.charges.restore(charge),
            Record::Last(last) => self.last = last,
            Record::Node(address, node) => {
                let node = Node::from(*node);
                let named: Vec<BareJid> = node.referenced_jids().cloned().collect();
                self.put(&address, Some(node), &named);
            }
        }
        Ok(())
    }
}

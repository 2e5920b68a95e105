//! PubSub commands.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Jid, Localpart};
use serde::{Deserialize, Serialize};

use super::config::{AVATAR_DATA, AVATAR_METADATA};
use super::{Address, Affiliation, Host, Setting, Subscription};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    #[serde(serialize_with = "Since::<2>::variant")]
    Create(Creation),
    /// Publishes an item. A PEP node is created by its first publication.
    #[serde(serialize_with = "Since::<2>::variant")]
    Publish(Publication),
    /// Removes items.
    #[serde(serialize_with = "Since::<2>::variant")]
    Retract(Retraction),
    /// Removes all items.
    #[serde(serialize_with = "Since::<2>::variant")]
    Purge(OwnerRequest),
    #[serde(serialize_with = "Since::<2>::variant")]
    Delete(OwnerRequest),
    #[serde(serialize_with = "Since::<2>::variant")]
    Configure(Configuration),
    #[serde(serialize_with = "Since::<2>::variant")]
    Subscribe(SubscriptionRequest),
    #[serde(serialize_with = "Since::<2>::variant")]
    Unsubscribe(Unsubscription),
    /// An owner changes subscriptions, which includes approving or denying pending ones.
    #[serde(serialize_with = "Since::<2>::variant")]
    SetSubscriptions(SubscriptionChanges),
    /// An owner changes affiliations. The reply has the refusal, if any, of each change
    /// ([`Reply::Each`](crate::Reply::Each)).
    #[serde(serialize_with = "Since::<2>::variant")]
    SetAffiliations(AffiliationChanges),
    /// Imports a node from another server, or more of its items.
    #[serde(serialize_with = "Since::<2>::variant")]
    Restore(NodeImport),
}

/// The client that makes a request. A command without one comes from an administrator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    pub user: BareJid,
    /// The serial of the session.
    pub session: u64,
}

/// The limits of a host. They come from system properties, and are part of the command so that all
/// cluster nodes apply the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// Bytes of one payload.
    pub payload: u32,
    /// Items of one node.
    pub items: u32,
    /// Nodes of the host.
    pub nodes: u32,
    /// Bytes of all payloads of the host.
    pub bytes: u64,
    /// Subscribers of one node.
    pub subscribers: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Creation {
    pub address: Address,
    pub by: Actor,
    /// The settings that differ from the defaults.
    pub settings: Vec<Setting>,
    pub limits: Limits,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Publication {
    pub address: Address,
    pub by: Actor,
    pub item: Option<NewItem>,
    /// Publish options: preconditions for an existing node, or the configuration of a new one.
    pub options: Vec<Setting>,
    pub limits: Limits,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewItem {
    pub id: Arc<str>,
    /// An element as canonical XML, or empty.
    pub payload: Arc<str>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retraction {
    pub address: Address,
    pub by: Option<Actor>,
    /// All of them must exist.
    pub ids: Vec<Arc<str>>,
    /// Whether to notify subscribers even if the node is not configured to.
    pub notifies: bool,
}

/// An owner's request that takes no arguments besides the node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerRequest {
    pub address: Address,
    pub by: Option<Actor>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    pub address: Address,
    pub by: Option<Actor>,
    pub settings: Vec<Setting>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubscriptionRequest {
    pub address: Address,
    pub by: Actor,
    /// The user's bare JID or one of their full JIDs.
    pub jid: Jid,
    /// See [`Node::check_access`](super::Node::check_access).
    pub has_roster_access: bool,
    /// The approval request that is sent to the owners if the subscription needs approval.
    pub approval_request: Arc<str>,
    pub limits: Limits,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unsubscription {
    pub address: Address,
    pub by: Actor,
    pub jid: Jid,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubscriptionChanges {
    pub address: Address,
    pub by: Option<Actor>,
    /// `None` ends a subscription.
    pub changes: Vec<(Jid, Option<Subscription>)>,
    pub limits: Limits,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AffiliationChanges {
    pub address: Address,
    pub by: Option<Actor>,
    pub changes: Vec<(BareJid, Option<Affiliation>)>,
}

impl Command {
    pub fn address(&self) -> &Address {
        match self {
            Self::Create(Creation { address, .. })
            | Self::Publish(Publication { address, .. })
            | Self::Retract(Retraction { address, .. })
            | Self::Purge(OwnerRequest { address, .. })
            | Self::Delete(OwnerRequest { address, .. })
            | Self::Configure(Configuration { address, .. })
            | Self::Subscribe(SubscriptionRequest { address, .. })
            | Self::Unsubscribe(Unsubscription { address, .. })
            | Self::SetSubscriptions(SubscriptionChanges { address, .. })
            | Self::SetAffiliations(AffiliationChanges { address, .. })
            | Self::Restore(NodeImport { address, .. }) => address,
        }
    }

    /// The user whose avatar this command may change.
    pub(crate) fn avatar_owner(&self) -> Option<&Localpart> {
        let changes_access = matches!(
            self,
            Self::Subscribe(_)
                | Self::Unsubscribe(_)
                | Self::SetSubscriptions(_)
                | Self::SetAffiliations(_)
        );
        let Address { host, node } = self.address();
        let Host::Account(user) = host else {
            return None;
        };
        let is_avatar_node = [AVATAR_DATA, AVATAR_METADATA].contains(&&**node);
        (is_avatar_node && !changes_access).then_some(user)
    }

    pub(super) fn by(&self) -> Option<&Actor> {
        match self {
            Self::Create(Creation { by, .. })
            | Self::Publish(Publication { by, .. })
            | Self::Subscribe(SubscriptionRequest { by, .. })
            | Self::Unsubscribe(Unsubscription { by, .. }) => Some(by),
            Self::Retract(Retraction { by, .. })
            | Self::Purge(OwnerRequest { by, .. })
            | Self::Delete(OwnerRequest { by, .. })
            | Self::Configure(Configuration { by, .. })
            | Self::SetSubscriptions(SubscriptionChanges { by, .. })
            | Self::SetAffiliations(AffiliationChanges { by, .. }) => by.as_ref(),
            Self::Restore(_) => None,
        }
    }
}

/// A node from another server, or some of its items.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeImport {
    pub address: Address,
    pub created: Timestamp,
    /// The settings that differ from the defaults.
    pub settings: Vec<Setting>,
    pub affiliations: Vec<(BareJid, Affiliation)>,
    pub subscriptions: Vec<(Jid, Subscription)>,
    pub items: Vec<ImportedItem>,
    /// Whether the imported data replaces existing data. Items with other IDs are kept.
    pub replaces: bool,
    pub limits: Limits,
}

/// An item from another server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedItem {
    pub id: Arc<str>,
    /// An element as canonical XML, or empty.
    pub payload: Arc<str>,
    pub at: Timestamp,
    pub publisher: Option<BareJid>,
}

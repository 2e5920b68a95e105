//! PubSub errors. Each corresponds to an error condition of XEP-0060.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Fault {
    #[error("no such node")]
    NoNode,
    #[error("no such item")]
    NoItem,
    #[error("the node exists")]
    NodeExists,
    /// The affiliation is not high enough.
    #[error("not privileged to do that with the node")]
    NotPrivileged,
    #[error("not a publisher of the node")]
    NotPublisher,
    /// The node's configuration does not match the publish options.
    #[error("the node's configuration does not match the publish options")]
    PreconditionNotMet,

    #[error("access to the node requires a subscription to the owner's presence")]
    PresenceRequired,
    #[error("not in a group that can see the node")]
    NotInGroup,
    #[error("only subscribers can see the node")]
    SubscribersOnly,
    #[error("not on the node's whitelist")]
    Closed,
    #[error("the node does not allow subscriptions")]
    NoSubscriptions,
    #[error("the subscription is pending approval by an owner")]
    Pending,
    #[error("not subscribed to the node")]
    NotSubscribed,
    #[error("the node has too many subscribers")]
    TooManySubscribers,

    #[error("the node keeps no items")]
    NotPersistent,
    #[error("the node requires an item")]
    ItemRequired,
    #[error("the node does not accept items")]
    ItemForbidden,
    #[error("the node requires a payload")]
    PayloadRequired,
    #[error("the payload is too big")]
    PayloadTooBig,
    #[error("the node would have no owner")]
    LastOwner,
}

//! Per-account quotas: what is counted, and how a limit is enforced.
//!
//! Each collection meters its own data (see its `metering` module) and updates the usage with every
//! change. The limits come from system properties and travel in the log entry, so every node makes
//! the same decision and concurrent sessions cannot overshoot.

mod charges;
mod daily;
mod tally;
#[cfg(test)]
mod tests;

pub(super) use charges::{Charges, Part, Record};
pub(crate) use daily::DailyUsage;
pub(super) use daily::{charge_notifications, message_cost};
use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain};
use serde::{Deserialize, Serialize};
pub(super) use tally::Tally;

use super::{Command, Output, Refusal, State};

/// Bytes charged for each contact, affiliation, subscription or item in addition to its text. It
/// approximates the cost of the record and its index entries.
pub const RECORD_OVERHEAD: u64 = 256;

/// A resource whose use is limited for each account. Stored in the log: add variants at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Quota {
    Rooms,
    MucBytes,
    PubSubNodes,
    PubSubBytes,
    PubSubAffiliations,
    RosterBytes,
    MessageBytes,
}

impl Quota {
    pub const ALL: [Self; 7] = [
        Self::Rooms,
        Self::MucBytes,
        Self::PubSubNodes,
        Self::PubSubBytes,
        Self::PubSubAffiliations,
        Self::RosterBytes,
        Self::MessageBytes,
    ];

    /// The system property that sets the limit.
    pub const fn property(self) -> &'static str {
        match self {
            Self::Rooms => "xmpp.quota.rooms",
            Self::MucBytes => "xmpp.quota.muc.bytes",
            Self::PubSubNodes => "xmpp.quota.pubsub.nodes",
            Self::PubSubBytes => "xmpp.quota.pubsub.bytes",
            Self::PubSubAffiliations => "xmpp.quota.pubsub.affiliations",
            Self::RosterBytes => "xmpp.quota.roster.bytes",
            Self::MessageBytes => "xmpp.quota.messages.bytes",
        }
    }

    /// The name in the API, such as `pubsub.bytes`.
    pub fn name(self) -> &'static str {
        self.property().trim_start_matches("xmpp.quota.")
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|quota| quota.name() == name)
    }

    pub const fn unit(self) -> &'static str {
        match self {
            Self::Rooms => "rooms",
            Self::PubSubNodes => "nodes",
            Self::PubSubAffiliations => "affiliations and subscriptions",
            Self::MucBytes | Self::PubSubBytes | Self::RosterBytes => "bytes",
            Self::MessageBytes => "bytes per day",
        }
    }
}

/// A write would take its account over a quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("quota exceeded: {} limits each account to {limit} {}", .quota.property(), .quota.unit())]
pub struct QuotaExceeded {
    pub quota: Quota,
    pub limit: u64,
}

/// The limits that apply to one log entry. A quota that is not listed is unlimited.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaLimits(Vec<(Quota, u64)>);

impl FromIterator<(Quota, u64)> for QuotaLimits {
    fn from_iter<T: IntoIterator<Item = (Quota, u64)>>(limits: T) -> Self {
        Self(limits.into_iter().collect())
    }
}

impl QuotaLimits {
    /// Rejects usage that grows and ends above its limit. An account that is already over a quota
    /// can therefore still shrink or replace its data.
    ///
    /// # Errors
    /// [`Refusal::QuotaExceeded`]
    pub fn check(&self, quota: Quota, before: u64, after: u64) -> Result<(), Refusal> {
        match self.0.iter().find(|(limited, _)| *limited == quota) {
            Some(&(_, limit)) if after > limit && after > before => {
                Err(QuotaExceeded { quota, limit }.into())
            }
            _ => Ok(()),
        }
    }

    /// Applies `change` to a collection, and rolls it back if it fails or exceeds a limit.
    /// Collections consist of persistent maps, so the copy takes constant time.
    pub(super) fn enforce<C: Clone>(
        &self,
        collection: &mut C,
        usage: impl Fn(&C, Quota) -> u64,
        change: impl FnOnce(&mut C) -> Result<Output, Refusal>,
    ) -> Result<Output, Refusal> {
        let before = collection.clone();
        let result = change(collection).and_then(|output| {
            for &(quota, _) in &self.0 {
                self.check(quota, usage(&before, quota), usage(collection, quota))?;
            }
            Ok(output)
        });
        if result.is_err() {
            *collection = before;
        }
        result
    }
}

/// The account that pays for a command, and the quotas that the command can consume. `None` for
/// commands of the API, of imports and of the server, and for those that only remove data.
pub fn payer(command: &Command) -> Option<(&BareJid, &'static [Quota])> {
    match command {
        Command::Rooms(command) => command.payer(),
        Command::PubSub(command) => command.payer(),
        Command::Rosters(command) => Some((command.payer()?, &[Quota::RosterBytes])),
        Command::Messages(super::messages::Command::Retract(retraction)) => {
            Some((&retraction.by.bare, &[Quota::MessageBytes]))
        }
        Command::Messages(super::messages::Command::Send { from, .. }) => {
            Some((&from.bare, &[Quota::MessageBytes]))
        }
        Command::Messages(super::messages::Command::ReceiveRemote(inbound)) => {
            Some((&inbound.peer, &[Quota::MessageBytes]))
        }
        Command::Messages(super::messages::Command::Post(post)) => {
            Some((&post.from, &[Quota::MessageBytes]))
        }
        _ => None,
    }
}

impl State {
    /// How much of a quota an account of this server uses. `time` selects the day for daily quotas.
    pub fn quota_usage(
        &self,
        domain: &Domain,
        account: &BareJid,
        quota: Quota,
        time: Timestamp,
    ) -> u64 {
        let Some(name) = account.local_user(domain) else {
            return 0;
        };
        match quota {
            Quota::Rooms | Quota::MucBytes => self.rooms.quota_usage(&name, account, quota),
            Quota::PubSubNodes | Quota::PubSubBytes | Quota::PubSubAffiliations => {
                self.pubsub.quota_usage(&name, account, quota)
            }
            Quota::RosterBytes => self.rosters.quota_usage(domain, account),
            Quota::MessageBytes => self.messages.daily_usage(&name).bytes_at(time),
        }
    }
}

/// The total length of some strings, in bytes.
pub(super) fn text_bytes<'t>(texts: impl IntoIterator<Item = &'t str>) -> u64 {
    texts.into_iter().map(|text| text.len() as u64).sum()
}

/// The total cost of a list of short strings such as group names, each of which is an allocation.
pub(super) fn list_bytes(texts: &[Box<str>]) -> u64 {
    const ELEMENT_OVERHEAD: u64 = 16;
    text_bytes(texts.iter().map(AsRef::as_ref)) + ELEMENT_OVERHEAD * texts.len() as u64
}

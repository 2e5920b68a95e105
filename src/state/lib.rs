//! The replicated state machine: everything that the cluster agrees on, and the rules for changing
//! it.
//!
//! Every node applies the same log entries in the same order and must arrive at the same bytes. So
//! this code is deterministic: it uses no clocks, randomness, disks, sockets or other threads.
//! Anything non-deterministic is decided before it enters the log.
//!
//! - A [`Collection`] is one part of the state, such as users or rooms, in its own module.
//! - A [`Transaction`] applies one log entry: it decides which collection does what, and in which
//!   order.
//! - [`State`] holds all collections. Snapshots and checksums are built from its records.
//!
//! ```text
//! collections          the data, commands and rules of each collection
//! apply                how an entry is applied: commands, effects, events and refusals
//! replicated_state     `State` and its checksum
//! tables               which records the tables on disk must have
//! encoding, requests   the encoding of entries and records; request deduplication
//! format_rules         what each store format changed
//! budget, quotas       the cost limit of one entry; per-account quotas
//! limit                limits that unit tests can reduce
//! permissions          what a delegated administrator or an API key can do
//! issuer               who owns API keys, webhooks, jobs and login tokens
//! affiliations         affiliations with a room
//! directed_presence    who at other domains has the directed presence of a session
//! maintenance          planned maintenance of nodes
//! silences             muted notifications about health checks
//! diff, util           old and new values for the audit log; shared data structures
//! testing              test support for this crate and the crates above it
//! ```

/// The list of all collections. It passes `$then!` one line for each: field and module name, type,
/// and number.
///
/// Log entries identify a collection by its position in this list, and snapshots by its number, so
/// new lines go only at the end.
#[macro_export]
macro_rules! collections {
    ($then:ident) => {
        $then! {
            users: Users = 1,
            lockouts: Lockouts = 2,
            groups: Groups = 3,
            rosters: Rosters = 4,
            vcards: Vcards = 5,
            services: Services = 6,
            rooms: Rooms = 7,
            sessions: Sessions = 8,
            messages: Messages = 9,
            properties: Properties = 10,
            audit: Audit = 11,
            nodes: Nodes = 12,
            private: Private = 13,
            blocks: Blocks = 14,
            logins: Logins = 15,
            keys: Keys = 16,
            pubsub: PubSub = 17,
            changes: Changes = 18,
            webhooks: Webhooks = 19,
            devices: Devices = 20,
            jobs: Jobs = 21,
            files: Files = 22,
            cleanups: Cleanups = 23,
            certificates: Certificates = 24,
            login_tokens: LoginTokens = 25,
            identities: Identities = 26,
            components: Components = 27,
            federation: Federation = 28,
            communication_rules: CommunicationRules = 29,
            shared_bookmarks: SharedBookmarks = 30,
            undeletions: Undeletions = 31,
            known_networks: KnownNetworks = 32,
            atomic: Atomic = 33,
        }
    };
}

mod apply;
mod collections;
mod diff;
pub mod directed_presence;
mod format_rules;
pub mod issuer;
mod limit;
pub mod maintenance;
pub mod permissions;
pub mod reach;
pub mod silences;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod util;

pub mod affiliations;
pub mod budget;
pub mod encoding;
pub mod quotas;
mod replicated_state;
pub mod requests;
pub mod tables;

#[cfg(test)]
mod tests;

pub use apply::authority::{Authority, is_guarded_property};
pub use apply::collection::{
    Collection, Context, IndexKey, Output, Records, Table, TablePut, Task,
};
pub use apply::command::{CollectionId, Command, Step};
pub use apply::credential::Credential;
pub use apply::effect::Effect;
pub use apply::event::Event;
pub use apply::exceeded::Exceeded;
pub use apply::precondition::{Item, Precondition, Tag, TagKey, Tags};
pub use apply::proposal::{LogEntry, Part, Proposal, RequestId};
pub use apply::quotes::quote;
pub use apply::refusal::Refusal;
pub use apply::transaction::{Applied, Executed, Transaction};
pub use collections::*;
pub use format_rules::FormatRules;
use hearth_base::formats::Since;
pub use replicated_state::{Checksum, State};
use serde::{Deserialize, Serialize};

/// The reply to an accepted command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    Done,
    /// How many items the command changed or reached.
    Count(u64),
    /// For each item of a bulk command, in order: why it was refused, if it was.
    Each(Vec<Option<Refusal>>),
    /// The number of what was created: the serial of a session, the incarnation of a node.
    Number(u64),
    #[serde(serialize_with = "Since::<3>::variant")]
    Posted(Box<messages::Posted>),
}

/// The outcome of a proposal, the same on every node.
pub type Outcome = Result<Reply, Refusal>;

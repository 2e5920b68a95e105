//! Applies committed log entries to the replicated state, and publishes the result.
//!
//! Each collection is owned by an actor, its only writer. Entries pass through the actors one at a
//! time, in log order. Readers load the published [`hearth_state::State`] without locking.
//!
//! ```text
//! raft ─ committed entries ─▶ Actors ─▶ one CollectionActor each
//!                               │
//!                               ├─▶ Views      the state, for readers
//!                               └─▶ Updates    events, for the subscriber that notifies clients
//! ```
//!
//! ```text
//! replica            the interface between Raft and the replicated state machine
//! handle             starts the actors on a dedicated thread and sends them work
//! apply              applies entries to the actors in log order
//! pending_batch      the entries that are being applied, as they pass from actor to actor
//! actor, mailboxes   the actor that holds one collection; the address of every actor
//! pinned_snapshots   the state at certain log indexes, retained for paginated reads
//! transitions        the state before and after an entry, for its proposer
//! updates            the event queue to the task that notifies XMPP clients
//! ```

mod actor;
mod apply;
mod handle;
mod mailboxes;
mod pending_batch;
mod pinned_snapshots;
mod replica;
#[cfg(test)]
mod tests;
mod transitions;
mod updates;

pub use apply::Views;
pub use handle::Actors;
pub use pinned_snapshots::PinnedSnapshots;
pub use replica::{Applied, BatchObserver, FatalError, FrozenState, Replica};
pub use transitions::{Transition, Transitions};
pub use updates::{LastUpdate, Update, UpdateFilter, Updates};

//! Applies committed log entries to the replicated state, and publishes the result.
//!
//! Each collection is owned by an actor, its only writer. Entries pass through the actors one at a
//! time, in log order. Readers load the published [`crate::state::State`] without locking.
//!
//! ```text
//! raft ─ committed entries ─▶ Actors ─▶ one CollectionActor each
//!                               │
//!                               ├─▶ Views      the state, for readers
//!                               └─▶ Updates    events, for the subscriber that notifies clients
//! ```

mod actor;
mod apply;
mod handle;
mod mailboxes;
mod pinned_snapshots;
mod replica;
#[cfg(test)]
mod tests;
mod updates;

pub use apply::Views;
pub use handle::Actors;
pub use pinned_snapshots::PinnedSnapshots;
pub use replica::{Applied, BatchObserver, FatalError, FrozenState, Replica};
pub use updates::{Update, Updates};

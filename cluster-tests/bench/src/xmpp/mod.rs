//! Benchmarks with XMPP clients.

pub mod entry_budget;
pub mod file_transfer;
pub mod logins;
pub mod messaging;
pub mod mobile;
pub mod muc;
pub mod pubsub;

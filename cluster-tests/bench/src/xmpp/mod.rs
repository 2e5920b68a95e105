//! Benchmarks with XMPP clients.

pub(crate) mod bosh;
pub(crate) mod entry_budget;
pub(crate) mod file_transfer;
pub(crate) mod logins;
pub(crate) mod messaging;
pub(crate) mod mobile;
pub(crate) mod muc;
pub(crate) mod pubsub;

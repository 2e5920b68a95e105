//! Benchmarks with XMPP clients.

pub(crate) mod logins;
pub(crate) mod messaging;
pub(crate) mod muc;
pub(crate) mod pubsub;

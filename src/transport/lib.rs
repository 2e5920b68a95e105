//! Transport between nodes: the protobuf messages and the connections that carry them.
//!
//! `make proto` generates the message code from `proto/`. Every connection uses mutual TLS 1.3; see
//! [`Credentials`].
//!
//! ```text
//! connections, resolver         HTTP/2 over mutual TLS; a caching DNS resolver
//! credentials, names            node certificates, derived from the cluster's secret, and their
//!                               names
//! any_date                      verifies them whatever the local clock shows
//! dial_failure                  why a connection has failed
//! progress                      ends the streams of a peer that is alive, but stuck
//! router                        routes a request to its gRPC service
//! key_cache                     for tests: shares the key that is derived from that secret
//! raft, cluster, files, relay   the generated messages and gRPC services
//! ```

mod any_date;
mod connections;
mod credentials;
mod dial_failure;
#[cfg(feature = "testing")]
mod key_cache;
mod names;
pub mod progress;
mod resolver;
mod router;

pub use connections::{Dialer, Incoming, Peer};
pub use credentials::Credentials;
pub use dial_failure::{DialFailure, io_cause};
pub use names::{NodeName, PeerName};
pub use router::Router;

#[allow(missing_docs, clippy::all, clippy::pedantic, clippy::unwrap_used)]
pub mod raft {
    include!("../../proto/generated/hearth.raft.v1.rs");
}

#[allow(missing_docs, clippy::all, clippy::pedantic, clippy::unwrap_used)]
pub mod cluster {
    include!("../../proto/generated/hearth.cluster.v1.rs");
}

#[allow(missing_docs, clippy::all, clippy::pedantic, clippy::unwrap_used)]
pub mod files {
    include!("../../proto/generated/hearth.files.v1.rs");
}

#[allow(missing_docs, clippy::all, clippy::pedantic, clippy::unwrap_used)]
pub mod relay {
    include!("../../proto/generated/hearth.relay.v1.rs");
}

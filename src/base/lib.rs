//! Primitives shared by all other crates. This crate depends on none of them.
//!
//! Every other crate waits for this one to compile, so code that needs actix-web belongs in `http`.
//!
//! ```text
//! config                  the configuration of a node
//! telemetry               logging, request tracing, metrics and health checks
//! worker, system          background tasks; TCP listeners and uptime
//! port_probe              tests whether one of the node's own ports answers
//! threads                 a reserve for when no thread can be started
//! scheduling_delay        how long the process waits for a CPU
//! panics, sync            which panics end only a connection; locks
//! memory                  the memory budget, cache sizes, and what each part holds
//! jid, escape             JIDs (RFC 7622) and JID escaping (XEP-0106)
//! groupjid, userref       references to groups and users
//! guests                  the usernames of anonymous clients
//! secrets, ids            password hashes and secrets; random ids and salts
//! tls                     the cryptography of TLS connections
//! scopes                  what an API key can do
//! addresses               IP address lists, and client addresses behind proxies
//! clock, iso_date         timestamps, the wall clock and ISO 8601 dates
//! formats                 versioning of the storage and wire formats
//! version                 the version of this build
//! position                log positions as API clients see them
//! xml, stanza             XML as text: escaping, and the stanzas that the state machine writes
//! single_line             escapes untrusted text that must stay on one line
//! shared                  a shared pointer that keeps builds fast
//! ```

pub mod addresses;
pub mod clock;
pub mod config;
pub mod escape;
pub mod formats;
pub mod groupjid;
pub mod guests;
pub mod ids;
pub mod iso_date;
pub mod jid;
pub mod memory;
pub mod panics;
pub mod port_probe;
pub mod position;
pub mod scheduling_delay;
pub mod scopes;
pub mod secrets;
pub mod shared;
pub mod single_line;
pub mod stanza;
pub mod sync;
pub mod system;
pub mod telemetry;
pub mod threads;
pub mod tls;
pub mod userref;
pub mod version;
pub mod worker;
pub mod xml;

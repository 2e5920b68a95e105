//! Primitives shared by every layer: JIDs and names, ids, secrets, the clock, XML, threads and
//! workers.

pub mod addresses;
pub mod clock;
pub mod config;
pub mod document;
pub mod escape;
pub mod formats;
pub mod groupjid;
pub mod ids;
pub mod iso_date;
pub mod jid;
pub mod position;
pub mod scopes;
pub mod secrets;
pub mod single_line;
pub mod stanza;
pub mod system;
pub mod telemetry;
pub mod userref;
pub mod version;
pub mod worker;
pub mod xml;

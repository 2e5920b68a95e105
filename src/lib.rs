//! Hearth: the Openfire REST API, served by a cluster of nodes that replicate everything.
//!
//! The layers, bottom up. Imports point only downward (see ARCHITECTURE.md).

mod base;
mod config;
mod http;
mod ldap;
mod stream;
mod telemetry;

mod state;

mod actors;
mod wire;

mod raft;

mod cluster;

mod actions;

mod import;

mod console;
mod rest;
mod xmpp;

mod cli;
mod node;

pub use cli::run;

/// Parts of the server that the fuzzer and the benchmarks call directly. Not an API for others.
#[doc(hidden)]
pub mod internals {
    pub mod actions {
        pub use crate::actions::directory::dn::key as dn_key;
    }
    pub mod actors {
        pub use crate::actors::{Actors, Update, Updates};
    }
    pub mod base {
        pub use crate::base::{addresses, clock, escape, groupjid, jid, scopes, secrets, userref};
    }
    pub mod cluster {
        pub use crate::cluster::{OpenraftGroup, Proposer};
    }
    pub mod config {
        pub use crate::config::Store;
    }
    pub mod import {
        pub use crate::actions::import::line::Line;
        pub use crate::import::staff::Staff;
        pub use crate::import::{Dump, Options};
    }
    pub mod ldap {
        pub use crate::ldap::ber::length as element_length;
        pub use crate::ldap::filter::{encode as encode_filter, escape};
        pub use crate::ldap::message::read as read_message;
        pub use crate::ldap::{Connection, Security, Server, trusting};
    }
    pub mod raft {
        pub use crate::raft::{StartMode, open};
    }
    pub mod rest {
        pub use crate::rest::{entities, request, routes};
    }
    pub mod state {
        pub use crate::state::{Authority, Command, LogEntry, Proposal, Reply, RequestId, State};
        pub mod messages {
            pub use crate::state::messages::{Command, Handling, NewMessage};
        }
        pub mod nodes {
            pub use crate::state::nodes::Command;
        }
        pub mod sessions {
            pub use crate::state::sessions::{Activity, Command, NewSession, Presence};
        }
        pub mod users {
            pub use crate::state::users::{Command, NewUser};
        }
    }
    pub mod xmpp {
        pub use crate::xmpp::proxy_protocol::read_header as read_proxy_header;
        pub mod stream {
            pub use crate::stream::*;
        }
    }
    pub mod telemetry {
        pub use crate::telemetry::metrics::DESCRIBED;
    }
}

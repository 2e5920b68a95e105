//! The chat API (`docs/guides/chat.md`), the compliance search and the archiving policy.
//!
//! The tests that need several nodes, a restart or another program are in `clients/chat`.

mod access_histories;
mod account_keys;
mod addresses;
mod archiving_policy;
mod clock_steps;
mod compliance_search;
mod extras;
mod feed;
mod moderation;
mod read_state;
mod reading;
mod recording;
mod redelivery;
mod retention_delay;
mod retention_model;
mod sending;
mod support;
mod updates;

pub(crate) use support::{Receiver, visible_text};

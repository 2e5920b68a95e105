//! Tests that span several modules of the store.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod migration;
mod model;
mod writer;

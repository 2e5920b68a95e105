//! Test support for this crate and the crates above it.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

pub mod arbitrary;
pub(crate) mod world;

pub use world::{World, empty, empty_with_format, name};

//! Test support for this crate and the crates above it.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

pub mod arbitrary;
#[cfg(test)]
pub(crate) mod kinds;
pub(crate) mod world;

#[cfg(test)]
pub(crate) use world::empty_with_format;
pub use world::{World, domain, empty, name};

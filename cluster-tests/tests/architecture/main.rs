//! Repository rules that the compiler does not check: dependencies of crates and modules,
//! determinism of the state, named format rules, the property catalog, the manual, links and
//! generated code.
//!
//! Each rule is also tested with a bad example.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod cycles;
mod formats;
mod generated;
mod imports;
mod layers;
mod links;
mod manual;
mod properties;
mod purity;
mod source;

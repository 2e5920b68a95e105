//! Rules for the repository that the compiler does not check: imports, purity of the state, links
//! and generated code.
//!
//! Each rule is also tested with a bad example.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod generated;
mod imports;
mod links;
mod purity;
mod source;

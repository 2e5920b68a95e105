//! Writes to the log and reads the latest state, from any node.

mod admission;
pub(crate) mod propose;
pub(crate) mod read;

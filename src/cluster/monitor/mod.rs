//! Connects the metrics history to the running node.
//!
//! ```text
//! recorder   the worker that takes the samples and notices elections
//! query      reads the history of all members
//! ```

mod query;
mod recorder;

//! What programs need to follow and change the state.
//!
//! ```text
//! feed, webhooks    the change feed and the message feed; webhooks and their delivery
//! jobs              bulk jobs
//! patch, manifest   partial updates and atomic changes; the configuration as documents
//! pagination        filtering, sorting and pagination of lists
//! ```

pub mod feed;
pub mod jobs;
pub mod manifest;
pub mod pagination;
pub mod patch;
pub mod webhooks;

//! The pages that span all sections.
//!
//! ```text
//! overview   the home page
//! search     global search
//! about      the version and the configuration of this node
//! ```

pub(crate) mod about;
pub(crate) mod overview;
pub(crate) mod search;

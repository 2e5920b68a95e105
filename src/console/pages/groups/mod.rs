//! The Groups section.
//!
//! ```text
//! list, group     the group list, and one group
//! shared_groups   a group's shared roster settings
//! ```

pub(crate) mod group;
pub(crate) mod list;
mod shared_groups;

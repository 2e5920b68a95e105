//! Data structures that several collections share.

pub(crate) mod multimap;
pub(crate) mod prefix_scan;

//! Data structures and helpers that several collections share.

pub(crate) mod map;
pub(crate) mod multimap;
pub(crate) mod prefix_scan;
pub(crate) mod text;
pub(crate) mod vec;

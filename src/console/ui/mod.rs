//! Building blocks that the pages share.

pub(crate) mod chart;
pub(crate) mod confirm;
pub(crate) mod errors;
pub(crate) mod format;
pub(crate) mod layout;
pub(crate) mod listing;

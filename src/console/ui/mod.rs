//! Building blocks that the pages share.
//!
//! ```text
//! layout            the navigation bar, flash messages and footer
//! listing           paginated lists
//! confirm, errors   the confirmation page; console errors
//! chart, format     sparklines; numbers, sizes and times
//! ```

pub(crate) mod chart;
pub(crate) mod confirm;
pub(crate) mod errors;
pub(crate) mod format;
pub(crate) mod layout;
pub(crate) mod listing;

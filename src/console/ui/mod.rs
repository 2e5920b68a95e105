//! Building blocks that the pages share.
//!
//! ```text
//! layout, menu         the frame of every page, and its side navigation
//! navigation           tabs and links
//! forms, confirm       forms and buttons; the confirmation page
//! dependent_keys       the API keys that a deletion suspends
//! edit_conflict        optimistic concurrency for forms
//! permission_form      the fields that grant permissions
//! listing              paginated lists
//! period               the filter for a period of time
//! live_values          elements that receive live updates
//! ldap_managed         marks for the users and groups that the directory manages
//! chart, format        charts and sparklines; numbers, sizes and times
//! names                usernames without their XEP-0106 escapes
//! typed_names          reads the names in forms, and asks about unknown ones
//! ```

pub(crate) mod chart;
pub(crate) mod confirm;
pub(crate) mod dependent_keys;
pub(crate) mod edit_conflict;
pub(crate) mod format;
pub(crate) mod forms;
pub(crate) mod layout;
pub(crate) mod ldap_managed;
pub(crate) mod listing;
mod live_values;
mod menu;
pub(crate) mod names;
pub(crate) mod navigation;
pub(crate) mod period;
pub(crate) mod permission_form;
pub(crate) mod typed_names;

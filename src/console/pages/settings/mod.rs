//! The Settings section.
//!
//! ```text
//! properties         the list of topics, the search, and the page of one system property
//! topic              the settings of one topic, as a form
//! directory          the status of the LDAP directory, and its manual sync
//! directory_form     the guided form for the directory settings, with its test
//! directory_report   the results of a directory test and of a sync
//! controls           the form fields for settings, and the values that they submit
//! last_sync          the time and result of the last directory sync
//! lockout            the check that a change leaves its author access to the console
//! notation           values as they are shown and typed
//! retention          the message retention in effect, and the confirmation of any shorter retention
//! wording            the directory's messages in the words of the form
//! ```

mod controls;
pub(crate) mod directory;
pub(crate) mod directory_form;
mod directory_report;
mod last_sync;
mod lockout;
mod notation;
pub(crate) mod properties;
mod retention;
pub(crate) mod topic;
mod wording;

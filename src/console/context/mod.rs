//! The context of one request by a logged-in user.
//!
//! ```text
//! call         the viewer, the state snapshot, and the query and form fields
//! site         the types that declare pages and the menu
//! content      what the handlers of a page return
//! outcome      the states around a change, from which its message is made
//! permission   which pages and forms a delegated administrator can use
//! multipart    file uploads
//! errors       errors with an HTTP status and a message for the user
//! ```

pub(crate) mod call;
pub(crate) mod content;
pub(crate) mod errors;
pub(crate) mod multipart;
pub(crate) mod outcome;
pub(crate) mod permission;
pub(crate) mod site;

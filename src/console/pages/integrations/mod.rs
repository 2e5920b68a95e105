//! Who and what has access to Hearth.
//!
//! ```text
//! administrators   the users with administrative access
//! api_keys         API keys
//! components       external components and their connections
//! webhooks         webhooks and their delivery status
//! ```

pub(crate) mod administrators;
pub(crate) mod api_keys;
pub(crate) mod components;
pub(crate) mod webhooks;

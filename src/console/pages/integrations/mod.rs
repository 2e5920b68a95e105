//! The API keys section: how other systems connect to Hearth.
//!
//! ```text
//! api_keys     API keys, and who has administrative access
//! components   external components and their connections
//! webhooks     webhooks and their delivery status
//! ```

pub(crate) mod api_keys;
pub(crate) mod components;
pub(crate) mod webhooks;

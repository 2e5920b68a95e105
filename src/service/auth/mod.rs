//! Authentication and authorization: passwords, API keys, device tokens, lockouts and permissions.

pub(crate) mod api_keys;
pub mod console_logins;
pub mod credentials;
pub(crate) mod devices;
pub(crate) mod failed_logins;
pub(crate) mod hasher;
pub(crate) mod key_usage;
mod lockouts;
mod logins;
pub(crate) mod password_policy;
mod permissions;
mod throttle;

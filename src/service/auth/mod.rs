//! Authentication and authorization, for all protocols.
//!
//! ```text
//! logins                    user authentication: passwords, SCRAM credentials and hash upgrades
//! credentials               authentication of API callers
//! console_logins            login sessions of the console
//! api_keys, key_usage       API keys, and when they were last used
//! devices                   devices and their FAST tokens (XEP-0484)
//! permissions               grants and revokes administrative permissions
//! hasher, password_policy   password hashing on a thread pool; the password policy
//! failed_logins, throttle   count, audit and throttle failed logins
//! lockouts                  account lockouts
//! ```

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

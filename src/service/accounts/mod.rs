//! Accounts, and how they log in.
//!
//! ```text
//! users, search              accounts; user and room search
//! auth, sessions             logins, lockouts and permissions; client sessions and greetings
//! devices, login_tokens      device tokens (XEP-0484); login tokens and app passwords
//! api_keys, dependent_keys   API keys; those that a deletion suspends
//! ldap, oidc                 directory sync and logins; single sign-on and JWTs
//! ```

pub mod api_keys;
pub mod auth;
pub mod dependent_keys;
pub mod devices;
pub mod ldap;
pub mod login_tokens;
pub mod oidc;
pub mod search;
pub mod sessions;
pub mod users;

//! Accounts, with their credentials, permissions and settings.

pub mod api_keys;
pub mod devices;
pub mod directory;
pub mod explanations;
pub mod lockouts;
pub mod login_tokens;
pub mod oidc;
pub mod permissions;
pub mod privacy;
pub mod quotas;
pub mod user_search;
pub mod users;
pub mod vcards;

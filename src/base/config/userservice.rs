//! The legacy User Service.

use serde::{Deserialize, Serialize};

/// The interface that came before the REST API, with parameters in the URL.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct UserService {
    /// Whether to serve it. The system property `plugin.userservice.enabled` can also disable it.
    /// Its secret is in the URL, so it may appear in proxy logs.
    pub enabled: bool,
}

impl Default for UserService {
    fn default() -> Self {
        Self { enabled: true }
    }
}

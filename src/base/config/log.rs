//! Logging to standard error.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// `human` on a terminal, JSON elsewhere.
    #[default]
    Auto,
    /// Human-readable lines.
    Human,
    /// One JSON object per line.
    Json,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Log {
    /// A level, or a list such as `info,hearth_raft=debug`. The environment variable `HEARTH_LOG`
    /// takes precedence.
    pub filter: String,
    pub format: LogFormat,
    /// A request that takes this long is logged with its phases. 0: never.
    pub slow_request_ms: u64,
}

impl Default for Log {
    fn default() -> Self {
        Self {
            filter:
                "info,openraft=error,openraft::raft=off,actix_server=warn,fjall=warn,lsm_tree=warn"
                    .to_owned(),
            format: LogFormat::Auto,
            slow_request_ms: 1000,
        }
    }
}

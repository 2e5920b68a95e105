//! Which destinations webhooks may reach.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::addresses::AddressList;

/// By default, webhooks may reach only public addresses.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Webhooks {
    /// Additional addresses and ranges that they may reach, such as `10.0.0.0/8`.
    pub allow: Vec<String>,
    /// A file with the CA certificates to trust, in PEM. Absent: the system's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
}

impl Webhooks {
    pub fn allowed(&self) -> AddressList {
        AddressList::parse(&self.allow.join(","))
    }
}

//! Trusted proxies.

use serde::{Deserialize, Serialize};

use crate::addresses::{AddressList, Forwarding};

/// Which `X-Forwarded-For` headers (HTTP) and PROXY headers (XMPP) are trusted. By default none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Proxies {
    /// Addresses and ranges of the proxies in front of this node, such as `10.0.0.0/8`.
    pub trusted: Vec<String>,
    /// Trust the header of any client, as Openfire does. Then anyone can pretend to have an allowed
    /// address.
    pub trust_forwarded_unsafe: bool,
}

impl Proxies {
    pub fn forwarding(&self) -> Forwarding {
        Forwarding {
            trusted: AddressList::parse(&self.trusted.join(",")),
            trust_anyone: self.trust_forwarded_unsafe,
        }
    }
}

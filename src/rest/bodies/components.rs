//! JSON bodies of `/hearth/v1/components`.

use hearth_base::secrets::Secret;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DateTime;

/// An external component to register.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ComponentRequest {
    /// A label such as `irc`, or a subdomain of the server's domain in full.
    pub name: String,
    /// The secret of its handshake, 1 to 256 characters. It is never returned.
    #[schemars(with = "String")]
    pub secret: Secret,
    /// Whether it may upload files.
    #[serde(default)]
    pub upload: bool,
}

/// Changes to an external component. What is omitted stays as it is.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ComponentSecret {
    /// The secret of its handshake, 1 to 256 characters. It is never returned.
    #[schemars(with = "Option<String>")]
    pub secret: Option<Secret>,
    /// Whether it may upload files.
    pub upload: Option<bool>,
}

/// The registered external components, sorted by domain.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Components {
    pub components: Vec<Component>,
}

/// An external component (XEP-0114).
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Component {
    /// Its label, such as `irc`; its whole domain if that is several levels below the server's.
    pub name: String,
    /// The domain that it serves.
    pub domain: String,
    /// When it was registered.
    pub created: DateTime,
    /// Whether it may upload files.
    pub upload: bool,
    /// Whether it is connected to a node.
    pub connected: bool,
    /// The UUID of the node that it is connected to; null while it is disconnected.
    pub node: Option<String>,
    /// When it connected; null while it is disconnected.
    pub connected_since: Option<DateTime>,
    /// The number of messages that wait for it, or that it has not confirmed yet.
    pub queued: usize,
}

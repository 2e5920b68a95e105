//! JSON bodies of `/hearth/v1/federation`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::DateTime;

/// What can be exchanged with a domain: everything, nothing, or only push notifications.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub(crate) enum FederationPolicy {
    Allow,
    Deny,
    Push,
}

/// The new rule for a domain.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct FederationRuleRequest {
    pub policy: FederationPolicy,
    /// Whether to accept the peer without a valid certificate, by dialback (XEP-0220). The default is false.
    #[serde(default)]
    pub dialback: bool,
}

/// The federation rules, sorted by domain.
#[derive(Serialize, JsonSchema)]
pub(crate) struct FederationRules {
    pub domains: Vec<FederationRule>,
}

/// The rule for a domain and its subdomains.
#[derive(Serialize, JsonSchema)]
pub(crate) struct FederationRule {
    /// The domain, in lower case and in ASCII.
    pub domain: String,
    pub policy: FederationPolicy,
    /// Whether the peer is accepted without a valid certificate, by dialback (XEP-0220).
    pub dialback: bool,
}

/// The links to other servers, sorted by their domain.
#[derive(Serialize, JsonSchema)]
pub(crate) struct FederationLinks {
    pub links: Vec<FederationLink>,
}

/// The outgoing connection from one of our domains to a domain of another server.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct FederationLink {
    /// The domain of the other server.
    pub domain: String,
    /// Our domain, or that of one of our services.
    pub local_domain: String,
    /// The UUID of the node that owns the link; null while all gateways are down.
    pub node: Option<String>,
    pub state: FederationLinkState,
    /// When it entered that state; null before its first attempt has ended.
    pub since: Option<DateTime>,
    /// The peer's IP address and port; null unless it is connected.
    pub address: Option<String>,
    /// How we have authenticated to the peer, `certificate` or `dialback`; null unless it is connected.
    pub authentication: Option<&'static str>,
    /// The number of stanzas that the peer has not confirmed yet.
    pub queued: usize,
    /// When the oldest of them was queued; null if there is none.
    pub oldest: Option<DateTime>,
    /// Why the last attempt failed; null unless the state is `failed`.
    pub error: Option<FederationLinkError>,
}

/// A link that has no connection and has not failed is `connecting` if stanzas are queued, and else `idle`.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum FederationLinkState {
    Connected,
    Connecting,
    Failed,
    Idle,
}

/// The last error of a link.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(crate) struct FederationLinkError {
    /// The step that failed: one of those of a check, or `stream` if an established connection broke.
    pub step: &'static str,
    pub message: String,
}

/// The domain to check.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct FederationCheckRequest {
    /// The domain of another server.
    pub domain: String,
}

/// The result of connecting to another server.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct FederationCheck {
    /// The domain, as in the request.
    pub domain: String,
    /// Whether every step succeeded.
    pub ok: bool,
    /// The steps, up to the first that failed.
    pub steps: Vec<FederationCheckStep>,
}

/// One step of a check.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct FederationCheckStep {
    /// `configuration`, `policy`, `dns`, `tcp`, `tls`, `certificate`, `authentication` or `return`.
    pub step: String,
    /// Whether it succeeded.
    pub ok: bool,
    /// What was found, for humans.
    pub message: String,
}

//! The inline requests of a SASL2 authentication (XEP-0388 §2.3). None is executed before the
//! client has authenticated.

use std::sync::Arc;

use hearth_base::jid::Resource;
use hearth_base::single_line::one_line;
use hearth_state::devices::{DeviceLogin, Token, TokenBinding};
use hearth_xml::Element;
use hearth_xml::ns;
use uuid::Uuid;

use super::SaslFailure;
use super::fast::mechanism;
use super::scram_upgrade::TASK;

/// The maximum length of a software or device name, in characters. Longer names are truncated.
const NAME_MAX: usize = 100;

#[derive(Debug, Default)]
pub(crate) struct InlineRequest {
    /// The client's device, if it identifies one.
    pub device: Option<DeviceLogin>,
    /// The `<resume/>` of the session to resume (XEP-0198).
    pub resume: Option<Element>,
    pub bind: Option<BindRequest>,
    /// The channel binding of the FAST token that the client requests.
    pub token: Option<TokenBinding>,
    /// The token that the client has authenticated with.
    pub used_token: Option<Token>,
    /// Whether the client asks to invalidate that token.
    pub(super) invalidates_token: bool,
    /// Whether the client supports the SCRAM hash upgrade (XEP-0480).
    pub(super) supports_upgrade: bool,
}

/// A Bind 2 request for a new session (XEP-0386).
#[derive(Debug, Default)]
pub(crate) struct BindRequest {
    /// The client's software tag, which prefixes the resource.
    pub tag: Option<String>,
    /// Whether to enable message carbons (XEP-0280).
    pub carbons: bool,
    /// The `<enable/>` of stream management (XEP-0198).
    pub enable: Option<Element>,
    /// Whether the client starts inactive (XEP-0352).
    pub is_inactive: bool,
}

impl InlineRequest {
    pub(super) fn parse(authenticate: &Element) -> Result<Self, SaslFailure> {
        let agent = authenticate.child("user-agent", ns::SASL2);
        let fast = authenticate.child("fast", ns::FAST);
        let token = authenticate.child("request-token", ns::FAST);

        // The count guards against replays of TLS early data (XEP-0484), which Hearth never accepts.
        let count = fast.and_then(|fast| fast.attr("count"));
        if count.is_some_and(|count| count.parse::<u32>().is_err()) {
            return Err(SaslFailure::MalformedRequest);
        }

        let device = agent.map_or(Ok(None), parse_device)?;
        let bind = authenticate.child("bind", ns::BIND2);
        let bind = bind.map(BindRequest::parse).transpose()?;
        let invalidate = fast.and_then(|fast| fast.attr("invalidate"));
        let supports_upgrade = authenticate
            .children()
            .any(|child| child.is("upgrade", ns::UPGRADE) && child.text() == TASK);

        Ok(Self {
            device,
            resume: authenticate.child("resume", ns::SM).cloned(),
            bind,
            token: token.and_then(|token| mechanism(token.attr("mechanism")?)),
            used_token: None,
            invalidates_token: matches!(invalidate, Some("true" | "1")),
            supports_upgrade,
        })
    }
}

impl BindRequest {
    fn parse(bind: &Element) -> Result<Self, SaslFailure> {
        let tag = bind.child("tag", ns::BIND2).map(Element::text);
        let tag = tag.filter(|tag| !tag.is_empty());
        if tag
            .as_ref()
            .is_some_and(|tag| Resource::parse(tag).is_err())
        {
            return Err(SaslFailure::MalformedRequest);
        }
        Ok(Self {
            tag: tag.map(Into::into),
            carbons: bind.child("enable", ns::CARBONS).is_some(),
            enable: bind.child("enable", ns::SM).cloned(),
            is_inactive: bind.child("inactive", ns::CLIENT_STATE).is_some(),
        })
    }
}

/// The device that `<user-agent/>` describes. `None` if it has no id.
fn parse_device(agent: &Element) -> Result<Option<DeviceLogin>, SaslFailure> {
    let Some(id) = agent.attr("id") else {
        return Ok(None);
    };
    let text = |name| {
        let text = agent.child(name, ns::SASL2)?.text();
        let text = one_line(text.trim().chars().take(NAME_MAX).collect());
        (!text.is_empty()).then(|| Arc::from(text))
    };
    Ok(Some(DeviceLogin {
        id: Uuid::try_parse(id).map_err(|_| SaslFailure::MalformedRequest)?,
        software: text("software"),
        name: text("device"),
        presented: None,
        issued: None,
    }))
}

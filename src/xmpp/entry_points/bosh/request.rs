//! A parsed BOSH request, and the responses that end a session.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use hearth_xml::bosh::{self, Body};
use hearth_xml::{Limits, StreamCondition, StreamError};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// The largest request. It has room for the largest stanza, and for others that were queued with it.
pub(crate) const MAX_BODY_BYTES: usize = 2 * Limits::AFTER_LOGIN.stanza_bytes;
/// The longest time for which a request is held, in seconds.
const MAX_WAIT: u64 = 60;
/// This server implements XEP-0124 1.11.
const MINOR_VERSION: u32 = 11;
/// XEP-0124 §14.1.
const MAX_RID: u64 = (1 << 53) - 1;

/// The `sid`: the session's node, and 128 random bits. Whoever knows it can use the session.
#[derive(Clone, Copy)]
pub(super) struct SessionId {
    pub node: Uuid,
    pub secret: u128,
}

impl SessionId {
    fn parse(text: &str) -> Option<Self> {
        let (node, secret) = text.split_once('-')?;
        Some(Self {
            node: Uuid::try_parse(node).ok()?,
            secret: Uuid::try_parse(secret).ok()?.as_u128(),
        })
    }
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:032x}", self.node.simple(), self.secret)
    }
}

/// The terms of a session creation request (§7.1), within this server's limits.
pub(super) struct Creation {
    pub stream_header: String,
    pub wait: Duration,
    /// How many requests are held: 1, or 0 for a client that polls.
    pub hold: usize,
    /// The minor protocol version: the lower of the client's and this server's.
    pub version: u32,
}

/// What has protected a request on its way.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Security {
    #[default]
    None,
    Loopback,
    Https,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Request {
    pub rid: u64,
    /// The newest response that the client has received, with all before it (§9.2).
    pub ack: Option<u64>,
    /// Seconds for which the client will send no request (§10).
    pub pause: Option<u64>,
    pub is_restart: bool,
    pub is_terminate: bool,
    pub security: Security,
    pub payload: String,
}

impl Request {
    /// Also returns the id of its session, or else the terms of a new one.
    pub(super) fn parse(
        text: &[u8],
        security: Security,
    ) -> Result<(Result<SessionId, Creation>, Self), Terminal> {
        let body = Body::parse(text).ok_or(Terminal::BadRequest)?;
        let attribute = |name| body.element.attr(name);
        let number = |name| {
            let number = attribute(name).map(|text| text.trim().parse::<u64>());
            number.transpose().map_err(|_| Terminal::BadRequest)
        };
        let payload = text
            .get(body.payload.clone())
            .and_then(|payload| str::from_utf8(payload).ok());
        let request = Self {
            rid: number("rid")?
                .filter(|rid| *rid <= MAX_RID)
                .ok_or(Terminal::BadRequest)?,
            // In a creation request it only announces acknowledgements.
            ack: number("ack")?.filter(|_| attribute("sid").is_some()),
            pause: number("pause")?,
            is_restart: body.is_restart(),
            is_terminate: attribute("type") == Some("terminate"),
            security,
            payload: payload.ok_or(Terminal::BadRequest)?.trim().to_owned(),
        };
        let session = match attribute("sid") {
            Some(sid) => Ok(SessionId::parse(sid).ok_or(Terminal::ItemNotFound)?),
            None => {
                let to = attribute("to")
                    .filter(|to| !to.is_empty())
                    .ok_or(Terminal::ImproperAddressing)?;
                let wait = number("wait")?.unwrap_or(MAX_WAIT).min(MAX_WAIT);
                let version =
                    attribute("ver").and_then(|text| text.strip_prefix("1.")?.parse().ok());
                Err(Creation {
                    version: version.unwrap_or(MINOR_VERSION).min(MINOR_VERSION),
                    stream_header: bosh::stream_header(to, attribute("from")),
                    wait: Duration::from_secs(wait),
                    hold: usize::from(wait > 0 && number("hold")? != Some(0)),
                })
            }
        };
        Ok((session, request))
    }
}

/// Why a request is refused (§17.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Terminal {
    BadRequest,
    ImproperAddressing,
    InternalServerError,
    /// The session or the `rid` is unknown.
    ItemNotFound,
    SystemShutdown,
    TooLarge,
    Overloaded,
    Insecure,
    LongPause,
}

impl Terminal {
    pub(crate) fn response(self) -> Bytes {
        let violation = |text| {
            let error = StreamError::new(StreamCondition::PolicyViolation).with_text(text);
            terminate(Some("policy-violation"), &error.to_element().to_string())
        };
        let condition = match self {
            Self::BadRequest => "bad-request",
            Self::ImproperAddressing => "improper-addressing",
            Self::InternalServerError => "internal-server-error",
            Self::ItemNotFound => "item-not-found",
            Self::SystemShutdown => "system-shutdown",
            Self::TooLarge => return violation("the request is larger than 512 KiB"),
            Self::Overloaded => return violation("too many connections or unfinished logins"),
            Self::Insecure => return violation("this session requires HTTPS"),
            Self::LongPause => return violation("the pause is longer than maxpause"),
        };
        terminate(Some(condition), "")
    }
}

/// The last response of a session whose stream has ended, with the stanzas that were still unsent.
pub(super) fn stream_end(error: Option<&StreamError>, unsent: &str) -> Bytes {
    let Some(error) = error else {
        return terminate(None, unsent);
    };
    let condition = match error.condition {
        StreamCondition::HostUnknown => "host-unknown",
        StreamCondition::SystemShutdown => "system-shutdown",
        _ => "remote-stream-error",
    };
    terminate(Some(condition), &format!("{unsent}{}", error.to_element()))
}

fn terminate(condition: Option<&str>, payload: &str) -> Bytes {
    let mut attributes = vec![("type", "terminate")];
    attributes.extend(condition.map(|condition| ("condition", condition)));
    bosh::response(&attributes, payload).into()
}

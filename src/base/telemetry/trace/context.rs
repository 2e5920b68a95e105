//! The ids of a request, and how they travel in `traceparent` (W3C Trace Context) and `X-Request-Id`.

use data_encoding::HEXLOWER;
use uuid::Uuid;

/// The name of the HTTP header and of the gRPC metadata key.
pub const TRACEPARENT: &str = "traceparent";
/// The name of the HTTP header and of the gRPC metadata key.
pub const REQUEST_ID: &str = "x-request-id";

const MAX_REQUEST_ID_BYTES: usize = 128;
/// The length of a `traceparent` of version 0.
const TRACEPARENT_BYTES: usize = 55;

/// Identifies the part of a request that runs on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Context {
    pub trace_id: [u8; 16],
    pub span_id: [u8; 8],
    /// The span of the caller.
    pub parent_id: Option<[u8; 8]>,
    pub is_sampled: bool,
    /// The caller's `X-Request-Id`, if it is valid.
    pub given_id: Option<String>,
}

impl Context {
    /// Continues the caller's trace, or starts one if `traceparent` is absent or malformed. The
    /// caller's sampling flag is ignored, so that no client can flood the collector.
    pub(super) fn of_client(traceparent: &[u8], request_id: &[u8], is_sampled: bool) -> Self {
        Self::new(Traceparent::parse(traceparent), request_id, is_sampled)
    }

    /// Continues the trace of another node, which has made the sampling decision.
    pub(super) fn of_peer(from: &Propagated) -> Option<Self> {
        let parent = Traceparent::parse(from.traceparent.as_bytes())?;
        let request_id = from.request_id.as_bytes();
        Some(Self::new(Some(parent), request_id, parent.is_sampled))
    }

    fn new(parent: Option<Traceparent>, request_id: &[u8], is_sampled: bool) -> Self {
        Self {
            trace_id: parent.map_or_else(|| Uuid::new_v4().into_bytes(), |parent| parent.trace_id),
            span_id: new_span_id(is_sampled),
            parent_id: parent.map(|parent| parent.span_id),
            is_sampled,
            given_id: valid_request_id(request_id),
        }
    }

    pub(super) fn trace_id_hex(&self) -> String {
        HEXLOWER.encode(&self.trace_id)
    }

    /// The caller's request id, or else the trace id.
    pub(super) fn request_id(&self) -> String {
        self.given_id.clone().unwrap_or_else(|| self.trace_id_hex())
    }

    /// The context for a call to another node, made in the span `parent`.
    pub(super) fn propagate(&self, parent: [u8; 8]) -> Propagated {
        let mut traceparent = String::with_capacity(TRACEPARENT_BYTES);
        traceparent.push_str("00-");
        HEXLOWER.encode_append(&self.trace_id, &mut traceparent);
        traceparent.push('-');
        HEXLOWER.encode_append(&parent, &mut traceparent);
        traceparent.push_str(if self.is_sampled { "-01" } else { "-00" });
        Propagated {
            traceparent,
            request_id: self.given_id.clone().unwrap_or_default(),
        }
    }
}

/// Never zero, which W3C Trace Context forbids. A span that is not sampled needs no unique id.
pub(super) fn new_span_id(is_sampled: bool) -> [u8; 8] {
    let id = match is_sampled {
        true => Uuid::new_v4().as_u64_pair().1,
        false => 1,
    };
    id.to_be_bytes()
}

/// A valid id needs no escaping in a header, a JSON string or a log line.
fn valid_request_id(id: &[u8]) -> Option<String> {
    let is_plain = |byte: &u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\\');
    let is_valid = (1..=MAX_REQUEST_ID_BYTES).contains(&id.len()) && id.iter().all(is_plain);
    is_valid.then(|| String::from_utf8_lossy(id).into_owned())
}

/// A context on its way between nodes. Both fields are empty outside a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Propagated {
    pub traceparent: String,
    /// Empty if the client sent none.
    pub request_id: String,
}

impl Propagated {
    /// Avoids parsing the context of every forwarded proposal.
    pub(super) fn is_sampled(&self) -> bool {
        self.traceparent.ends_with("-01")
    }
}

#[derive(Clone, Copy)]
struct Traceparent {
    trace_id: [u8; 16],
    span_id: [u8; 8],
    is_sampled: bool,
}

impl Traceparent {
    fn parse(header: &[u8]) -> Option<Self> {
        let (known, extension) = header.split_at_checked(TRACEPARENT_BYTES)?;
        let mut fields = known.split(|byte| *byte == b'-');
        let [version] = hex::<1>(fields.next()?)?;
        let trace_id = hex::<16>(fields.next()?)?;
        let span_id = hex::<8>(fields.next()?)?;
        let [flags] = hex::<1>(fields.next()?)?;
        // A later version may append fields.
        let ends_well = extension.is_empty() || (version > 0 && extension.starts_with(b"-"));
        let is_valid = ends_well && version != 0xff && trace_id != [0; 16] && span_id != [0; 8];
        is_valid.then_some(Self {
            trace_id,
            span_id,
            is_sampled: flags & 1 == 1,
        })
    }
}

/// Decodes exactly `N` bytes of lower-case hexadecimal digits.
fn hex<const N: usize>(digits: &[u8]) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    let is_valid = digits.len() == 2 * N && HEXLOWER.decode_mut(digits, &mut bytes).is_ok();
    is_valid.then_some(bytes)
}

//! Limits on what a client may send. They are much stricter before authentication, when the peer
//! could be anyone.

/// A reader's limits. Exceeding one ends the stream with `policy-violation`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Bytes from the opening of the stream to its end or restart.
    pub stream_bytes: u64,
    /// Bytes of a stanza, or of the stream's header.
    pub stanza_bytes: usize,
    /// Nesting depth of elements.
    pub depth: u32,
    /// Attributes of one element.
    pub attributes: u32,
    /// Namespace prefixes in scope at once.
    pub prefixes: u32,
    /// Elements, attributes and texts of a stanza, taken together.
    pub nodes: usize,
    /// Bytes of a name or of an attribute's value.
    pub token_bytes: usize,
    /// Whether comments are allowed. They are discarded.
    pub comments: bool,
}

impl Limits {
    /// Until the client has logged in.
    pub const BEFORE_LOGIN: Self = Self {
        stream_bytes: 64 * 1024,
        stanza_bytes: 8 * 1024,
        depth: 16,
        attributes: 32,
        prefixes: 16,
        nodes: 256,
        // The stream may continue after login, and the parser keeps this limit. Until then
        // `stanza_bytes` is the tighter bound.
        token_bytes: Self::AFTER_LOGIN.token_bytes,
        comments: false,
    };

    /// After the client has logged in.
    pub const AFTER_LOGIN: Self = Self {
        stream_bytes: u64::MAX,
        stanza_bytes: 256 * 1024,
        depth: 64,
        attributes: 64,
        prefixes: 64,
        nodes: 8 * 1024,
        token_bytes: 16 * 1024,
        comments: false,
    };

    /// For another server that has authenticated. It may relay stanzas above our clients' limit, which
    /// are then refused one by one instead of ending the stream. Its own clients usually have the same
    /// limit, and escaping can turn each of their bytes into six.
    pub const SERVER: Self = Self {
        stanza_bytes: 7 * Self::AFTER_LOGIN.stanza_bytes,
        nodes: 8 * Self::AFTER_LOGIN.nodes,
        ..Self::AFTER_LOGIN
    };

    /// For XML that the server has stored. It passed the sender's limits, and the REST API accepts
    /// more than XMPP clients may send.
    pub fn stored(text: &str) -> Self {
        Self {
            stanza_bytes: text.len(),
            nodes: text.len(),
            token_bytes: text.len(),
            comments: true,
            ..Self::AFTER_LOGIN
        }
    }
}

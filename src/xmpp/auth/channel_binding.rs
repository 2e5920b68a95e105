//! SCRAM channel binding (RFC 5802 §6): ties a login to its TLS connection.
//!
//! A man in the middle has two TLS connections. The client's proof covers the binding data of one,
//! so it is invalid on the other.

use hearth_xml::names;

use super::SaslFailure;

names! {
    /// The channel binding types, strongest first.
    BindingType {
        /// Keying material that is unique to the connection (RFC 9266).
        Exporter = "tls-exporter",
        /// The hash of the server's certificate (RFC 5929 §4).
        ServerEndPoint = "tls-server-end-point",
    }
}

/// The channel binding data of a connection.
#[derive(Clone, PartialEq, Eq)]
pub struct ChannelBinding {
    pub kind: BindingType,
    pub data: Vec<u8>,
}

impl std::fmt::Debug for ChannelBinding {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ChannelBinding({})", self.kind.name())
    }
}

/// The channel binding flag of the client's GS2 header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Gs2Flag {
    /// `n`: the client does not support channel binding.
    Unsupported,
    /// `y`: the client supports it, but believes that the server does not.
    NotOffered,
    /// `p`: the client uses this channel binding type.
    Binds(String),
}

impl Gs2Flag {
    pub(super) fn parse(text: &str) -> Result<Self, SaslFailure> {
        match (text, text.strip_prefix("p=")) {
            ("n", _) => Ok(Self::Unsupported),
            ("y", _) => Ok(Self::NotOffered),
            (_, Some(kind)) => Ok(Self::Binds(kind.to_owned())),
            _ => Err(SaslFailure::MalformedRequest),
        }
    }

    /// The binding data that the client's proof must cover. `binds` is whether it chose a `-PLUS`
    /// mechanism, and `offered` holds the connection's channel bindings.
    pub(super) fn expected(
        &self,
        binds: bool,
        offered: &[ChannelBinding],
    ) -> Result<Vec<u8>, SaslFailure> {
        match (self, binds) {
            // A downgrade attack: the `-PLUS` mechanisms were stripped from our list.
            (Self::NotOffered, _) if !offered.is_empty() => Err(SaslFailure::Downgraded),
            (Self::Unsupported | Self::NotOffered, false) => Ok(Vec::new()),
            (Self::Binds(kind), true) => {
                let found = offered.iter().find(|one| one.kind.name() == kind);
                let found = found.ok_or(SaslFailure::UnknownBinding)?;
                Ok(found.data.clone())
            }
            _ => Err(SaslFailure::MalformedRequest),
        }
    }
}

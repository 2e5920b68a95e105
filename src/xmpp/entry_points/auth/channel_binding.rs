//! SCRAM channel binding (RFC 5802 §6): ties a login to its TLS connection.
//!
//! A man in the middle has two TLS connections. The client's proof covers the binding data of one,
//! so it is invalid on the other.

use super::SaslFailure;
use crate::foundations::connection::channel_binding::ChannelBinding;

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

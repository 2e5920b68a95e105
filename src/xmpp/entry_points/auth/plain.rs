//! Parses the SASL PLAIN message (RFC 4616): authzid, username and password.

use super::SaslFailure;

/// The three parts. Only the first one may be empty.
pub(super) fn parse(message: &str) -> Result<[&str; 3], SaslFailure> {
    let mut parts = message.split('\0');
    match (parts.next(), parts.next(), parts.next(), parts.next()) {
        (Some(authzid), Some(name), Some(password), None)
            if !name.is_empty() && !password.is_empty() =>
        {
            Ok([authzid, name, password])
        }
        _ => Err(SaslFailure::MalformedRequest),
    }
}

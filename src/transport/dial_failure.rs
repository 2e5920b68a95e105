//! Classifies the errors of connections to other nodes, so that the status can say why a node is unreachable.

use std::io;

use rustls::{AlertDescription, CertificateError};

/// The step at which a connection has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DialFailure {
    /// The host name does not resolve.
    Unresolved,
    /// Nothing listens at the address.
    Refused,
    /// One end does not trust the other's certificate authority, which is derived from the cluster secret.
    OtherSecret,
    /// The peer has the secret, but is not the expected node.
    OtherNode,
    /// TLS has failed for another reason.
    Handshake,
    /// A timeout, a missing route or a broken connection.
    Network,
}

/// Marks an error of the resolver, whose kind does not tell it from one of the network.
#[derive(Debug, thiserror::Error)]
#[error("the name does not resolve: {0}")]
pub(super) struct Unresolved(pub io::Error);

impl DialFailure {
    pub fn of(error: &io::Error) -> Self {
        use rustls::Error::{AlertReceived, InvalidCertificate};

        match rustls_error(error) {
            // All authorities have the same name, so another secret shows as a bad signature.
            Some(
                InvalidCertificate(
                    CertificateError::BadSignature | CertificateError::UnknownIssuer,
                )
                | AlertReceived(AlertDescription::DecryptError | AlertDescription::UnknownCA),
            ) => Self::OtherSecret,
            Some(InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => Self::OtherNode,
            Some(_) => Self::Handshake,
            None if error
                .get_ref()
                .is_some_and(|inner| inner.is::<Unresolved>()) =>
            {
                Self::Unresolved
            }
            None if error.kind() == io::ErrorKind::ConnectionRefused => Self::Refused,
            None => Self::Network,
        }
    }
}

pub(super) fn rustls_error(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// The I/O error that has caused this status.
pub fn io_cause(status: &tonic::Status) -> Option<&io::Error> {
    let first: &(dyn std::error::Error + 'static) = status;
    std::iter::successors(Some(first), |error| error.source())
        .find_map(|error| error.downcast_ref())
}

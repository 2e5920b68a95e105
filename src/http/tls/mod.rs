//! The certificates that a node presents to clients, for XMPP, file transfer and the API.
//!
//! ```text
//! certificate   parses a chain and its key, and checks validity and names
//! pem           tolerates byte order marks and missing newlines in PEM
//! chain         checks the intermediate certificates, and names the issuer
//! problem       why a certificate cannot be loaded, or why clients reject it
//! files         reloads certificate files; the files that a node writes itself
//! node          which certificate each listener uses
//! ```

mod certificate;
mod chain;
mod files;
mod node;
mod pem;
mod problem;
#[cfg(test)]
mod tests;

pub use certificate::Certificate;
pub use node::{NodeCertificates, check, startup_certificate};
pub use problem::{CertificateError, CertificateProblem, Defect, Origin, PemError, Purpose};

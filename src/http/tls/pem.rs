//! Reads PEM as operators produce it, with `cat` and with editors that add a byte order mark.
//!
//! The PEM parser silently skips a block whose first line does not start a line of the text.

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use super::problem::PemError;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// Removes byte order marks, and separates blocks that were concatenated without a newline.
pub(super) fn normalize(text: &[u8]) -> Vec<u8> {
    String::from_utf8_lossy(text)
        .replace(BYTE_ORDER_MARK, "")
        .replace("----------BEGIN ", "-----\n-----BEGIN ")
        .into_bytes()
}

pub(super) fn certificates(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, PemError> {
    let chain = CertificateDer::pem_slice_iter(text).collect::<Result<Vec<_>, _>>();
    chain.map_err(|_| PemError::DamagedChain)
}

/// How many certificates the text begins or ends, whether or not the parser can read them.
pub(super) fn count_certificates(text: &[u8]) -> usize {
    let text = String::from_utf8_lossy(text);
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let markers = lines.map(|line| line.matches("CERTIFICATE-----").count());
    markers.sum::<usize>().div_ceil(2)
}

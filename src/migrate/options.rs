//! What the caller of an import decides.

use std::fs::File;
use std::io::Read;

use crate::parts::Parts;
use crate::security::SecurityFile;

/// Wraps the file while it is read, for progress reporting.
pub type ReaderWrapper<'w> = &'w dyn Fn(File) -> Box<dyn Read>;

/// The options of an import.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub parts: Parts,
    /// Openfire's `conf/security.xml`, which is needed to decrypt passwords and properties.
    pub security: Option<SecurityFile>,
    /// Whether to import the API access settings, so that API clients can keep using the same
    /// secret.
    pub api_access: bool,
}

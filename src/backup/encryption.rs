//! Backup encryption and decryption with age.
//!
//! age is a standard format, so its tools can decrypt a backup without Hearth.

use std::cell::OnceCell;
use std::collections::HashSet;
use std::fmt::Display;
use std::fs;
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};

use age::armor::ArmoredReader;
use age::stream::StreamWriter;
pub use age::x25519::Recipient;
use age::{DecryptError, Decryptor, EncryptError, Encryptor, IdentityFile};
use age_core::format::{FileKey, Stanza};
use uuid::Uuid;

/// The start of an age file, binary and in ASCII armour.
const MAGIC: [&[u8]; 2] = [
    b"age-encryption.org/",
    b"-----BEGIN AGE ENCRYPTED FILE-----",
];
/// The start of a post-quantum recipient and of its identity.
const PQ_RECIPIENT: &str = "age1pq1";
const PQ_IDENTITY: &str = "AGE-SECRET-KEY-PQ-1";
/// The type of the stanza that a [`ClusterLabel`] writes.
const CLUSTER_TAG: &str = "hearth-cluster";

/// Names a cluster in the header of an age file, which is not encrypted. age ignores a stanza whose type it does not know.
struct ClusterLabel(Uuid);

impl age::Recipient for ClusterLabel {
    fn wrap_file_key(&self, _: &FileKey) -> Result<(Vec<Stanza>, HashSet<String>), EncryptError> {
        let stanza = Stanza {
            tag: CLUSTER_TAG.to_owned(),
            args: vec![self.0.to_string()],
            body: Vec::new(),
        };
        Ok((vec![stanza], HashSet::new()))
    }
}

/// The cluster that the first stanza of an age file names.
pub(crate) fn labelled_cluster(start: &[u8]) -> Option<Uuid> {
    let text = String::from_utf8_lossy(start);
    let stanza = text.lines().nth(1)?.strip_prefix("-> ")?;
    stanza.strip_prefix(CLUSTER_TAG)?.trim().parse().ok()
}

pub(crate) fn is_encrypted(start: &[u8]) -> bool {
    MAGIC.iter().any(|magic| start.starts_with(magic))
}

/// A writer that encrypts if there are recipients.
pub enum Output<W: Write> {
    Plain(W),
    Encrypted(StreamWriter<W>),
}

/// Parses the recipients' public keys.
///
/// # Errors
/// A key is not a supported age recipient.
pub fn recipients(keys: &[String]) -> Result<Vec<Recipient>, String> {
    let read = |key: &String| key.parse().map_err(|_| unusable(key));
    keys.iter().map(read).collect()
}

/// Why a key cannot be a recipient.
fn unusable(key: &str) -> String {
    let unsupported = |kind| {
        format!(
            "{kind} recipients are not supported; use an X25519 key from age-keygen, \
             or pipe `hearth backup -` into age"
        )
    };
    // Bech32 data has no "1", so a second one ends the name of a plugin.
    let names_plugin = key
        .strip_prefix("age1")
        .is_some_and(|rest| rest.contains('1'));
    if key.starts_with(PQ_RECIPIENT) {
        unsupported("post-quantum (age1pq1)")
    } else if key.starts_with("ssh-") {
        unsupported("SSH")
    } else if names_plugin {
        unsupported("plugin")
    } else if key.starts_with("AGE-SECRET-KEY-") {
        "--recipient got a secret key; `age-keygen -y` shows its public key".to_owned()
    } else {
        format!("{key} is not a valid age recipient; `age-keygen -y` shows the one of a key file")
    }
}

impl<W: Write> Output<W> {
    /// The id of a `cluster` stays readable without a key, for [`Origin`](crate::Origin).
    ///
    /// # Errors
    /// The output failed.
    pub fn new(out: W, recipients: &[Recipient], cluster: Option<Uuid>) -> io::Result<Self> {
        if recipients.is_empty() {
            return Ok(Self::Plain(out));
        }

        let label = cluster.map(ClusterLabel);
        let label = label.iter().map(|one| one as &dyn age::Recipient);
        let recipients = label.chain(recipients.iter().map(|one| one as &dyn age::Recipient));
        let encryptor = Encryptor::with_recipients(recipients).map_err(io::Error::other)?;
        Ok(Self::Encrypted(encryptor.wrap_output(out)?))
    }

    /// Finishes the encrypted stream and returns the underlying writer.
    ///
    /// # Errors
    /// The output failed.
    pub fn finish(self) -> io::Result<W> {
        match self {
            Self::Plain(out) => Ok(out),
            Self::Encrypted(out) => out.finish(),
        }
    }
}

impl<W: Write> Write for Output<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(out) => out.write(bytes),
            Self::Encrypted(out) => out.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(out) => out.flush(),
            Self::Encrypted(out) => out.flush(),
        }
    }
}

/// The secret keys of an identity file, if one was given. The file is read when the first encrypted input needs it.
#[derive(Default)]
pub struct Keys {
    file: Option<PathBuf>,
    identities: OnceCell<Vec<Box<dyn age::Identity>>>,
}

impl Keys {
    pub fn new(file: Option<PathBuf>) -> Self {
        Self {
            file,
            identities: OnceCell::new(),
        }
    }

    /// Whether a file was given that no input has needed so far.
    pub fn are_unused(&self) -> bool {
        self.file.is_some() && self.identities.get().is_none()
    }

    /// Wraps `input` in a decryptor if it is encrypted.
    ///
    /// # Errors
    /// No key matches, or the input cannot be read.
    pub fn decrypt_if_needed(
        &self,
        mut input: impl Read + 'static,
    ) -> Result<Box<dyn Read>, DecryptionError> {
        // A pipe can deliver the first bytes in several reads.
        let mut start = Vec::new();
        let read = input.by_ref().take(64).read_to_end(&mut start);
        read.map_err(|error| DecryptionError::Input(error.to_string()))?;

        let is_encrypted = is_encrypted(&start);
        let input = BufReader::new(io::Cursor::new(start).chain(input));
        if !is_encrypted {
            return Ok(Box::new(input));
        }

        let keys = self
            .identities()?
            .iter()
            .map(|key| &**key as &dyn age::Identity);
        let decrypted = Decryptor::new_buffered(ArmoredReader::new(input))
            .and_then(|input| input.decrypt(keys));
        match decrypted {
            Ok(input) => Ok(Box::new(Decrypted(input))),
            Err(DecryptError::NoMatchingKeys) => Err(DecryptionError::Input(self.about_file(
                &"the backup is encrypted for another key; add that key to the identity file",
            ))),
            Err(error) => Err(DecryptionError::Input(format!(
                "the encrypted backup cannot be opened: {error}"
            ))),
        }
    }

    fn identities(&self) -> Result<&[Box<dyn age::Identity>], DecryptionError> {
        if let Some(identities) = self.identities.get() {
            return Ok(identities);
        }

        let advice = "the backup is encrypted; pass the secret key file with --identity";
        let file = self
            .file
            .as_ref()
            .ok_or_else(|| DecryptionError::Keys(advice.to_owned()))?;
        let named = |error: &dyn Display| DecryptionError::Keys(self.about_file(error));

        let keys = fs::read_to_string(file).map_err(|error| named(&error))?;
        if keys.lines().any(|line| line.starts_with(PQ_IDENTITY)) {
            return Err(named(
                &"post-quantum keys are not supported; decrypt the backup with age first",
            ));
        }

        let keys = IdentityFile::from_buffer(keys.as_bytes()).map_err(|error| named(&error))?;
        let keys = keys.into_identities().map_err(|error| named(&error))?;
        Ok(self.identities.get_or_init(|| keys))
    }

    fn about_file(&self, error: &dyn Display) -> String {
        format!(
            "{}: {error}",
            self.file.as_deref().unwrap_or(Path::new("")).display()
        )
    }
}

#[derive(Debug, thiserror::Error)]
pub enum DecryptionError {
    /// There are no usable keys, so no encrypted input can be read.
    #[error("{0}")]
    Keys(String),
    #[error("{0}")]
    Input(String),
}

/// Rewords read errors, since the library cannot distinguish tampering from truncation.
struct Decrypted<R>(R);

impl<R: Read> Read for Decrypted<R> {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        self.0.read(buf).map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => {
                io::Error::other("the encrypted backup is damaged or cut off")
            }
            _ => error,
        })
    }
}

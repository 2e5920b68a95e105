//! Backup encryption and decryption with age.
//!
//! age is a standard format, so its tools can decrypt a backup without Hearth.

use std::fs;
use std::io::{self, BufReader, Read, Write};
use std::path::Path;

use age::armor::ArmoredReader;
use age::stream::StreamWriter;
use age::x25519::Recipient;
use age::{DecryptError, Decryptor, Encryptor, IdentityFile};

use crate::cli::{Failure, Status, refusal};

/// The start of an age file, binary and in ASCII armour.
const MAGIC: [&[u8]; 2] = [
    b"age-encryption.org/",
    b"-----BEGIN AGE ENCRYPTED FILE-----",
];
/// The start of a post-quantum recipient and of its identity.
const PQ_RECIPIENT: &str = "age1pq1";
const PQ_IDENTITY: &str = "AGE-SECRET-KEY-PQ-1";

/// A writer that encrypts if there are recipients.
pub(crate) enum Output<W: Write> {
    Plain(W),
    Encrypted(StreamWriter<W>),
}

/// Parses the recipients' public keys.
///
/// # Errors
/// A key is not a supported age recipient.
pub(crate) fn recipients(keys: &[String]) -> Result<Vec<Recipient>, Failure> {
    let read = |key: &String| {
        key.parse()
            .map_err(|_| refusal(Status::Usage, unusable(key)))
    };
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
    /// # Errors
    /// The output failed.
    pub(crate) fn new(out: W, recipients: &[Recipient]) -> Result<Self, Failure> {
        if recipients.is_empty() {
            return Ok(Self::Plain(out));
        }
        let recipients = recipients.iter().map(|one| one as &dyn age::Recipient);
        let encryptor = Encryptor::with_recipients(recipients)?;
        Ok(Self::Encrypted(encryptor.wrap_output(out)?))
    }

    /// Finishes the encrypted stream and returns the underlying writer.
    ///
    /// # Errors
    /// The output failed.
    pub(crate) fn finish(self) -> io::Result<W> {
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

/// Wraps `input` in a decryptor if it is encrypted. `identity` is a file with secret keys.
///
/// # Errors
/// No key matches, or the input cannot be read.
pub(crate) fn decrypt_if_needed(
    mut input: impl Read + 'static,
    identity: Option<&Path>,
) -> Result<Box<dyn Read>, Failure> {
    // A pipe can deliver the first bytes in several reads.
    let mut start = Vec::new();
    input.by_ref().take(64).read_to_end(&mut start)?;
    let is_encrypted = MAGIC.iter().any(|magic| start.starts_with(magic));
    let input = BufReader::new(io::Cursor::new(start).chain(input));
    if !is_encrypted {
        if identity.is_some() {
            crate::cli::failure::warn(
                "--identity has no effect, because the backup is not encrypted",
            );
        }
        return Ok(Box::new(input));
    }
    let file =
        identity.ok_or("the backup is encrypted; pass the secret key file with --identity")?;
    let named = |error: &dyn std::fmt::Display| format!("{}: {error}", file.display());
    let keys = fs::read_to_string(file).map_err(|error| named(&error))?;
    if keys.lines().any(|line| line.starts_with(PQ_IDENTITY)) {
        let advice = "post-quantum keys are not supported; decrypt the backup with age first";
        return Err(named(&advice).into());
    }
    let keys = IdentityFile::from_buffer(keys.as_bytes()).map_err(|error| named(&error))?;
    let keys = keys.into_identities().map_err(|error| named(&error))?;
    let decrypted = Decryptor::new_buffered(ArmoredReader::new(input))
        .and_then(|input| input.decrypt(keys.iter().map(|key| &**key as &dyn age::Identity)));
    match decrypted {
        Ok(input) => Ok(Box::new(Decrypted(input))),
        Err(DecryptError::NoMatchingKeys) => {
            Err(named(&"the backup is encrypted for another key").into())
        }
        Err(error) => Err(format!("the encrypted backup cannot be opened: {error}").into()),
    }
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

//! Migrates Openfire's passwords. Some are encrypted with a key that is stored in its properties,
//! and can be decrypted.
//!
//! The upgraded SCRAM credentials are derived here, so the nodes of the cluster never see a
//! password and only have to store the credentials.

use std::thread;

use blowfish::Blowfish;
use cbc::Decryptor;
use cbc::cipher::{BlockModeDecrypt, KeyIvInit};
use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use hearth_base::config::cpu_count;
use hearth_base::secrets::{Credential, DEFAULT_ITERATIONS, ScramHash, Secret, Verifier};
use hearth_base::sync::Mutex;
use hearth_service::import::line::{Account, Line};
use sha1::Sha1;
use sha2::{Digest, Sha256};

use super::aes_modes::strip_padding;
use super::problem::Result;

/// The block size of Blowfish.
pub(crate) const BLOCK_SIZE: usize = 8;
/// The PBKDF2 iteration count for deriving a key with the salt in `security.xml`.
const KDF_ITERATIONS: u32 = 100_000;
/// The number of accounts whose credentials are derived in one batch.
const CREDENTIAL_BATCH_SIZE: usize = 512;
/// The number of rows tried to find out which of two keys is in use.
pub(crate) const KEY_PROBE_ROWS: usize = 20;

/// Decrypts values that Openfire has encrypted with Blowfish.
#[derive(Default)]
pub(crate) struct SecretDecryptor {
    /// The candidate keys, most likely first.
    keys: Vec<Vec<u8>>,
}

impl SecretDecryptor {
    /// New installations derive the key with a salt. Older passwords still use the unsalted key.
    pub(crate) fn new(key: Option<&str>, salt: Option<&[u8]>) -> Self {
        let Some(key) = key else {
            return Self::default();
        };
        let salted = salt
            .map(|salt| hearth_kdf::pbkdf2_sha512(key.as_bytes(), salt, KDF_ITERATIONS).to_vec());
        let plain = Sha1::digest(key.as_bytes()).to_vec();
        Self {
            keys: [plain].into_iter().chain(salted).collect(),
        }
    }

    /// Moves to the front the key that decrypts a password to one that matches its SCRAM
    /// credential.
    pub(crate) fn detect_key<'r>(&mut self, rows: impl Iterator<Item = (&'r str, &'r Credential)>) {
        for (text, credential) in rows.take(KEY_PROBE_ROWS) {
            let is_right_key = |key: &Vec<u8>| {
                decrypt(text, key).is_some_and(|one| matches_password(credential, &one))
            };
            if let Some(at) = self.keys.iter().position(is_right_key) {
                self.keys.swap(0, at);
                return;
            }
        }
    }

    /// Decrypts with the first key that yields valid padding and valid UTF-16.
    pub(crate) fn decrypt_text(&self, text: &str) -> Option<String> {
        self.keys.iter().find_map(|key| decrypt(text, key))
    }
}

/// Whether the password matches the credential. Openfire hashes passwords without SASLprep.
fn matches_password(credential: &Credential, password: &str) -> bool {
    let hash = credential.hash();
    let salted = hash.salted(
        password.as_bytes(),
        credential.salt(),
        credential.iterations(),
    );
    hash.digest(&hash.hmac(&salted, b"Client Key")) == credential.stored_key()
}

/// Decrypts hex text that consists of an initialization vector and the ciphertext.
fn decrypt(text: &str, key: &[u8]) -> Option<String> {
    let bytes = HEXLOWER_PERMISSIVE.decode(text.trim().as_bytes()).ok()?;
    let (iv, encrypted) = bytes.split_at_checked(BLOCK_SIZE)?;

    let mut cipher = Decryptor::<Blowfish>::new_from_slices(key, iv).ok()?;
    let mut clear = encrypted.to_vec();
    let (blocks, rest) = clear.as_chunks_mut::<BLOCK_SIZE>();
    if !rest.is_empty() {
        return None;
    }
    for block in blocks {
        cipher.decrypt_block(block.into());
    }

    let (units, rest) = strip_padding(&clear, BLOCK_SIZE)?.as_chunks::<2>();
    if !rest.is_empty() {
        return None;
    }
    let units: Vec<u16> = units.iter().map(|unit| u16::from_be_bytes(*unit)).collect();
    String::from_utf16(&units).ok()
}

/// Parses a SCRAM credential as Openfire and XEP-0227 write it. Ejabberd applies Base64 twice.
pub(crate) fn credential(
    salt: &str,
    iterations: i64,
    stored: &str,
    server: &str,
) -> Option<Credential> {
    let decode = |text: &str| BASE64.decode(text.trim().as_bytes()).ok();
    let mut salt = decode(salt)?;
    let mut stored = decode(stored)?;
    let mut server = decode(server)?;

    // A stored key is a SHA-1 or SHA-256 hash. With any other length, it is still encoded.
    if ![20, 32].contains(&stored.len()) {
        salt = BASE64.decode(&salt).ok()?;
        stored = BASE64.decode(&stored).ok()?;
        server = BASE64.decode(&server).ok()?;
    }

    let iterations = u32::try_from(iterations).ok()?;
    Credential::new(&salt, iterations, &stored, &server).ok()
}

/// An account, with its plaintext password if that is recoverable.
pub(crate) struct SourceAccount {
    pub account: Account,
    pub password: Option<Secret>,
}

impl SourceAccount {
    /// Derives all SCRAM credentials from the password. An existing credential is kept if it also
    /// works for clients that apply SASLprep.
    fn upgrade_credentials(&mut self, iterations: u32) {
        let Some(password) = &self.password else {
            return;
        };
        let password = password.expose();
        let old = self.account.credentials.first();
        if old.is_some_and(|old| !matches_password(old, password)) {
            return; // the password has changed since it was encrypted
        }

        // Deterministic salts, so that a second import derives the same credentials.
        let salt = |purpose: &str| -> [u8; 16] {
            let mut hash = Sha256::new();
            hash.update(purpose);
            hash.update(&self.account.username);
            match old {
                Some(old) => hash.update(old.salt()),
                None => hash.update(self.account.created.unwrap_or_default().0.to_be_bytes()),
            }
            let hash = hash.finalize();
            std::array::from_fn(|at| hash[at])
        };
        let salts = [salt("SCRAM-SHA-1"), salt("SCRAM-SHA-256")];
        let new = Verifier::derive(password, salts, iterations);

        let is_prepared = stringprep::saslprep(password).is_ok_and(|prepared| prepared == password);
        let derived = |hash| new.credential(hash).cloned();
        let kept = old.filter(|_| is_prepared).cloned();
        let first = kept.or_else(|| derived(ScramHash::Sha1));
        self.account.credentials = first
            .into_iter()
            .chain(derived(ScramHash::Sha256))
            .collect();
    }
}

/// Upgrades the credentials of the accounts batch by batch, and passes the accounts to `sink`.
pub(crate) fn emit_accounts(
    accounts: Vec<SourceAccount>,
    iterations: u32,
    sink: &mut dyn FnMut(Line) -> Result<()>,
) -> Result<()> {
    let mut remaining = accounts.into_iter().peekable();
    while remaining.peek().is_some() {
        let batch = remaining.by_ref().take(CREDENTIAL_BATCH_SIZE).collect();
        for account in upgrade_credentials(batch, iterations) {
            sink(Line::User(account))?;
        }
    }
    Ok(())
}

/// Upgrades the credentials of many accounts, using all CPUs.
fn upgrade_credentials(mut source_accounts: Vec<SourceAccount>, iterations: u32) -> Vec<Account> {
    let iterations = iterations.max(DEFAULT_ITERATIONS);
    let with_password = source_accounts
        .iter()
        .filter(|source| source.password.is_some());
    let threads = cpu_count().min(with_password.count());

    let queue = Mutex::new(source_accounts.iter_mut());
    let next = || queue.lock().next();
    let work = || {
        while let Some(source) = next() {
            source.upgrade_credentials(iterations);
        }
    };

    thread::scope(|scope| {
        // The others do the share of a thread that cannot be started.
        for _ in 1..threads {
            drop(thread::Builder::new().spawn_scoped(scope, work));
        }
        work();
    });

    let upgraded = source_accounts.into_iter();
    upgraded.map(|source| source.account).collect()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_decrypted_only_with_its_key() {
        // Of a row that Openfire 5.1 has written for the password `Tr0ub4dor&3`.
        let text = "f02940e2cb118fd97e8208ccaf5fd0c7caa40ce75d4c9174a825723e9124aa3b";
        let decryptor = SecretDecryptor::new(Some("r6q19lJ8Jvby4pd"), None);
        assert_eq!(decryptor.decrypt_text(text).as_deref(), Some("Tr0ub4dor&3"));
        assert_ne!(
            SecretDecryptor::new(Some("other"), None)
                .decrypt_text(text)
                .as_deref(),
            Some("Tr0ub4dor&3")
        );
        for damaged in ["", "f0", &text[..40], &text[..31], "no hex"] {
            assert_eq!(decryptor.decrypt_text(damaged), None, "{damaged}");
        }
    }

    #[test]
    fn a_credential_matches_the_unprepared_password() {
        let bob = credential(
            "jlL5NpkQnJFoDa2s5+wOf0wmSfhZxmQA",
            4096,
            "gjitaOSqcyCMQ9ycjRm7RAseUhQ=",
            "8I6yyNqEossuaUSBIaWpxnRGCqE=",
        );
        assert!(
            matches_password(&bob.clone().unwrap(), "Tr0ub4dor&3")
                && !matches_password(&bob.unwrap(), "x")
        );
    }
}

//! Slots: permission to upload one file (XEP-0363 §5).
//!
//! A slot is only a signed token, so any node can accept the upload, whichever node issued the
//! slot.

use std::time::Duration;

use data_encoding::BASE64URL_NOPAD;
use hearth_base::clock::Timestamp;
use hearth_base::ids::random_bytes;
use hearth_base::secrets::ScramHash;
use hearth_state::State;
use hearth_state::files::{File, FileId, FileRefusal, Owner};
use serde::{Deserialize, Serialize};
use subtle::ConstantTimeEq;

use super::FileManager;
use super::{limits, max_file_size, media_type, space_available_at};
use crate::Invalid;

/// How long a slot is valid for starting the upload, as recommended by the XEP.
const SLOT_LIFETIME: Duration = Duration::from_secs(300);
/// The longest name of a file, in bytes. File systems have the same limit.
const NAME_MAX: usize = 255;
/// Domain separation: prevents a signature made for another purpose from being accepted.
const PURPOSE: &[u8] = b"file upload";
/// The length of a signature, in bytes.
const SIGNATURE_LEN: usize = 32;

/// Permission to upload one file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slot {
    pub id: FileId,
    pub owner: Owner,
    pub name: Box<str>,
    /// The media type, if the client specified one.
    pub kind: Option<Box<str>>,
    pub size: u64,
    until: Timestamp,
}

impl Slot {
    /// For uploading a file again, which takes no more space.
    pub(super) fn of(file: &File) -> Self {
        Self {
            id: file.id,
            owner: file.owner.clone(),
            name: file.name.clone(),
            kind: Some(file.media_type.clone()),
            size: file.size,
            until: file.uploaded,
        }
    }
}

/// Why a slot request was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SlotError {
    #[error("the maximum file size is {0} bytes")]
    TooLarge(u64),
    #[error("the file name must be 1 to 255 bytes of text and must not consist only of dots")]
    Name,
    #[error("the file must not be empty")]
    Empty,
    /// A quota is exhausted. Includes the time when space may be available, if known.
    #[error("{0}")]
    Full(FileRefusal, Option<Timestamp>),
    #[error("this node cannot issue an upload slot")]
    Internal,
}

impl FileManager {
    /// Issues a slot and its token.
    ///
    /// # Errors
    /// See [`SlotError`].
    pub fn new_slot(
        &self,
        owner: Owner,
        name: &str,
        size: u64,
        kind: Option<&str>,
    ) -> Result<(Slot, String), SlotError> {
        let (state, now) = (self.backend.local(), Timestamp::now());
        if name.len() > NAME_MAX
            || name.chars().all(|c| c == '.')
            || Invalid::check_xml_chars(name, "the name").is_err()
        {
            return Err(SlotError::Name);
        }
        let max_size = max_file_size(&state);
        match size {
            0 => return Err(SlotError::Empty),
            size if size > max_size => return Err(SlotError::TooLarge(max_size)),
            _ => {}
        }
        let admission = state.files.admit(&owner, size, &limits(&state), now);
        admission
            .map_err(|fault| SlotError::Full(fault, free_at(&self.backend, &state, fault, size)))?;
        let slot = Slot {
            id: FileId(random_bytes().map_err(|_| SlotError::Internal)?),
            owner,
            name: name.into(),
            kind: kind.and_then(media_type).map(Into::into),
            size,
            until: now.later(SLOT_LIFETIME),
        };
        let token = sign(&slot, self.backend.external_keys.signing_key(&state));
        Ok((slot, token.ok_or(SlotError::Internal)?))
    }

    /// The slot encoded in a token, unless the token is invalid or expired.
    pub fn slot(&self, token: &str) -> Option<Slot> {
        let state = self.backend.local();
        let mut keys = self.backend.external_keys.verifying_keys(&state);
        let slot = keys.find_map(|key| verify(token, key))?;
        (Timestamp::now() <= slot.until).then_some(slot)
    }
}

fn free_at(
    backend: &crate::Backend,
    state: &State,
    fault: FileRefusal,
    size: u64,
) -> Option<Timestamp> {
    match fault {
        FileRefusal::DailyQuotaExceeded(until) => Some(until),
        FileRefusal::Full => space_available_at(backend, state, size),
        FileRefusal::AlreadyExists => None,
    }
}

fn signature(slot: &[u8], key: &str) -> Vec<u8> {
    ScramHash::Sha256.hmac(key.as_bytes(), &[PURPOSE, slot].concat())
}

/// Returns `None` if the key is empty, because anyone could then forge tokens.
fn sign(slot: &Slot, key: &str) -> Option<String> {
    let mut token = postcard::to_stdvec(slot).ok().filter(|_| !key.is_empty())?;
    token.extend(signature(&token, key));
    Some(BASE64URL_NOPAD.encode(&token))
}

fn verify(token: &str, key: &str) -> Option<Slot> {
    let token = BASE64URL_NOPAD.decode(token.as_bytes()).ok()?;
    let (slot, signed) = token.split_at_checked(token.len().checked_sub(SIGNATURE_LEN)?)?;
    let is_valid = signed.ct_eq(&signature(slot, key)).into();
    let slot = postcard::from_bytes(slot).ok()?;
    (is_valid && !key.is_empty()).then_some(slot)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn only_tokens_signed_with_the_key_are_valid() {
        let slot = Slot {
            id: FileId([7; 16]),
            owner: Owner::User(hearth_state::testing::name("ann")),
            name: "très cool.jpg".into(),
            kind: Some("image/jpeg".into()),
            size: 23_456,
            until: Timestamp(5),
        };
        let token = sign(&slot, "key").unwrap();
        assert_eq!(verify(&token, "key"), Some(slot.clone()));
        assert_eq!(verify(&token, "other"), None);
        assert_eq!(sign(&slot, ""), None);
        let mut bytes = BASE64URL_NOPAD.decode(token.as_bytes()).unwrap();
        for at in 0..bytes.len() {
            bytes[at] ^= 1;
            assert_eq!(verify(&BASE64URL_NOPAD.encode(&bytes), "key"), None, "{at}");
            bytes[at] ^= 1;
        }
        for wrong in ["", "x", &token[1..], &"A".repeat(43)] {
            assert_eq!(verify(wrong, "key"), None);
        }
    }
}

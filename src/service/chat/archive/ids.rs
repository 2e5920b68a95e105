//! The opaque ids under which clients know archived messages.
//!
//! Messages are numbered in one sequence for all users. The number would reveal how much others
//! write, so it is encrypted (XEP-0313 §3, XEP-0359 §6). An id can be decoded without a lookup
//! table.
//!
//! A restore or a recovery rewinds the numbers. The ids of later messages therefore also depend on the new cluster's id,
//! which makes the id of a lost message invalid.

use hearth_state::State;
use hearth_state::messages::Messages;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

use super::ArchiveManager;

/// The size of a message number in bytes.
const SIZE: usize = 8;

/// Encodes and decodes archive ids.
pub struct ArchiveIds<'s> {
    key: Option<Hmac<Sha256>>,
    messages: &'s Messages,
}

impl ArchiveManager {
    pub fn ids<'s>(&self, state: &'s State) -> ArchiveIds<'s> {
        ArchiveIds::new(state.properties.cluster_key(), &state.messages)
    }
}

impl<'s> ArchiveIds<'s> {
    /// See [`ArchiveManager::ids`].
    pub fn new(secret: &str, messages: &'s Messages) -> Self {
        let key = Hmac::new_from_slice(secret.as_bytes()).ok(); // HMAC accepts keys of any length
        Self { key, messages }
    }

    /// The id of a message. Ids never change, so messages from before opaque ids keep their plain
    /// number.
    pub fn of(&self, number: u64) -> String {
        if self.messages.is_known_by_number(number) {
            return number.to_string();
        }

        let epoch = self.messages.epoch_of(number);
        let epoch = epoch.as_ref().map_or(&[][..], |cluster| cluster.as_bytes());
        let number = number.to_be_bytes();
        let tag = self.hash("seal of a message", &[&number, epoch]);
        let hidden = self.xor_mask(tag, number);
        data_encoding::HEXLOWER.encode(&[tag, hidden].concat())
    }

    /// The message number that an id encodes; `None` if the id is invalid.
    pub fn number(&self, id: &str) -> Option<u64> {
        let id = id.trim();
        if let Ok(number) = id.parse() {
            return Some(number).filter(|number| self.messages.is_known_by_number(*number));
        }
        let bytes = data_encoding::HEXLOWER.decode(id.as_bytes()).ok()?;
        let (tag, hidden) = bytes.split_first_chunk::<SIZE>()?;
        let number = self.xor_mask(*tag, hidden.try_into().ok()?);
        let number = u64::from_be_bytes(number);
        (self.of(number) == id).then_some(number)
    }

    /// Masks or unmasks the number with a keystream derived from the tag.
    fn xor_mask(&self, tag: [u8; SIZE], number: [u8; SIZE]) -> [u8; SIZE] {
        let mask = self.hash("number of a message", &[&tag]);
        std::array::from_fn(|at| number[at] ^ mask[at])
    }

    fn hash(&self, purpose: &str, parts: &[&[u8]]) -> [u8; SIZE] {
        let Some(mut hash) = self.key.clone() else {
            return [0; SIZE];
        };
        hash.update(purpose.as_bytes());
        parts.iter().for_each(|part| hash.update(part));
        let hash = hash.finalize().into_bytes();
        std::array::from_fn(|at| hash[at])
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_opaque_and_round_trip() {
        let messages = Messages::with_numbers_up_to(7);
        let ids = ArchiveIds::new("secret", &messages);
        let all: Vec<_> = (8..200).map(|number| ids.of(number)).collect();
        for (number, id) in (8..).zip(&all) {
            assert_eq!(ids.number(id), Some(number));
            assert_eq!(id.len(), 4 * SIZE);
        }
        assert!(!all.is_sorted(), "the ids reveal the order");
        let other = ArchiveIds::new("another secret", &messages);
        assert_eq!(other.number(&all[0]), None);
        for wrong in ["", "8", "ff", &all[0].to_uppercase(), &all[0][2..]] {
            assert_eq!(ids.number(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn legacy_numeric_ids_stay_valid() {
        let messages = Messages::with_numbers_up_to(7);
        let ids = ArchiveIds::new("secret", &messages);
        assert_eq!((ids.of(7), ids.number("7")), ("7".into(), Some(7)));
        assert_eq!(ids.number("8"), None);
    }
}

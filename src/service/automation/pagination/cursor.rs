//! Cursors: where a page ended, and which snapshot it came from.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::sort::SortKey;

/// Longer row keys and sort keys are abbreviated to this many bytes and a hash.
const ROW_KEY_MAX: usize = 128;
const SORT_KEY_MAX: usize = 256;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Cursor {
    /// The epoch and log index of the snapshot.
    #[serde(rename = "life")]
    epoch: String,
    index: u64,
    /// The key of the last row, or a prefix of it if there is a hash.
    pub key: String,
    /// Always `null`. Nodes of 0.7 refuse a cursor without it.
    value: (),
    /// The sort key of the last row in Base64, or a prefix of it if there is a hash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    sort_key: Option<String>,
    /// Identifies the last row if its key or sort key is abbreviated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hash: Option<String>,
    /// A digest of the other parameters, which must not change between pages.
    pub digest: String,
}

impl Cursor {
    /// Encodes this position in the snapshot of a log index, for the request with this digest.
    pub(super) fn into_token(self, epoch: String, index: u64, digest: &str) -> String {
        let cursor = Self {
            epoch,
            index,
            digest: digest.to_owned(),
            ..self
        };
        URL_SAFE_NO_PAD.encode(serde_json::to_vec(&cursor).unwrap_or_default())
    }

    /// The log index of the cursor's snapshot, unless it is from another epoch.
    pub(super) fn snapshot_index(&self, epoch: &str) -> Option<u64> {
        (self.epoch == epoch).then_some(self.index)
    }

    /// After the row with this key, in a list that is in its default order.
    pub fn after_key(key: &str) -> Self {
        Self {
            hash: (key.len() > ROW_KEY_MAX).then(|| hash(key.as_bytes())),
            ..Self::after_whole_key(prefix(key))
        }
    }

    /// As [`Self::after_key`], but never abbreviated.
    pub fn after_whole_key(key: &str) -> Self {
        Self {
            key: key.to_owned(),
            ..Self::default()
        }
    }

    /// After the row with this sort key.
    pub fn after_sort_key(sort_key: &SortKey) -> Self {
        Self::sorted(sort_key, SORT_KEY_MAX)
    }

    /// As [`Self::after_sort_key`], but never abbreviated.
    pub fn after_whole_sort_key(sort_key: &SortKey) -> Self {
        Self::sorted(sort_key, usize::MAX)
    }

    fn sorted(sort_key: &SortKey, max_len: usize) -> Self {
        let key = String::from_utf8_lossy(sort_key.split().1);
        let bytes = sort_key.as_bytes();
        Self {
            key: prefix(&key).to_owned(),
            sort_key: Some(URL_SAFE_NO_PAD.encode(bytes.get(..max_len).unwrap_or(bytes))),
            hash: (bytes.len() > max_len).then(|| hash(bytes)),
            ..Self::default()
        }
    }

    /// `None` if the text is not a cursor.
    pub fn read(token: &str) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(token).ok()?;
        let cursor: Self = serde_json::from_slice(&bytes).ok()?;
        let mut sort_key = cursor.sort_key.iter();
        let is_valid = sort_key.all(|key| URL_SAFE_NO_PAD.decode(key).is_ok());
        is_valid.then_some(cursor)
    }

    /// Whether the exact position is only known once the last row has been found again.
    pub fn is_abbreviated(&self) -> bool {
        self.hash.is_some()
    }

    /// Whether this is the key of the last row, in a list that is in its default order.
    pub fn is_at_key(&self, key: &str) -> bool {
        match self.hash {
            Some(_) => self.abbreviates(key.as_bytes(), key.as_bytes()),
            None => key == self.key,
        }
    }

    /// Whether this cursor is an abbreviation of the row with this key and sort key.
    pub fn abbreviates(&self, row_key: &[u8], sort_key: &[u8]) -> bool {
        let is_same = |own: &String| *own == hash(sort_key);
        row_key.starts_with(self.key.as_bytes()) && self.hash.as_ref().is_some_and(is_same)
    }

    /// The sort key of the last row. An abbreviated cursor gives a prefix of it, so continuing from
    /// there can repeat rows but never skips one.
    pub fn lower_bound(&self) -> Vec<u8> {
        let sort_key = self.sort_key.as_deref().unwrap_or_default();
        URL_SAFE_NO_PAD.decode(sort_key).unwrap_or_default()
    }
}

fn prefix(key: &str) -> &str {
    let mut ends = (0..=ROW_KEY_MAX.min(key.len())).rev();
    ends.find_map(|end| key.get(..end)).unwrap_or_default()
}

fn hash(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(&Sha256::digest(bytes)[..12])
}

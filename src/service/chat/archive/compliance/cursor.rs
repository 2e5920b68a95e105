//! The state of a search between two steps.
//!
//! Only the first step is audited. The signature ensures that a cursor continues that search and no other.

use std::collections::VecDeque;
use std::ops::Range;

use data_encoding::BASE64URL_NOPAD;
use hearth_base::clock::{DAY, Timestamp};
use hearth_state::messages::Segment;
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;

use super::criteria::Accounts;
use crate::{Invalid, ServiceError};

/// Separates these signatures from other uses of the cluster key. It must change with the layout of [`Cursor`].
const PURPOSE: &str = "compliance search cursor 1";
const SIGNATURE_SIZE: usize = 32;

#[derive(Serialize, Deserialize)]
pub(super) struct Cursor {
    started: Timestamp,
    /// Resolved at the start, so that a rename does not change a running search.
    pub accounts: Accounts,
    /// The fields of each [`Segment`] that is left to read.
    pub segments: VecDeque<(Range<u64>, bool)>,
    total: u64,
}

impl Cursor {
    pub(super) fn new(started: Timestamp, accounts: Accounts, segments: Vec<Segment>) -> Self {
        let mut cursor = Self {
            started,
            accounts,
            segments: segments
                .into_iter()
                .map(|one| (one.ids, one.is_backfill))
                .collect(),
            total: 0,
        };
        cursor.total = cursor.remaining();
        cursor
    }

    /// How many message numbers are left.
    pub(super) fn remaining(&self) -> u64 {
        self.segments
            .iter()
            .map(|(ids, _)| ids.end.saturating_sub(ids.start))
            .sum()
    }

    /// In percent.
    pub(super) fn progress(&self) -> u64 {
        let done = self.total.saturating_sub(self.remaining());
        (done * 100).checked_div(self.total).unwrap_or(100)
    }
}

pub(super) struct Signer(Hmac<Sha256>);

impl Signer {
    /// Its cursors are valid only with the same `context`.
    pub(super) fn new(key: &str, context: &impl Serialize) -> Result<Self, ServiceError> {
        let mac = Hmac::<Sha256>::new_from_slice(key.as_bytes()).map_err(ServiceError::internal)?;
        let context = postcard::to_stdvec(&(PURPOSE, context)).map_err(ServiceError::internal)?;
        Ok(Self(mac.chain_update(context)))
    }

    /// Makes a node of 0.4, which would search for the operators as words, refuse the cursors.
    pub(super) fn require_operators(&mut self) {
        self.0.update(b"operators");
    }

    pub(super) fn sign(&self, cursor: &Cursor) -> Result<String, ServiceError> {
        let mut bytes = postcard::to_stdvec(cursor).map_err(ServiceError::internal)?;
        let signature = self.0.clone().chain_update(&bytes).finalize();
        bytes.extend(signature.into_bytes());
        Ok(BASE64URL_NOPAD.encode(&bytes))
    }

    pub(super) fn verify(&self, text: &str, now: Timestamp) -> Result<Cursor, Invalid> {
        let rule = match self.decode(text) {
            Some(cursor) if now < cursor.started.later(DAY) => return Ok(cursor),
            Some(_) => "the search is more than 24 hours old; start it again",
            None => {
                "the cursor is not from a search by this caller with these criteria; start the search again"
            }
        };
        Err(Invalid::Request(rule.into()))
    }

    fn decode(&self, text: &str) -> Option<Cursor> {
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok()?;
        let (payload, signature) = bytes.split_last_chunk::<SIGNATURE_SIZE>()?;
        self.0
            .clone()
            .chain_update(payload)
            .verify_slice(signature)
            .ok()?;
        postcard::from_bytes(payload).ok()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_expires_a_day_after_its_search_started() {
        let (signer, started) = (Signer::new("key", &"ann").unwrap(), Timestamp(5));
        let text = signer
            .sign(&Cursor::new(started, Accounts::default(), Vec::new()))
            .unwrap();
        assert!(signer.verify(&text, started.later(DAY / 2)).is_ok());
        assert!(signer.verify(&text, started.later(DAY)).is_err());
    }
}

//! Recognises the retry of a job upload.
//!
//! The `Idempotency-Key` of the request cannot cover a body that is still arriving. So each step of an
//! upload is committed under a derived key, whose fingerprint is the digest of the lines so far. A retry
//! compares its own digest with the remembered one.

use hearth_state::{Outcome, RequestId, State};
use sha2::{Digest, Sha256};
use uuid::Uuid;

use crate::{Caller, IdempotencyKey};

/// The digest of the part of an upload that has been read.
#[derive(Clone, Copy, Debug, Default)]
pub struct UploadDigest([u8; 16]);

impl UploadDigest {
    /// The digest after one more line, or after a whole CSV file.
    #[must_use]
    pub fn with(self, part: &[u8]) -> Self {
        let digest = Sha256::new()
            .chain_update(self.0)
            .chain_update(part)
            .finalize();
        Self(std::array::from_fn(|at| digest[at]))
    }
}

/// A step of an upload that is remembered.
#[derive(Clone, Copy)]
pub(super) enum Step {
    /// The job has this many lines.
    Added(u64),
    Started,
}

impl Step {
    /// `None` if the caller has sent no `Idempotency-Key`.
    pub(super) fn key(
        self,
        caller: &Caller,
        job: u64,
        digest: UploadDigest,
    ) -> Option<IdempotencyKey> {
        let name = match self {
            Self::Added(lines) => format!("job {job} added {lines}"),
            Self::Started => format!("job {job} started"),
        };
        Some(IdempotencyKey {
            id: Uuid::new_v5(&caller.idempotency_key?.id, name.as_bytes()),
            fingerprint: digest.0,
        })
    }
}

/// The remembered outcome of a step: a mismatch if it had another digest.
pub(super) fn recall(state: &State, key: Option<IdempotencyKey>) -> Option<Outcome> {
    let key = key?;
    state
        .requests
        .recall(RequestId(key.id), Some(key.fingerprint))
}

/// Whether a job was discarded before it started, so that a retry must upload it again.
pub(super) fn was_discarded(state: &State, caller: &Caller, job: u64) -> bool {
    // The start of a job that had expired is remembered too, as a refusal.
    let start = Step::Started.key(caller, job, UploadDigest::default());
    let has_started = start.is_some_and(|key| state.requests.has_succeeded(RequestId(key.id)));
    state.jobs.get(job).is_none() && !has_started
}

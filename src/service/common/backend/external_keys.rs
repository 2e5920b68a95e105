//! The keys from which credentials are derived: API keys, login tokens, the tokens of devices, upload slots and
//! dialback keys.
//!
//! The cluster key is in every backup, so from format 8 on these come from outside the replicated data: from the
//! cluster secret, or from a file of a standalone node.

use std::iter;
use std::time::Duration;

use data_encoding::HEXLOWER;
use hearth_base::clock::Timestamp;
use hearth_base::secrets::{ScramHash, Secret};
use hearth_state::State;

use super::Backend;
use crate::{Caller, ServiceError};

/// For how long after the upgrade to format 8 the cluster key still verifies signatures. An upload slot lasts as long.
const SIGNATURE_OVERLAP: Duration = Duration::from_secs(300);

#[derive(Debug)]
struct ExternalKey {
    id: u32,
    secret: Secret,
}

impl ExternalKey {
    fn new(bytes: &[u8; 32]) -> Self {
        let id = ScramHash::Sha256.hmac(bytes, b"id");
        Self {
            id: u32::from_be_bytes(id.first_chunk().copied().unwrap_or_default()),
            secret: Secret::new(HEXLOWER.encode(bytes)),
        }
    }
}

/// The external keys that this node has.
#[derive(Debug)]
pub struct ExternalKeys {
    own: ExternalKey,
    /// That of the accepted secret during a rotation, and that of the node's time as a standalone node.
    accepted: Vec<ExternalKey>,
}

impl ExternalKeys {
    pub fn new(own: &[u8; 32], accepted: &[[u8; 32]]) -> Self {
        Self {
            own: ExternalKey::new(own),
            accepted: accepted.iter().map(ExternalKey::new).collect(),
        }
    }

    fn iter(&self) -> impl Iterator<Item = &ExternalKey> {
        iter::once(&self.own).chain(&self.accepted)
    }

    /// The id of [`Self::signing_key`]. The cluster key has none.
    pub(crate) fn current_id(&self, state: &State) -> Option<u32> {
        state.rules().has_external_key().then_some(self.own.id)
    }

    /// The key for a new credential. Nodes of older releases know only the cluster key.
    pub fn signing_key<'a>(&'a self, state: &'a State) -> &'a str {
        match self.current_id(state) {
            Some(_) => self.own.secret.expose(),
            None => state.properties.cluster_key(),
        }
    }

    /// The key with this id, if this node has it.
    pub(crate) fn find<'a>(&'a self, state: &'a State, id: Option<u32>) -> Option<&'a str> {
        let Some(id) = id else {
            return Some(state.properties.cluster_key());
        };
        let key = self.iter().find(|key| key.id == id)?;
        Some(key.secret.expose())
    }

    /// The keys with which another node may have signed something in the last minutes.
    pub fn verifying_keys<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a str> {
        let upgraded = state.properties.secret_migrated_at();
        let is_upgrading = !state.rules().has_external_key()
            || upgraded.is_some_and(|at| Timestamp::now() < at.later(SIGNATURE_OVERLAP));

        let cluster_key = is_upgrading.then(|| state.properties.cluster_key());
        self.iter()
            .map(|key| key.secret.expose())
            .chain(cluster_key)
    }
}

/// A new credential of which the state stores only a digest.
///
/// A retry must return the credential of the first attempt. Another node may have made that one with another key, if the
/// format or the cluster secret was changing.
pub(crate) struct NewCredential {
    proposed: Secret,
    alternatives: Vec<Secret>,
}

impl NewCredential {
    /// The one to put in the command.
    pub(crate) fn proposed(&self) -> &Secret {
        &self.proposed
    }

    /// The one to return, after the command was applied.
    pub(crate) fn issued(self, is_stored: impl FnMut(&Secret) -> bool) -> Secret {
        let mut alternatives = self.alternatives.into_iter();
        alternatives.find(is_stored).unwrap_or(self.proposed)
    }
}

impl Backend {
    /// Like [`Self::secret_bytes`], for a credential that nobody must be able to compute from a backup.
    pub(crate) fn new_credential(
        &self,
        caller: &Caller,
        what: &[u8],
        encode: impl Fn(&[u8]) -> String,
    ) -> Result<NewCredential, ServiceError> {
        let Some(request) = caller.idempotency_key else {
            return Ok(NewCredential {
                proposed: Secret::new(encode(&self.secret_bytes(caller, what)?)),
                alternatives: Vec::new(),
            });
        };

        let state = self.local();
        let derive = |key: &str| Secret::new(encode(&request.derive(key, what)));
        let keys = self.external_keys.iter().map(|key| key.secret.expose());
        let keys = keys.chain([state.properties.cluster_key()]);
        Ok(NewCredential {
            proposed: derive(self.external_keys.signing_key(&state)),
            alternatives: keys.map(derive).collect(),
        })
    }
}

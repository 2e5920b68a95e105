//! The API's shared secret, which is stored as a hash from format 8 on, so that no backup has it.
//!
//! An entry of an older format can follow the one that raises the format. So the state records how it stores the secret,
//! instead of asking the rules of each entry.

use hearth_base::clock::Timestamp;
use hearth_base::secrets::SecretHash;

use super::{Properties, SHARED_SECRET};
use crate::FormatRules;

#[derive(Clone, Copy, Debug, Default)]
pub(super) enum SecretStorage {
    #[default]
    Plain,
    /// Raising the format has hashed it at this time, and nobody has replaced it since.
    Migrated(Timestamp),
    Hashed,
}

impl SecretStorage {
    /// Its text in a snapshot.
    pub(super) fn encode(self) -> Option<String> {
        match self {
            Self::Plain => None,
            Self::Migrated(at) => Some(at.0.to_string()),
            Self::Hashed => Some(String::new()),
        }
    }

    pub(super) fn decode(text: &str) -> Self {
        text.parse()
            .map_or(Self::Hashed, |at| Self::Migrated(Timestamp(at)))
    }
}

impl Properties {
    /// Whether the value of [`SHARED_SECRET`] is an encoded [`SecretHash`].
    pub fn has_hashed_secret(&self) -> bool {
        !matches!(self.secret_storage, SecretStorage::Plain)
    }

    /// When the cluster was upgraded to format 8, unless the secret has been replaced since.
    pub fn secret_migrated_at(&self) -> Option<Timestamp> {
        match self.secret_storage {
            SecretStorage::Migrated(at) => Some(at),
            SecretStorage::Plain | SecretStorage::Hashed => None,
        }
    }

    /// What is stored for this value of a property. For the secret, that takes milliseconds.
    pub fn stored_form(&self, key: &str, value: String) -> String {
        match key == SHARED_SECRET && self.has_hashed_secret() {
            true => SecretHash::derive(&value, self.cluster_key()).encode(),
            false => value,
        }
    }

    /// Hashes the secret that an older format has stored.
    pub(super) fn migrate_secret(&mut self, from: FormatRules, at: Timestamp) {
        // A new cluster raises the oldest format before it serves, so no request or signature is under way.
        self.secret_storage = match from.checks_credentials() {
            true => SecretStorage::Migrated(at),
            false => SecretStorage::Hashed,
        };
        self.hash_secret();
    }

    /// Completes a command, before which the stored value was `old`. Returns whether the secret has changed.
    pub(super) fn settle_secret(&mut self, old: Option<&str>) -> bool {
        if !self.has_hashed_secret() {
            return self.value(SHARED_SECRET) != old;
        }

        // Its proposer did not know yet that the format has been raised.
        let new = self.value(SHARED_SECRET);
        if new != old && new.and_then(SecretHash::parse).is_none() {
            self.hash_secret();
        }

        let is_changed = self.value(SHARED_SECRET) != old;
        if is_changed {
            self.secret_storage = SecretStorage::Hashed;
        }
        is_changed
    }

    /// A blank secret admits nobody, whereas its hash would match.
    fn hash_secret(&mut self) {
        let secret = self.value(SHARED_SECRET);
        if let Some(secret) = secret.filter(|secret| !secret.trim().is_empty()) {
            let hash = self.stored_form(SHARED_SECRET, secret.to_owned());
            self.set(SHARED_SECRET.into(), hash);
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::properties::Command as Change;
    use crate::testing::{arbitrary, empty_with_format};
    use crate::{Command, Credential, LogEntry, Outcome, Proposal, Refusal, State, nodes};

    fn apply(state: &mut State, format: u8, command: Command, secret: Option<&str>) -> Outcome {
        let proposal = Proposal {
            id: None,
            credential: secret.map(|secret| Credential::of_shared_secret(Some(secret))),
            ..arbitrary::command(command)
        };
        let entry = LogEntry {
            format,
            ..proposal.into()
        };
        state.apply(state.index + 1, entry).outcome
    }

    fn set(key: &str, value: &str) -> Command {
        Command::Properties(Change::Set {
            key: key.into(),
            value: value.into(),
        })
    }

    fn upgraded(from: u8, secret: &str) -> State {
        let mut state = empty_with_format(from);
        apply(&mut state, from, set(SHARED_SECRET, secret), None).unwrap();
        assert_eq!(state.properties.value(SHARED_SECRET), Some(secret));

        let raise = Command::Nodes(nodes::Command::RaiseFormat(8));
        apply(&mut state, 8, raise, None).unwrap();
        state
    }

    fn admits(state: &State, secret: &str) -> bool {
        let stored = state.properties.value(SHARED_SECRET).unwrap();
        SecretHash::parse(stored).is_some_and(|hash| hash.verify(secret))
    }

    #[test]
    fn raising_any_older_format_hashes_the_secret() {
        for from in 1..8 {
            assert!(admits(&upgraded(from, "plain"), "plain"), "{from}");
        }

        let like_a_hash = SecretHash::derive("other", "").encode();
        assert!(admits(&upgraded(7, &like_a_hash), &like_a_hash));
        assert!(!admits(&upgraded(7, " "), " "));
    }

    #[test]
    fn entries_that_were_under_way_during_the_upgrade_are_applied() {
        let mut state = upgraded(7, "plain");
        apply(&mut state, 7, set("a", "1"), Some("plain")).unwrap();
        apply(&mut state, 7, set(SHARED_SECRET, "next"), Some("plain")).unwrap();
        assert!(admits(&state, "next"));

        let outcome = apply(&mut state, 7, set("a", "2"), Some("plain"));
        assert_eq!(outcome, Err(Refusal::CredentialsRevoked));
    }

    #[test]
    fn a_snapshot_says_how_the_secret_is_stored() {
        use crate::Collection;

        let original = upgraded(7, "plain").properties;
        let mut restored = Properties::default();
        for record in original.records() {
            restored.restore(&record).unwrap();
        }
        assert!(original.secret_migrated_at().is_some());
        assert_eq!(restored.secret_migrated_at(), original.secret_migrated_at());
        assert_eq!(restored.cluster_key(), original.cluster_key());
    }
}

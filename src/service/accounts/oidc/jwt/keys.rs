//! The signing keys in a provider's JSON Web Key Set (RFC 7517).

use data_encoding::BASE64URL_NOPAD;
use jsonwebtoken::{Algorithm, DecodingKey};
use serde::Deserialize;
use serde_json::Value;

/// Further keys are ignored.
const MAX_KEYS: usize = 32;
/// The sizes of RSA moduli that `ring` verifies: 2048 to 8192 bits.
const RSA_BYTES: std::ops::RangeInclusive<usize> = 256..=1024;

/// The members of a JSON Web Key that Hearth reads.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Jwk {
    kty: String,
    crv: String,
    kid: Option<String>,
    alg: Option<String>,
    r#use: Option<String>,
    key_ops: Option<Vec<String>>,
    n: String,
    e: String,
    x: String,
    y: String,
}

#[derive(Debug)]
struct SigningKey {
    id: Option<String>,
    algorithms: Vec<Algorithm>,
    key: DecodingKey,
}

impl Jwk {
    /// Both `use` and `key_ops` are optional (RFC 7517 §4.2, §4.3).
    fn is_for_signatures(&self) -> bool {
        let can_verify = |operations: &Vec<String>| operations.iter().any(|one| one == "verify");
        self.r#use.as_deref().is_none_or(|purpose| purpose == "sig")
            && self.key_ops.as_ref().is_none_or(can_verify)
    }

    /// `None` for an encryption key, and for a key of an algorithm that is not accepted.
    fn into_signing_key(self) -> Option<SigningKey> {
        if !self.is_for_signatures() {
            return None;
        }

        let (mut algorithms, key) = match (self.kty.as_str(), self.crv.as_str()) {
            ("RSA", _) => {
                let modulus = integer(&self.n).filter(|n| RSA_BYTES.contains(&n.len()))?;
                let key = DecodingKey::from_rsa_raw_components(&modulus, &integer(&self.e)?);
                (vec![Algorithm::RS256, Algorithm::PS256], key)
            }
            ("EC", "P-256") => {
                let key = DecodingKey::from_ec_components(&self.x, &self.y).ok()?;
                (vec![Algorithm::ES256], key)
            }
            ("OKP", "Ed25519") => {
                let key = DecodingKey::from_ed_components(&self.x).ok()?;
                (vec![Algorithm::EdDSA], key)
            }
            _ => return None,
        };

        if let Some(name) = &self.alg {
            algorithms.retain(|algorithm| super::algorithm(name) == Some(*algorithm));
        }
        (!algorithms.is_empty()).then_some(SigningKey {
            id: self.kid,
            algorithms,
            key,
        })
    }
}

/// A big-endian integer without leading zeros, which some providers send and `ring` rejects.
fn integer(encoded: &str) -> Option<Vec<u8>> {
    let bytes = BASE64URL_NOPAD.decode(encoded.trim_end_matches('=').as_bytes());
    Some(
        bytes
            .ok()?
            .into_iter()
            .skip_while(|byte| *byte == 0)
            .collect(),
    )
}

#[derive(Debug)]
pub(in crate::accounts::oidc) struct KeySet(Vec<SigningKey>);

impl KeySet {
    /// Skips the keys that cannot be used. `None` if the JSON is not a key set.
    pub(in crate::accounts::oidc) fn parse(json: &[u8]) -> Option<Self> {
        let set: Value = serde_json::from_slice(json).ok()?;
        let keys = set.get("keys")?.as_array()?.iter();
        let keys = keys.filter_map(|key| Jwk::deserialize(key).ok()?.into_signing_key());
        Some(Self(keys.take(MAX_KEYS).collect()))
    }

    pub(in crate::accounts::oidc) fn len(&self) -> usize {
        self.0.len()
    }

    /// The keys that may have signed a token with this header.
    pub(super) fn candidates(
        &self,
        algorithm: Algorithm,
        id: Option<&str>,
    ) -> impl Iterator<Item = &DecodingKey> {
        let keys = self.0.iter();
        keys.filter(move |key| key.algorithms.contains(&algorithm))
            .filter(move |key| id.is_none() || key.id.as_deref() == id)
            .map(|key| &key.key)
    }
}

//! Seals the state of a login for a cookie: encrypted and authenticated with the cluster key, so that any node can open it.

use data_encoding::BASE64URL_NOPAD;
use hearth_base::ids;
use hearth_base::secrets::ScramHash;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::ServiceError;
use crate::common::oidc_settings::Settings;

/// The key for one kind of cookie. There is none while the cluster has no key.
pub(super) struct SealingKey(Option<LessSafeKey>);

impl SealingKey {
    /// The key depends on the issuer, so that nothing of one provider is ever used with its successor.
    pub(super) fn new(kind: &str, cluster_key: &str, settings: &Settings) -> Self {
        if cluster_key.is_empty() {
            return Self(None);
        }

        let purpose = format!("OpenID Connect {kind} {}", settings.issuer);
        let bytes = ScramHash::Sha256.hmac(cluster_key.as_bytes(), purpose.as_bytes());
        let key = UnboundKey::new(&CHACHA20_POLY1305, &bytes).ok();
        Self(key.map(LessSafeKey::new))
    }

    pub(super) fn seal(&self, value: &impl Serialize) -> Result<String, ServiceError> {
        let failed = || ServiceError::internal("cannot seal the login cookie");
        let key = self.0.as_ref().ok_or_else(failed)?;
        let nonce: [u8; NONCE_LEN] = ids::random_bytes().map_err(ServiceError::internal)?;

        let mut bytes = serde_json::to_vec(value).map_err(ServiceError::internal)?;
        key.seal_in_place_append_tag(
            Nonce::assume_unique_for_key(nonce),
            Aad::empty(),
            &mut bytes,
        )
        .map_err(|_| failed())?;
        Ok(BASE64URL_NOPAD.encode(&[&nonce[..], &bytes].concat()))
    }

    /// `None` if the text was not sealed with this key.
    pub(super) fn open<T: DeserializeOwned>(&self, sealed: &str) -> Option<T> {
        let mut bytes = BASE64URL_NOPAD.decode(sealed.as_bytes()).ok()?;
        let (nonce, rest) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
        let nonce = Nonce::assume_unique_for_key(*nonce);

        let key = self.0.as_ref()?;
        let json = key.open_in_place(nonce, Aad::empty(), rest).ok()?;
        serde_json::from_slice(json).ok()
    }
}

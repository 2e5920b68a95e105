//! The messages of SCRAM (RFC 5802 §5, §7).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hearth_base::secrets::Credential;
use hearth_service::auth::ScramCredentials;
use subtle::ConstantTimeEq;

use super::SaslFailure;
use super::channel_binding::Gs2Flag;

/// The `client-first-message`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ClientFirst {
    /// The authorization identity.
    pub(super) authzid: Option<String>,
    /// The username.
    pub(super) name: String,
    /// The channel binding flag.
    pub(super) flag: Gs2Flag,
    nonce: String,
    /// The expected `c=` value, before base64: the GS2 header and the channel binding data.
    pub(super) channel: Vec<u8>,
    /// The `client-first-message-bare`: the message without its GS2 header.
    bare: String,
}

impl ClientFirst {
    pub(super) fn parse(message: &str) -> Result<Self, SaslFailure> {
        let mut parts = message.splitn(3, ',');
        let (Some(flag), Some(authzid), Some(bare)) = (parts.next(), parts.next(), parts.next())
        else {
            return Err(SaslFailure::MalformedRequest);
        };
        let authzid = if authzid.is_empty() {
            None
        } else {
            Some(sasl_name(authzid, "a=")?)
        };

        let mut attributes = bare.split(',');
        let name = sasl_name(attributes.next().unwrap_or_default(), "n=")?;
        let nonce = value(attributes.next(), "r=")?;
        if nonce.is_empty() || !nonce.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(SaslFailure::MalformedRequest);
        }

        Ok(Self {
            authzid,
            name,
            flag: Gs2Flag::parse(flag)?,
            nonce: nonce.to_owned(),
            channel: message[..message.len() - bare.len()].into(),
            bare: bare.to_owned(),
        })
    }
}

/// A SCRAM exchange that is waiting for the client's proof.
#[derive(Debug)]
pub(super) struct ScramExchange {
    pub(super) credentials: ScramCredentials,
    /// The challenge cannot be refused, because only the proof shows whether the client has a login token.
    pub(super) is_throttled: bool,
    /// The combined client and server nonce.
    nonce: String,
    channel: Vec<u8>,
    /// The `AuthMessage` so far, which both sides sign.
    auth_message: String,
}

impl ScramExchange {
    /// Starts the exchange, and returns it with the `server-first-message`. `nonce` is the server's
    /// part of the nonce.
    pub(super) fn begin(
        first: ClientFirst,
        credentials: ScramCredentials,
        nonce: &str,
    ) -> (Self, String) {
        let credential = &credentials.account;
        let nonce = first.nonce + nonce;
        let salt = STANDARD.encode(credential.salt());
        let challenge = format!("r={nonce},s={salt},i={}", credential.iterations());
        let auth_message = format!("{},{challenge}", first.bare);

        let exchange = Self {
            credentials,
            is_throttled: false,
            nonce,
            channel: first.channel,
            auth_message,
        };
        (exchange, challenge)
    }

    /// Verifies the client's proof, and returns the `server-final-message` with the server's
    /// signature, and the id of the login token if the client has used one.
    pub(super) fn finish(&self, message: &str) -> Result<(String, Option<u64>), SaslFailure> {
        let (rest, proof) = message
            .rsplit_once(",p=")
            .ok_or(SaslFailure::MalformedRequest)?;
        let mut attributes = rest.split(',');
        let channel = value(attributes.next(), "c=")?;
        let nonce = value(attributes.next(), "r=")?;
        let proof = STANDARD
            .decode(proof)
            .map_err(|_| SaslFailure::MalformedRequest)?;

        let auth_message = format!("{},{rest}", self.auth_message);
        let mismatch = match self.is_throttled {
            true => SaslFailure::Throttled,
            false => SaslFailure::NotAuthorized,
        };
        let (credential, token) = self
            .credentials
            .iter()
            .filter(|(_, token)| token.is_some() || !self.is_throttled)
            .find(|(credential, _)| is_valid_proof(credential, &proof, &auth_message))
            .ok_or(mismatch)?;
        if nonce != self.nonce {
            return Err(SaslFailure::NotAuthorized);
        }
        if channel != STANDARD.encode(&self.channel) {
            return Err(SaslFailure::OtherChannel);
        }

        let hash = credential.hash();
        let signature = hash.hmac(credential.server_key(), auth_message.as_bytes());
        Ok((format!("v={}", STANDARD.encode(signature)), token))
    }
}

/// Whether the proof was made with the `ClientKey` whose hash is the `StoredKey`.
fn is_valid_proof(credential: &Credential, proof: &[u8], auth_message: &str) -> bool {
    let hash = credential.hash();
    let stored_key = credential.stored_key();

    let signature = hash.hmac(stored_key, auth_message.as_bytes());
    let client_key: Vec<u8> = signature.iter().zip(proof).map(|(a, b)| a ^ b).collect();
    let key_matches = hash.digest(&client_key).ct_eq(stored_key);
    proof.len() == signature.len() && key_matches.into()
}

fn value<'m>(attribute: Option<&'m str>, name: &str) -> Result<&'m str, SaslFailure> {
    let value = attribute.and_then(|attribute| attribute.strip_prefix(name));
    value.ok_or(SaslFailure::MalformedRequest)
}

/// Decodes a `saslname` attribute, in which `=2C` is a comma and `=3D` an equals sign.
fn sasl_name(attribute: &str, prefix: &str) -> Result<String, SaslFailure> {
    let mut parts = value(Some(attribute), prefix)?.split('=');
    let mut name = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (plain, rest) = match part.split_at_checked(2) {
            Some(("2C", rest)) => (',', rest),
            Some(("3D", rest)) => ('=', rest),
            _ => return Err(SaslFailure::MalformedRequest),
        };
        name.push(plain);
        name.push_str(rest);
    }
    if name.is_empty() {
        Err(SaslFailure::MalformedRequest)
    } else {
        Ok(name)
    }
}

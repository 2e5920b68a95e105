//! FAST token authentication (XEP-0484). The client sends an HMAC of its channel binding data,
//! keyed with the token, so a single message suffices (draft-schmaus-kitten-sasl-ht).

use hearth_base::clock::Timestamp;
use hearth_base::secrets::{ScramHash, Secret};
use hearth_service::auth::ProvedSecret;
use hearth_state::devices::{PresentedToken, Token, TokenBinding};
use subtle::ConstantTimeEq;

use super::{ClaimedAccount, Login, SaslAction, SaslFailure, SaslOffer, SaslState};
use crate::foundations::connection::channel_binding::BindingType;

/// The token mechanisms, strongest first.
const MECHANISMS: [(TokenBinding, &str); 3] = [
    (TokenBinding::Exporter, "HT-SHA-256-EXPR"),
    (TokenBinding::ServerEndPoint, "HT-SHA-256-ENDP"),
    (TokenBinding::Nothing, "HT-SHA-256-NONE"),
];

/// The channel binding of the mechanism with this name.
pub(super) fn mechanism(name: &str) -> Option<TokenBinding> {
    let mut all = MECHANISMS.into_iter();
    all.find_map(|(binding, own)| (own == name).then_some(binding))
}

impl SaslOffer {
    /// Whether tokens with this channel binding can be used on this connection.
    pub(super) fn supports_token(&self, binding: TokenBinding) -> bool {
        self.has_tokens && self.binding_data(binding).is_some()
    }

    /// The names of the available token mechanisms.
    pub(super) fn token_mechanisms(&self) -> impl Iterator<Item = &'static str> {
        let known = MECHANISMS
            .iter()
            .filter(|(binding, _)| self.supports_token(*binding));
        known.map(|(_, name)| *name)
    }

    /// This connection's data for the channel binding, or `None` if it is unavailable.
    fn binding_data(&self, binding: TokenBinding) -> Option<&[u8]> {
        let kind = match binding {
            TokenBinding::Exporter => BindingType::Exporter,
            TokenBinding::ServerEndPoint => BindingType::ServerEndPoint,
            TokenBinding::Nothing => return Some(&[]),
        };
        let found = self.bindings.iter().find(|one| one.kind == kind);
        found.map(|one| &one.data[..])
    }
}

/// The client's proof that it holds a token.
#[derive(Debug)]
pub(super) struct TokenProof {
    binding: TokenBinding,
    channel: Vec<u8>,
    signature: Vec<u8>,
}

impl TokenProof {
    /// If the proof was made with this token, returns the server's proof for the client.
    fn verify(&self, token: &Secret) -> Option<Vec<u8>> {
        let sign = |role: &[u8]| {
            let text = [role, &self.channel].concat();
            ScramHash::Sha256.hmac(token.expose().as_bytes(), &text)
        };
        let is_valid: bool = sign(b"Initiator").ct_eq(&self.signature).into();
        is_valid.then(|| sign(b"Responder"))
    }
}

impl Login {
    /// Handles the initial response of a token mechanism. `None` for any other mechanism.
    pub(super) fn start_fast(
        &mut self,
        name: &str,
        message: &[u8],
    ) -> Option<Result<SaslAction, SaslFailure>> {
        let binding = mechanism(name).filter(|_| self.offer.has_tokens)?;
        let channel = self.offer.binding_data(binding)?.to_vec();
        Some(self.parse_token_proof(binding, channel, message))
    }

    /// Parses the initial response: the username, a NUL byte and the HMAC.
    fn parse_token_proof(
        &mut self,
        binding: TokenBinding,
        channel: Vec<u8>,
        message: &[u8],
    ) -> Result<SaslAction, SaslFailure> {
        let malformed = SaslFailure::MalformedRequest;
        let end = message
            .iter()
            .position(|byte| *byte == 0)
            .ok_or(malformed)?;
        let name = std::str::from_utf8(&message[..end]).map_err(|_| malformed)?;

        let device = self.request.as_ref().and_then(|one| one.device.as_ref());
        let device = device.ok_or(malformed)?.id;
        let (account, name) = self.account(name, None)?;

        let proof = TokenProof {
            binding,
            channel,
            signature: message[end + 1..].into(),
        };
        self.step = SaslState::TokenLookup(proof, account);
        Ok(SaslAction::LookUpTokens { name, device })
    }

    /// Supplies the device's tokens, with their secrets.
    pub(crate) fn tokens(&mut self, tokens: &[(Token, Secret)], now: Timestamp) -> SaslAction {
        let SaslState::TokenLookup(proof, account) = std::mem::take(&mut self.step) else {
            return self.unavailable();
        };
        match self.check_tokens(&proof, account, tokens, now) {
            Ok(next) => next,
            Err(failure) => self.fail(failure),
        }
    }

    fn check_tokens(
        &mut self,
        proof: &TokenProof,
        account: ClaimedAccount,
        tokens: &[(Token, Secret)],
        now: Timestamp,
    ) -> Result<SaslAction, SaslFailure> {
        // A client cannot know that its token was revoked, so this does not count as a failed
        // guess.
        if tokens.is_empty() {
            return Err(SaslFailure::CredentialsExpired);
        }

        let (token, responder_proof) = tokens
            .iter()
            .filter(|(token, _)| token.binding == proof.binding)
            .find_map(|(token, secret)| Some((*token, proof.verify(secret)?)))
            .ok_or(SaslFailure::NotAuthorized)?;
        if token.expires_at <= now {
            return Err(SaslFailure::CredentialsExpired);
        }

        let (Some(user), Some(request)) = (account, &mut self.request) else {
            return Err(SaslFailure::NotAuthorized);
        };

        // The token may be revoked before the login is replicated, so the command carries it.
        let presented = PresentedToken {
            number: token.number,
            count: None,
            invalidate: request.invalidates_token,
        };
        request.used_token = Some(token).filter(|_| !presented.invalidate);
        if let Some(device) = &mut request.device {
            device.presented = Some(presented);
            self.proof.secret = ProvedSecret::FastToken {
                device: device.id,
                number: request.used_token.map(|token| token.number),
            };
        }
        Ok(self.authenticated(user, responder_proof, None))
    }
}

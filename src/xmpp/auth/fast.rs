//! FAST token authentication (XEP-0484). The client sends an HMAC of its channel binding data,
//! keyed with the token, so a single message suffices (draft-schmaus-kitten-sasl-ht).

use hearth_base::clock::Timestamp;
use hearth_base::secrets::{ScramHash, Secret};
use hearth_state::devices::{Shown, Signed, Token};
use subtle::ConstantTimeEq;

use super::{Account, Login, Next, Offer, SaslFailure, Step};
use crate::auth::BindingType;

/// The token mechanisms, strongest first.
const MECHANISMS: [(Signed, &str); 3] = [
    (Signed::Exporter, "HT-SHA-256-EXPR"),
    (Signed::ServerEndPoint, "HT-SHA-256-ENDP"),
    (Signed::Nothing, "HT-SHA-256-NONE"),
];

/// The channel binding of the mechanism with this name.
pub(super) fn mechanism(name: &str) -> Option<Signed> {
    let mut all = MECHANISMS.into_iter();
    all.find_map(|(signed, own)| (own == name).then_some(signed))
}

impl Offer {
    /// Whether tokens with this channel binding can be used on this connection.
    pub(super) fn takes(&self, signed: Signed) -> bool {
        self.has_tokens && self.signed(signed).is_some()
    }

    /// The names of the available token mechanisms.
    pub(super) fn token_mechanisms(&self) -> impl Iterator<Item = &'static str> {
        let known = MECHANISMS.iter().filter(|(signed, _)| self.takes(*signed));
        known.map(|(_, name)| *name)
    }

    /// This connection's data for the channel binding, or `None` if it is unavailable.
    fn signed(&self, signed: Signed) -> Option<&[u8]> {
        let kind = match signed {
            Signed::Exporter => BindingType::Exporter,
            Signed::ServerEndPoint => BindingType::ServerEndPoint,
            Signed::Nothing => return Some(&[]),
        };
        let found = self.bindings.iter().find(|one| one.kind == kind);
        found.map(|one| &one.data[..])
    }
}

/// The client's proof that it holds a token.
#[derive(Debug)]
pub(super) struct Proof {
    signed: Signed,
    channel: Vec<u8>,
    signature: Vec<u8>,
}

impl Proof {
    /// If the proof was made with this token, returns the server's proof for the client.
    fn answer(&self, token: &Secret) -> Option<Vec<u8>> {
        let sign = |who: &[u8]| {
            let text = [who, &self.channel].concat();
            ScramHash::Sha256.hmac(token.expose().as_bytes(), &text)
        };
        let is_right: bool = sign(b"Initiator").ct_eq(&self.signature).into();
        is_right.then(|| sign(b"Responder"))
    }
}

impl Login {
    /// Handles the initial response of a token mechanism. `None` for any other mechanism.
    pub(super) fn token(
        &mut self,
        name: &str,
        message: &[u8],
    ) -> Option<Result<Next, SaslFailure>> {
        let signed = mechanism(name).filter(|_| self.offer.has_tokens)?;
        let channel = self.offer.signed(signed)?.to_vec();
        Some(self.show(signed, channel, message))
    }

    fn show(
        &mut self,
        signed: Signed,
        channel: Vec<u8>,
        message: &[u8],
    ) -> Result<Next, SaslFailure> {
        let malformed = SaslFailure::MalformedRequest;
        let end = message
            .iter()
            .position(|byte| *byte == 0)
            .ok_or(malformed)?;
        let name = std::str::from_utf8(&message[..end]).map_err(|_| malformed)?;
        let device = self.request.as_ref().and_then(|one| one.device.as_ref());
        let device = device.ok_or(malformed)?.id;
        let (account, name) = self.account(name, None)?;
        let proof = Proof {
            signed,
            channel,
            signature: message[end + 1..].into(),
        };
        self.step = Step::Token(proof, account);
        Ok(Next::Tokens { name, device })
    }

    /// Supplies the device's tokens, with their secrets.
    pub fn tokens(&mut self, tokens: &[(Token, Secret)], now: Timestamp) -> Next {
        let Step::Token(proof, account) = std::mem::take(&mut self.step) else {
            return self.unavailable();
        };
        match self.check(&proof, account, tokens, now) {
            Ok(next) => next,
            Err(failure) => self.fail(failure),
        }
    }

    fn check(
        &mut self,
        proof: &Proof,
        account: Account,
        tokens: &[(Token, Secret)],
        now: Timestamp,
    ) -> Result<Next, SaslFailure> {
        // A client cannot know that its token was revoked, so this does not count as a failed
        // guess.
        if tokens.is_empty() {
            return Err(SaslFailure::CredentialsExpired);
        }
        let own = tokens.iter().filter(|(one, _)| one.signed == proof.signed);
        let mut fitting = own.filter_map(|(one, text)| Some((*one, proof.answer(text)?)));
        let (token, answer) = fitting.next().ok_or(SaslFailure::NotAuthorized)?;
        if token.ends <= now {
            return Err(SaslFailure::CredentialsExpired);
        }
        let (Some(user), Some(request)) = (account, &mut self.request) else {
            return Err(SaslFailure::NotAuthorized);
        };
        let shown = Shown {
            number: token.number,
            count: None,
            is_last: request.is_last,
        };
        request.used = Some(token).filter(|_| !shown.is_last);
        if let Some(device) = &mut request.device {
            device.shown = Some(shown);
        }
        Ok(self.proven(user, answer, None))
    }
}

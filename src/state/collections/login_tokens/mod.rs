//! Login tokens and app passwords: additional, expiring passwords that open only XMPP sessions.
//!
//! A token is stored like a password, as SCRAM credentials. They have the salts of the account's own
//! credentials, because SCRAM sends the salt before the server knows which password the client has.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::panic)]
mod tests;

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::Localpart;
use hearth_base::secrets::Verifier;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::cleanups::Slice;
use crate::encoding::{self, DecodeError};
use crate::issuer::{KeyId, Provenance};
use crate::keys::{Digest, Keys};
use crate::limit::Limit;
use crate::util::multimap::MultiMap;
use crate::{Collection, Context, Effect, Exceeded, Output, Records, Refusal, Reply, State};

/// The maximum number of unnamed tokens per account, and of app passwords. A further unnamed token
/// replaces the oldest one; a further app password is refused.
pub(crate) const MAX_PER_USER: Limit = Limit {
    real: 32,
    reduced: 3,
};
/// How many expired tokens of other users each new token removes.
const SWEEP: usize = 4;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoginToken {
    /// See [`Context::new_id`].
    pub id: u64,
    /// A token with a name is an app password.
    pub name: Option<Arc<str>>,
    pub created: Timestamp,
    pub expires: Timestamp,
    /// For SCRAM.
    pub verifier: Verifier,
    /// For PLAIN. The token is random, so a fast hash is enough.
    pub digest: Digest,
    /// Its issuer has the name of that time. `None` if it was issued before format 4.
    #[serde(with = "Since::<4>")]
    pub provenance: Option<Provenance>,
}

impl LoginToken {
    /// Whether the API key that has issued it is suspended.
    pub fn is_suspended(&self, keys: &Keys) -> bool {
        // That key is the last one of the chain.
        self.issuing_keys().last().is_some_and(|id| {
            keys.get(&id.name)
                .is_some_and(|key| key.created == id.created && key.is_paused)
        })
    }

    fn issuing_keys(&self) -> Arc<[KeyId]> {
        let keys = self
            .provenance
            .as_ref()
            .map(|provenance| Arc::clone(&provenance.keys));
        keys.unwrap_or_default()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Replies with the token's id ([`Reply::Number`]).
    #[serde(serialize_with = "Since::<3>::variant")]
    Issue(Box<NewToken>),
    /// Also ends the sessions that logged in with the tokens.
    #[serde(serialize_with = "Since::<3>::variant")]
    Revoke(Revocation),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewToken {
    pub user: Localpart,
    /// The credentials of the account that the token's salts were taken from.
    pub account: Verifier,
    pub name: Option<Arc<str>>,
    pub lifetime_ms: u64,
    pub verifier: Verifier,
    pub digest: Digest,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revocation {
    pub user: Localpart,
    /// `None` for all of them.
    pub id: Option<u64>,
}

impl Command {
    pub(crate) fn user(&self) -> &Localpart {
        match self {
            Self::Issue(new) => &new.user,
            Self::Revoke(revocation) => &revocation.user,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct LoginTokens {
    /// Oldest first.
    by_user: OrdMap<Localpart, Arc<Vec<LoginToken>>>,
    /// When each user's first token expires. Derived from `by_user`.
    by_expiry: OrdSet<(Timestamp, Localpart)>,
    /// The users who have tokens from each API key. Derived too.
    by_key: MultiMap<KeyId, Localpart>,
}

impl LoginTokens {
    /// The tokens of a user that are valid at this time, oldest first.
    pub fn of(&self, user: &Localpart, at: Timestamp) -> impl Iterator<Item = &LoginToken> {
        let tokens = self.stored(user).iter();
        tokens.filter(move |token| at < token.expires)
    }

    /// The API keys that have issued a token, which may have expired. `None` if it has been revoked.
    pub(crate) fn issuing_keys(&self, user: &Localpart, id: u64) -> Option<Arc<[KeyId]>> {
        let token = self.stored(user).iter().find(|token| token.id == id);
        token.map(LoginToken::issuing_keys)
    }

    fn stored(&self, user: &Localpart) -> &[LoginToken] {
        self.by_user.get(user).map_or(&[], |tokens| &tokens[..])
    }

    fn replace(&mut self, user: &Localpart, tokens: Vec<LoginToken>) {
        let first_expiry = |tokens: &[LoginToken]| tokens.iter().map(|token| token.expires).min();
        if let Some(expiry) = first_expiry(self.stored(user)) {
            self.by_expiry.remove(&(expiry, user.clone()));
            for token in self.by_user.remove(user).iter().flat_map(|all| all.iter()) {
                token
                    .issuing_keys()
                    .iter()
                    .for_each(|key| self.by_key.remove(key, user));
            }
        }
        if let Some(expiry) = first_expiry(&tokens) {
            self.by_expiry.insert((expiry, user.clone()));
            for token in &tokens {
                for key in token.issuing_keys().iter() {
                    self.by_key.insert(key.clone(), user.clone());
                }
            }
            self.by_user.insert(user.clone(), Arc::new(tokens));
        }
    }

    fn issue(&mut self, cx: &Context, new: NewToken) -> Result<Output, Refusal> {
        let mut tokens: Vec<LoginToken> = self.of(&new.user, cx.at).cloned().collect();
        let is_alike = |token: &LoginToken| token.name.is_some() == new.name.is_some();
        let is_full = tokens.iter().filter(|token| is_alike(token)).count() >= MAX_PER_USER.get();
        if is_full && new.name.is_some() {
            return Err(Refusal::TooMany(Exceeded::AppPasswords));
        }
        if let Some(oldest) = tokens.iter().position(is_alike).filter(|_| is_full) {
            tokens.remove(oldest);
        }
        tokens.push(LoginToken {
            id: cx.new_id(),
            name: new.name,
            created: cx.at,
            expires: Timestamp(cx.at.0.saturating_add_unsigned(new.lifetime_ms)),
            verifier: new.verifier,
            digest: new.digest,
            provenance: cx.provenance.clone(),
        });
        self.replace(&new.user, tokens);
        self.sweep(cx.at);
        Ok(Output {
            reply: Some(Reply::Number(cx.new_id())),
            ..Output::default()
        })
    }

    fn sweep(&mut self, at: Timestamp) {
        let due = self.by_expiry.iter().take(SWEEP);
        let due: Vec<_> = due.filter(|(expiry, _)| *expiry <= at).cloned().collect();
        for (_, user) in due {
            self.replace(&user, self.of(&user, at).cloned().collect());
        }
    }

    /// Revokes one slice of the tokens that an API key has issued.
    fn revoke_issued(&mut self, cx: &Context, key: KeyId) -> Output {
        let mut slice = Slice::new(cx);
        for user in slice.take(self.by_key.get(&key).cloned(), |_| 0) {
            let kept = self.stored(&user).iter();
            let kept = kept.filter(|token| !token.issuing_keys().contains(&key));
            self.replace(&user, kept.cloned().collect());
        }
        slice.finish_with(Effect::RevocationPending(key), Output::default())
    }

    /// A session outlives its token, so the effect is needed even if the token is gone.
    fn revoke(&mut self, Revocation { user, id }: Revocation) -> Output {
        let is_kept = |token: &&LoginToken| id.is_some_and(|id| token.id != id);
        let kept = self.stored(&user).iter().filter(is_kept).cloned().collect();
        self.replace(&user, kept);
        Output::with_effect(Effect::LoginTokensRevoked { user, id })
    }
}

impl Collection for LoginTokens {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let user = command.user().clone();
        let account = state.users.get(&user);
        let account = account.ok_or_else(|| Refusal::UserNotFound(user.to_string()))?;
        let is_known = |id: u64| {
            let mut sessions = state.sessions.of(&user);
            self.stored(&user).iter().any(|token| token.id == id)
                || sessions.any(|session| session.login_token == Some(id))
        };
        match command {
            Command::Issue(_) if state.lockouts.contains(&user) => {
                Err(Refusal::UserLocked(user.to_string()))
            }
            Command::Issue(new) if new.account != account.verifier => {
                Err(Refusal::CredentialsChanged)
            }
            Command::Issue(new) => self.issue(cx, *new),
            Command::Revoke(Revocation { id: Some(id), .. }) if !is_known(id) => {
                Err(Refusal::LoginTokenNotFound(id))
            }
            Command::Revoke(revocation) => Ok(self.revoke(revocation)),
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::UserLocked(user)
            | Effect::PasswordChanged(user)
            | Effect::IdentityUnbound(user)
            | Effect::UserDeleted(user)
            | Effect::UserRenamed { from: user, .. }
                if cx.rules().has_login_tokens() =>
            {
                self.revoke(Revocation { user, id: None })
            }
            Effect::UserLoggedOut(user) if cx.rules().signs_out_everywhere() => {
                self.revoke(Revocation { user, id: None })
            }
            Effect::IssuedTokensRevoked(key) => self.revoke_issued(cx, key),
            // Whoever could issue tokens for a user must not become an administrator with them.
            Effect::AdminsChanged { before, after } if cx.rules().has_login_tokens() => {
                let promoted = after.iter().filter(|jid| !before.contains(jid));
                let mut output = Output::default();
                for user in promoted.filter_map(|jid| jid.local_user(&cx.domain)) {
                    output.append(self.revoke(Revocation { user, id: None }));
                }
                output
            }
            Effect::AdminAppointed(user) => self.revoke(Revocation { user, id: None }),
            _ => Output::default(),
        }
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.by_user.iter().map(|entry| encoding::record(&entry)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (user, tokens): (Localpart, Vec<LoginToken>) = encoding::decode(record)?;
        self.replace(&user, tokens);
        Ok(())
    }
}

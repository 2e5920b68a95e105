//! Draws the operations that issue and revoke API keys and logins.

use super::{Generator, KEY, KEY_SCOPES, Phase};
use crate::access::operation::{Interface, Issued, KEYS, Name, Operation, Role, Scopes};

/// With these, a key can make others.
const ISSUER_SCOPES: Scopes = &["users:read", "keys:write"];

impl Generator {
    pub(super) fn keys(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let (user, other) = self.pair();
        let secret = self.secret();
        let scopes = self.rng.pick(&KEY_SCOPES);
        let overlaps = self.chance(2);

        match phase {
            Phase::Grant => vec![CreateKey(KEY, Some(user), scopes, secret)],
            Phase::Restrict => vec![
                Lock(user),
                Revoke(user),
                EditKey(KEY, scopes),
                RotateKey(KEY, Some(other), overlaps, secret),
                WaitDays(4),
            ],
            Phase::Delete => vec![
                DeleteKey(KEY, Issued::Suspended),
                DeleteUser(user),
                Lock(user),
                Lock(other),
            ],
            _ => vec![
                EditKey(KEY, scopes),
                RotateKey(KEY, None, overlaps, secret),
                CreateKey(KEY, None, scopes, secret),
                TakeOverKey(KEY),
                Grant(user, Role::Delegate),
            ],
        }
    }

    pub(super) fn logins(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let user = self.user();
        let secret = self.secret();
        let interface = self.rng.pick(&[Interface::Api, Interface::Console]);

        match phase {
            Phase::Grant => vec![
                SignIn(user, secret),
                SignIn(user, secret),
                IssueToken(user, secret),
                IssueAppPassword(user, secret),
            ],
            Phase::Restrict => vec![
                SignOut(user, interface),
                SignOut(user, interface),
                SetPassword(user, secret),
                RevokeTokens(user),
                RevokeDevices(user),
                Revoke(user),
            ],
            Phase::Delete => vec![
                SignOut(user, interface),
                ReplacePassword(user, secret, interface),
                Lock(user),
                DeleteUser(user),
            ],
            _ => vec![
                SignIn(user, secret),
                SignIn(user, secret),
                Unlock(user),
                CreateUser(user, secret),
            ],
        }
    }

    pub(super) fn issuers(&mut self, phase: Phase) -> Vec<Operation> {
        use Operation::*;
        let (user, other) = self.pair();
        let (issuer, issued) = (self.preferring_first(&KEYS[..2]), self.rng.pick(&KEYS[1..]));
        let key = self.rng.pick(&KEYS);

        match phase {
            Phase::Grant => vec![self.issue(issued)],
            Phase::Restrict => vec![
                DeleteKey(issuer, Issued::Suspended),
                DeleteUser(user),
                RotateKey(
                    key,
                    self.rng.pick(&[None, Some(other)]),
                    self.chance(2),
                    self.secret(),
                ),
                EditKey(key, self.rng.pick(&[ISSUER_SCOPES, KEY_SCOPES[0]])),
            ],
            Phase::Delete => vec![
                DeleteKey(issuer, Issued::Suspended),
                DeleteKey(issuer, self.rng.pick(&[Issued::Kept, Issued::Revoked])),
                DeleteUser(user),
                self.rng.pick(&[DeleteUserKeepingKeys, Erase, Lock])(user),
            ],
            _ => vec![
                TakeOverKey(key),
                TakeOverKey(issued),
                CreateKey(issuer, None, ISSUER_SCOPES, self.secret()),
                CreateUser(user, self.secret()),
                RotateKey(key, None, false, self.secret()),
            ],
        }
    }

    /// A user makes the first key, and each key the next.
    pub(super) fn issue(&mut self, key: Name) -> Operation {
        let earlier = KEYS.into_iter().take_while(|own| *own != key).last();
        let sender = earlier.unwrap_or_else(|| self.user());
        Operation::CreateKey(key, Some(sender), ISSUER_SCOPES, self.secret())
    }
}

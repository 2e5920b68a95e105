//! Binds an API key to the delegated administrators who know its secret.
//!
//! The key loses any permission that they lose, and is suspended while they are locked. If their role ends, it stays
//! suspended until an administrator takes it over. Only that frees it from them, or the deletion of their account
//! by an administrator who asks to keep its keys.

use hearth_base::jid::Localpart;

use super::{Key, Keys};
use crate::{Authority, Context, Effect, State};

/// A key has at most two valid secrets.
const ROTATORS_MAX: usize = 2;

impl Key {
    /// The delegated administrators who know one of its secrets.
    pub fn holders(&self) -> impl Iterator<Item = &Localpart> {
        self.by.iter().chain(&self.rotated_by)
    }

    fn is_bound_to(&self, user: &Localpart) -> bool {
        self.holders().any(|holder| holder == user)
    }

    /// Makes the key expire with the first role of a holder, at the latest.
    pub(super) fn expire_with_holders(&mut self, state: &State) {
        let role_end = |holder: &Localpart| state.users.get(holder)?.permissions.as_ref()?.expires;

        if let Some(end) = self.holders().filter_map(role_end).min() {
            self.permissions.expire(end);
        }
    }

    /// Frees the key from its holders, so that a later account with such a name inherits nothing.
    pub(super) fn detach(&mut self, is_paused: bool) {
        self.by = None;
        self.rotated_by.clear();
        self.is_paused = is_paused;
    }

    /// Binds the key to whoever has rotated it too. Its holder stays.
    pub(super) fn add_rotator(&mut self, rotator: Option<Localpart>, has_overlap: bool) {
        if !has_overlap {
            self.rotated_by.clear();
        }

        if let Some(user) = rotator.filter(|user| self.by.as_ref() != Some(user)) {
            self.rotated_by.retain(|earlier| *earlier != user);
            self.rotated_by.insert(0, user);
            self.rotated_by.truncate(ROTATORS_MAX);
        }
    }

    /// Whether an older format has made the key expire, or may have, because its holder's role ended.
    fn has_expired_with_holder(&self, cx: &Context) -> bool {
        let issuer = self.issuer().map(|issuer| &issuer.authority);
        let had_holder = matches!(
            issuer,
            Some(Authority::DelegatedAdmin(_) | Authority::Deleted)
        );
        had_holder && self.by.is_none() && self.permissions.is_expired(cx.at)
    }
}

impl Keys {
    pub(super) fn follow_holders(&mut self, cx: &Context, effect: &Effect) {
        match effect {
            Effect::PermissionsGranted { user, permissions } => self.change_where(
                |key| key.is_bound_to(user),
                |key| key.permissions.restrict_to(permissions, cx.at),
            ),
            Effect::UserLocked(user) => {
                self.change_where(
                    |key| key.by.as_ref() == Some(user),
                    |key| key.is_paused = true,
                );
                // One flag cannot say whose unlocking would resume the key.
                self.change_where(|key| key.rotated_by.contains(user), |key| key.detach(true));
            }
            Effect::UserUnlocked(user) => {
                self.change_where(
                    |key| key.by.as_ref() == Some(user),
                    |key| key.is_paused = false,
                );
            }
            Effect::UserRenamed { from, to } => self.change_where(
                |key| key.is_bound_to(from),
                |key| {
                    let holders = key.by.iter_mut().chain(&mut key.rotated_by);
                    holders
                        .filter(|name| *name == from)
                        .for_each(|name| name.clone_from(to));
                },
            ),

            Effect::KeysKept(user) => self.change_where(
                |key| key.is_bound_to(user),
                |key| {
                    key.rotated_by.retain(|rotator| rotator != user);
                    // While a key has this holder, only their lockout can have suspended it.
                    if key.by.take_if(|holder| *holder == *user).is_some() {
                        key.is_paused = false;
                    }
                },
            ),
            Effect::UserDeleted(user) | Effect::DelegationRevoked(user) => {
                self.end_held_by(cx, user)
            }
            // An administrator who was a delegated administrator before has lost that role too.
            Effect::AdminsChanged { before, after } => {
                let removed = before.iter().filter(|jid| !after.contains(jid));
                let removed = removed.filter_map(|jid| jid.local_user(&cx.domain));
                removed.for_each(|user| self.end_held_by(cx, &user));
            }

            Effect::FormatRaised { from, to }
                if to.keeps_key_holders() && !from.keeps_key_holders() =>
            {
                self.change_where(
                    |key| key.has_expired_with_holder(cx),
                    |key| key.detach(true),
                );
            }
            _ => {}
        }
    }

    /// Before format 6, such a key expires instead.
    fn end_held_by(&mut self, cx: &Context, user: &Localpart) {
        let suspends = cx.rules().keeps_key_holders();

        self.change_where(
            |key| key.is_bound_to(user),
            |key| {
                key.detach(suspends);
                if !suspends {
                    key.permissions.expire(cx.at);
                }
            },
        );
    }
}

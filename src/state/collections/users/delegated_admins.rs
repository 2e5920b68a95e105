//! Delegated and limited administrators: users whose account holds their [`Permissions`].

use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};
use serde::{Deserialize, Serialize};

use super::{Changes, User, Users};
use crate::permissions::Permissions;
use crate::{Authority, Context, Effect, Output, Refusal, State, reach};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Delegation {
    /// A local user.
    pub jid: BareJid,
    /// `None` revokes all permissions.
    pub permissions: Option<Permissions>,
}

impl Users {
    /// All delegated and limited administrators, ordered by username.
    pub fn delegated_admins(&self) -> impl Iterator<Item = (&Localpart, &Arc<Permissions>)> {
        let names = self.by_name.delegated_admins();
        names.filter_map(|name| Some((name, self.get(name)?.permissions.as_ref()?)))
    }

    /// The limits of an administrator who has any. They may have expired.
    pub fn limited_admin(&self, name: &Localpart) -> Option<&Permissions> {
        if !self.by_name.has_permissions(name) {
            return None;
        }

        let permissions = self.get(name)?.permissions.as_deref();
        permissions.filter(|permissions| permissions.administrator)
    }

    pub(super) fn delegate(
        &mut self,
        cx: &Context,
        Delegation { jid, permissions }: Delegation,
        state: &State,
    ) -> Result<Output, Refusal> {
        let username = jid.local_user(&cx.domain);
        let username = username.ok_or_else(|| Refusal::UserNotFound(jid.to_string()))?;
        let mut user = self.changed(cx, &username, Changes::default())?;
        if state.properties.is_admin(&username, &cx.domain) {
            return Err(Refusal::IsAdministrator(username.to_string()));
        }

        let ending = self.delegation_ending(cx, &username);
        let limits = self.limited_admin(&username);
        let was_administrator = limits.is_some_and(|limits| !limits.is_expired(cx.at));
        user.permissions = permissions.map(Arc::new);
        let permissions = user.permissions.clone();
        self.by_name.insert(username.clone(), Arc::new(user));

        let effects = match permissions {
            None => ending
                .into_iter()
                .chain([Effect::DelegationRevoked(username)])
                .collect(),
            Some(permissions) => {
                let is_appointed = permissions.administrator && !was_administrator;
                let appointed = is_appointed.then(|| Effect::AdminAppointed(username.clone()));
                let granted = Effect::PermissionsGranted {
                    user: username,
                    permissions,
                };
                [granted].into_iter().chain(appointed).collect()
            }
        };
        Ok(Output {
            effects,
            ..Output::default()
        })
    }

    pub(super) fn delegation_ending(&self, cx: &Context, username: &Localpart) -> Option<Effect> {
        let permissions = self.get(username)?.permissions.as_deref();
        reach::ending(cx, Authority::DelegatedAdmin(username.clone()), permissions)
    }

    /// Drops the scopes and limits of a user who has become an administrator without any.
    pub(super) fn promote(&mut self, username: &Localpart) {
        let user = self.get(username).filter(|user| user.permissions.is_some());
        let Some(user) = user.cloned() else {
            return;
        };
        let user = User {
            permissions: None,
            ..Arc::unwrap_or_clone(user)
        };
        self.by_name.insert(username.clone(), Arc::new(user));
    }
}

//! Delegated administrators: users with a subset of an administrator's permissions.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};
use serde::{Deserialize, Serialize};

use super::{Changes, User, Users};
use crate::permissions::Rights;
use crate::{Context, Effect, Facts, Output, Question, Refusal};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trust {
    /// A local user.
    pub jid: BareJid,
    /// `None` revokes all permissions.
    pub rights: Option<Rights>,
}

impl Users {
    /// All delegated administrators, ordered by username.
    pub fn assistants(&self) -> impl Iterator<Item = (&Localpart, &Arc<Rights>)> {
        let names = self.by_name.assistants();
        names.filter_map(|name| Some((name, self.get(name)?.rights.as_ref()?)))
    }

    pub(super) fn entrust(
        &mut self,
        cx: &Context,
        Trust { jid, rights }: Trust,
        facts: &Facts,
    ) -> Result<Output, Refusal> {
        let username = jid.local_user(&cx.domain);
        let username = username.ok_or_else(|| Refusal::UserNotFound(jid.to_string()))?;
        let mut user = self.changed(cx, &username, Changes::default())?;
        if facts.is(&Question::IsAdmin(jid)) {
            return Err(Refusal::IsAdministrator(username.to_string()));
        }
        user.rights = rights.map(Arc::new);
        let rights = user.rights.clone();
        self.by_name.insert(username.clone(), Arc::new(user));
        Ok(Output::with_effect(match rights {
            None => Effect::Dismissed(username),
            Some(rights) => Effect::Entrusted {
                user: username,
                rights,
            },
        }))
    }

    /// Drops the delegated permissions of a user who has become a full administrator.
    pub(super) fn promote(&mut self, username: &Localpart) {
        let user = self.get(username).filter(|user| user.rights.is_some());
        let Some(user) = user.cloned() else {
            return;
        };
        let user = User {
            rights: None,
            ..Arc::unwrap_or_clone(user)
        };
        self.by_name.insert(username.clone(), Arc::new(user));
    }
}

//! Assistants: users who can do a part of what administrators can do.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Changes, User, Users};
use crate::base::jid::{BareJid, Localpart};
use crate::state::rights::Rights;
use crate::state::{Context, Effect, Facts, Output, Question, Refusal};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trust {
    /// A user of this server.
    pub jid: BareJid,
    /// `None` takes all away.
    pub rights: Option<Rights>,
}

impl Users {
    /// All assistants, by name.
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

    /// Who becomes an administrator is no assistant any more.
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

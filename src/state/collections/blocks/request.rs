//! What a client can do to its privacy lists, and when that conflicts with the user's other sessions
//! (XEP-0016 §2.4 to §2.8).

use std::sync::Arc;

use hearth_base::jid::Jid;
use serde::{Deserialize, Serialize};

use super::{Blocks, List};
use crate::sessions::Session;
use crate::{Context, Effect, Event, Output, Refusal, State};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// The full JID of the requesting session.
    pub jid: Jid,
    pub serial: u64,
    pub change: Change,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Creates or replaces a list. A list without items removes it.
    Put(Arc<str>, List),
    /// Sets or declines the default list of the account.
    SetDefault(Option<Arc<str>>),
    /// Sets or declines the active list of the session.
    Activate(Option<Arc<str>>),
}

impl Blocks {
    pub(super) fn change(
        &mut self,
        cx: &Context,
        request: Request,
        state: &State,
    ) -> Result<Output, Refusal> {
        let Request {
            jid,
            serial,
            change,
        } = request;
        let owner = jid.bare.local_user(&cx.domain);
        let owner = owner.filter(|name| state.users.contains(name));
        let owner = owner.ok_or_else(|| Refusal::UserNotFound(jid.bare.to_string()))?;
        let sessions = state.sessions.of(&owner).map(Arc::as_ref);
        let (own, others): (Vec<&Session>, Vec<&Session>) =
            sessions.partition(|one| one.serial == serial && one.jid == jid);
        if own.is_empty() {
            return Err(Refusal::SessionNotFound(jid.to_string()));
        }
        let mut lists = self.copy_of(&owner);
        let needed = match &change {
            Change::Put(name, list) => list.items().is_empty().then_some(name),
            Change::SetDefault(name) | Change::Activate(name) => name.as_ref(),
        };
        if let Some(name) = needed.filter(|name| lists.get(name).is_none()) {
            return Err(Refusal::PrivacyListNotFound(name.to_string()));
        }
        match change {
            Change::Put(name, list) => {
                let uses_it = |one: &&Session| lists.effective_name(Some(one)) == Some(&name);
                if list.items().is_empty() && others.iter().any(uses_it) {
                    return Err(Refusal::PrivacyListInUse(name.to_string()));
                }
                lists.put(name, list);
            }
            Change::SetDefault(name) => {
                let replaced = lists
                    .default_name()
                    .filter(|old| name.as_ref() != Some(old));
                let is_in_use = others.iter().any(|one| one.privacy_list.is_none());
                if let Some(replaced) = replaced.filter(|_| is_in_use) {
                    return Err(Refusal::PrivacyListInUse(replaced.to_string()));
                }
                lists.set_default(name);
            }
            Change::Activate(name) => {
                let edited = Vec::new();
                return Ok(Output {
                    events: vec![Event::PrivacyChanged { owner, edited }],
                    ..Output::with_effect(Effect::PrivacyListActivated { jid, name })
                });
            }
        }
        self.commit_within_limits(cx, owner, lists)
    }
}

//! Explains why a user can or cannot log in, join a room or reach an address.
//!
//! Nothing here repeats a rule. A session is opened and joins the room in a dry run, the nodes' own throttles are asked,
//! and contact is checked by [`check_contact`]. This module only words the outcomes.

mod decision;
mod login;
mod room;

use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};
use hearth_base::scopes::Area;
use hearth_state::State;
use hearth_state::rooms::Address;

pub use self::decision::{Cause, Decision, UserExplanation};
pub use self::login::lock_reason;
pub use self::room::source;
use crate::accounts::sessions::SessionManager;
use crate::chat::communication_rules::{Explanation, check_contact};
use crate::chat::rooms::RoomManager;
use crate::common::domains::{DomainOwner, owner};
use crate::{Backend, Caller, ServiceError};

/// What is asked besides the login.
#[derive(Clone, Debug, Default)]
pub struct Question {
    pub room: Option<Address>,
    pub to: Option<BareJid>,
    /// The IP address of the user's client.
    pub address: Option<IpAddr>,
}

pub struct Explainer {
    backend: Arc<Backend>,
    rooms: Arc<RoomManager>,
    sessions: Arc<SessionManager>,
}

impl Explainer {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        rooms: &Arc<RoomManager>,
        sessions: &Arc<SessionManager>,
    ) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            rooms: Arc::clone(rooms),
            sessions: Arc::clone(sessions),
        })
    }

    /// The answers name the user's groups and the rules, so the caller must be allowed to read those.
    ///
    /// # Errors
    /// The user or the recipient has no account.
    pub async fn user(
        &self,
        caller: &Caller,
        state: &State,
        name: &Localpart,
        question: Question,
    ) -> Result<UserExplanation, ServiceError> {
        state.users.check_exists(name)?;
        let (login, failed_logins) = self.login(caller, state, name, question.address).await?;

        let mut room = None;
        if let Some(address) = question.room {
            room = Some(self.room(caller, state, name, address).await?);
        }

        let mut contact = None;
        if let Some(to) = question.to {
            let checked = check_contact(
                state,
                self.backend.domain(),
                caller,
                self.backend.jid(name),
                to,
            )?;
            contact = Some(self.contact(state, &checked, &login));
        }

        Ok(UserExplanation {
            username: name.to_string(),
            login,
            failed_logins,
            room,
            contact,
            blocklists_consulted: caller.has_scope(Area::Privacy.read()),
        })
    }

    fn contact(&self, state: &State, checked: &Explanation, login: &Decision) -> Decision {
        // Any other obstacle to a login leaves the open sessions alone.
        if login.cause == Cause::Lock {
            return login.clone();
        }

        let mut decision = Decision::from(checked);
        if decision.allowed
            && owner(state, self.backend.domain(), checked.to.domain()) == DomainOwner::Rooms
        {
            decision.add_note("The room's bans and settings were not considered. Check whether the user can join it.");
        }

        let recipient = checked.to.local_user(self.backend.domain());
        if decision.allowed && recipient.is_some_and(|name| state.lockouts.contains(&name)) {
            decision.add_note("The recipient's account is locked, so they cannot read the message until it is unlocked.");
        }
        decision
    }
}

impl Decision {
    /// What the communication rules and the federation settings decide.
    fn of_rules(checked: &Explanation) -> Self {
        let cause = match (checked.is_allowed, checked.rule) {
            (_, Some(_)) => Cause::Rule,
            (true, None) => Cause::Default,
            (false, None) => Cause::Routing,
        };

        Self {
            allowed: checked.is_allowed,
            rule: checked.rule,
            ..Self::allow(cause, &checked.reason)
        }
    }
}

impl From<&Explanation> for Decision {
    fn from(checked: &Explanation) -> Self {
        match checked.is_allowed && checked.is_blocked() {
            true => Self::deny(Cause::Blocklist, checked.text()),
            false => Self {
                reason: checked.text(),
                ..Self::of_rules(checked)
            },
        }
    }
}

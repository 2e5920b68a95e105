//! Read-only administrative commands.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_service::ServiceError;
use hearth_service::rosters;
use hearth_state::sessions::{Session, Show};
use hearth_state::{Refusal, State};
use hearth_xml::Element;
use hearth_xml::forms::{Submitted, result_form};

use super::catalog::UserCategory;
use super::{ADMIN_FORM_TYPE, IqRequest, IqResult, missing};
use crate::foundations::stanza_error::StanzaError;
use crate::protocols::roster;

/// The maximum number of users in one response.
const LISTED_MAX: usize = 10_000;

impl UserCategory {
    fn list(self) -> &'static str {
        match self {
            Self::Registered => "registereduserjids",
            Self::Disabled => "disableduserjids",
            Self::Online => "onlineuserjids",
            Self::Active => "activeuserjids",
            Self::Idle => "idleuserjids",
        }
    }

    fn count_field(self) -> &'static str {
        match self {
            Self::Registered => "registeredusersnum",
            Self::Disabled => "disabledusersnum",
            Self::Online => "onlineusersnum",
            Self::Active => "activeusersnum",
            Self::Idle => "idleusersnum",
        }
    }

    /// The users in this category, ordered by name.
    fn of(self, state: &State) -> Box<dyn Iterator<Item = Localpart> + '_> {
        let registered = state.users.after(None).map(|(name, _)| name.clone());
        match self {
            Self::Registered => Box::new(registered),
            Self::Disabled => Box::new(registered.filter(|name| state.lockouts.contains(name))),
            Self::Online => Box::new(online(state).map(|(name, _)| name)),
            Self::Active | Self::Idle => {
                let matches_category = move |is_active: bool| is_active == (self == Self::Active);
                let online =
                    online(state).filter(move |(_, is_active)| matches_category(*is_active));
                Box::new(online.map(|(name, _)| name))
            }
        }
    }
}

/// The online users, and whether each has an active session.
fn online(state: &State) -> impl Iterator<Item = (Localpart, bool)> {
    let is_active = |one: &Arc<Session>| {
        let presence = &one.presence;
        presence.available && !matches!(presence.show, Show::Away | Show::Xa)
    };
    // The sessions of one user are adjacent.
    let mut sessions = state.sessions.iter().peekable();
    std::iter::from_fn(move || {
        let first = sessions.next()?;
        let mut is_used = is_active(first);
        while let Some(next) = sessions.next_if(|next| next.jid.bare == first.jid.bare) {
            is_used |= is_active(next);
        }
        Some((first.to_username()?, is_used))
    })
}

impl IqRequest<'_> {
    pub(super) fn list(&self, category: UserCategory, submitted: Submitted<'_>) -> Element {
        let max_items = submitted
            .first("max_items")
            .and_then(|max_items| max_items.parse().ok());
        let state = self.session.service().local();
        let names = category
            .of(&state)
            .take(LISTED_MAX.min(max_items.unwrap_or(LISTED_MAX)));
        let addresses = names.map(|name| self.session.account(&name).to_string());
        result_form(
            ADMIN_FORM_TYPE,
            [(category.list(), "jid-multi", addresses.collect())],
        )
    }

    pub(super) fn count(&self, category: UserCategory) -> Element {
        let state = self.session.service().local();
        let count = match category {
            UserCategory::Registered => state.users.len(),
            _ => category.of(&state).count(),
        };
        let count = vec![count.to_string()];
        result_form(
            ADMIN_FORM_TYPE,
            [(category.count_field(), "text-single", count)],
        )
    }

    pub(super) fn roster_of(&self, submitted: Submitted<'_>) -> IqResult {
        let (user, state) = (self.first_user(submitted)?, self.session.service().local());
        let address = self.session.account(&user);
        let shown = vec![address.to_string()];
        let report = result_form(ADMIN_FORM_TYPE, [("accountjids", "jid-multi", shown)]);
        Ok(Some(report.with_child(roster::list(
            &self.session.server.rosters,
            &state,
            self.session.service().domain(),
            &address,
        ))))
    }

    /// When the newest session started, or else when the last one ended. Empty for a user who has
    /// never logged in.
    pub(super) fn last_login(&self, submitted: Submitted<'_>) -> IqResult {
        let (user, state) = (self.first_user(submitted)?, self.session.service().local());
        let open = state.sessions.of(&user).map(|session| session.opened).max();
        let last = open.or_else(|| state.sessions.last_seen(&user));
        let last = last.map(Timestamp::to_stamp);
        let address = self.session.account(&user).to_string();
        let fields = [
            ("accountjids", "jid-multi", vec![address]),
            ("lastlogin", "text-single", last.into_iter().collect()),
        ];
        Ok(Some(result_form(ADMIN_FORM_TYPE, fields)))
    }

    pub(super) fn statistics(&self, submitted: Submitted<'_>) -> IqResult {
        let (user, state) = (self.first_user(submitted)?, self.session.service().local());
        let sessions: Vec<_> = state.sessions.of(&user).collect();
        let addresses = sessions.iter().filter_map(|one| one.address);
        let resources = sessions.iter().filter_map(|one| one.jid.resource.as_ref());
        let account = self.session.account(&user);
        let contacts = rosters::contacts(&state, self.session.service().domain(), &account).count();
        let fields = [
            (
                "accountjids",
                "jid-multi",
                vec![self.session.account(&user).to_string()],
            ),
            (
                "ipaddresses",
                "list-multi",
                addresses.map(|one| one.to_string()).collect(),
            ),
            ("rostersize", "text-single", vec![contacts.to_string()]),
            (
                "onlineresources",
                "text-multi",
                resources.map(ToString::to_string).collect(),
            ),
        ];
        Ok(Some(result_form(ADMIN_FORM_TYPE, fields)))
    }

    /// The account that a report is about, which must exist.
    fn first_user(&self, submitted: Submitted<'_>) -> Result<Localpart, StanzaError> {
        let user = self.users(submitted)?.into_iter().next();
        let user = user.ok_or_else(|| missing("user JID"))?;
        match self.session.service().local().users.contains(&user) {
            true => Ok(user),
            false => Err(ServiceError::Refused(Refusal::UserNotFound(user.to_string())).into()),
        }
    }
}

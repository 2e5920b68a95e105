//! User search for XMPP clients (XEP-0055), within the limits set by system properties.
//!
//! COMPAT(openfire): the properties are those of its search plugin.

use std::sync::Arc;

use hearth_base::jid::{BareJid, Localpart};
use hearth_state::State;
use hearth_state::groups::Group;
use hearth_state::users::User;

use crate::accounts::users::lookup::SearchTerms;
use crate::common::properties::search_field::Field;
use crate::common::properties::{SEARCH_EXCLUDED, SEARCH_GROUP_ONLY};
use crate::common::reach::reach_from;

/// The fields that clients may search and see.
pub fn fields(state: &State) -> Vec<Field> {
    let excluded = SEARCH_EXCLUDED.get(state);
    let is_allowed = |field: &Field| {
        let mut excluded = excluded.iter();
        !excluded.any(|name| name.eq_ignore_ascii_case(field.as_str()))
    };
    Field::ALL.into_iter().filter(is_allowed).collect()
}

/// Words that must occur in the given fields.
#[derive(Clone, Debug)]
pub struct Condition {
    pub fields: Vec<Field>,
    pub words: SearchTerms,
}

/// A user search query.
#[derive(Clone, Debug)]
pub struct UserSearch {
    /// The searching user.
    pub by: BareJid,
    /// All conditions must match.
    pub conditions: Vec<Condition>,
}

impl UserSearch {
    /// The matching users, ordered by username. Those who are locked out, or whom the searching user may not contact,
    /// are excluded.
    pub fn run<'s>(
        &'s self,
        state: &'s State,
    ) -> impl Iterator<Item = (&'s Localpart, &'s Arc<User>)> {
        let (allowed, domain) = (fields(state), self.by.to_domain());
        let groups = SEARCH_GROUP_ONLY.get(state).then(|| self.groups(state));
        let reach = reach_from(state, &domain, &self.by);
        let is_visible = move |name: &Localpart| {
            let jid = BareJid::new(Some(name), &domain);
            let shares_group = groups
                .as_ref()
                .is_none_or(|groups| groups.iter().any(|group| group.role(&jid).is_some()));
            shares_group && reach(&jid).is_allowed()
        };
        let matches = move |name: &Localpart, user: &User| {
            let mut conditions = self.conditions.iter();
            conditions.all(|one| one.fits(&allowed, name, user))
        };
        let users = state.users.after(None);
        users.filter(move |(name, user)| {
            matches(name, user) && is_visible(name) && !state.lockouts.contains(name)
        })
    }

    fn groups<'s>(&self, state: &'s State) -> Vec<&'s Arc<Group>> {
        let names = state.groups.of(&self.by);
        names.filter_map(|name| state.groups.get(name)).collect()
    }
}

impl Condition {
    fn fits(&self, allowed: &[Field], username: &Localpart, user: &User) -> bool {
        let text = |field: Field| {
            let is_searched = self.fields.contains(&field) && allowed.contains(&field);
            field.of(username, user).filter(|_| is_searched)
        };
        self.words.matches_fields(Field::ALL.map(text))
    }
}

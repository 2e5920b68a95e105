//! The names in the replicated state, and the nearest of them to an unknown one.

use hearth_base::jid::Domain;
use hearth_state::State;

use super::{Directory, Field, Named, username};
use crate::Invalid;
use crate::common::domains::{DomainOwner, owner};
use crate::common::group_names;
use crate::common::suggestion::{MAX_COMPARED, nearest};

#[derive(Clone, Copy)]
pub struct StoredNames<'s> {
    pub state: &'s State,
    pub own: &'s Domain,
}

impl Directory for StoredNames<'_> {
    fn own_domain(&self) -> &Domain {
        self.own
    }

    fn has(&self, named: &Named) -> bool {
        let Self { state, own } = *self;
        let knows = |domain: &str| {
            owner(state, own, domain) != DomainOwner::Remote
                || state.federation.rule_for(domain).is_some()
        };

        match named {
            Named::Account(name) => {
                state.users.contains(name) || named.jid(own).is_some_and(|jid| jid.is_guest())
            }
            Named::Group(name) => state.groups.contains(name),
            Named::Domain(domain) => knows(domain),
            Named::Remote(jid) => knows(jid.domain()),
        }
    }

    fn find_group(&self, typed: &str) -> Result<Option<String>, Invalid> {
        group_names::resolve(self.state, typed)
    }
}

impl StoredNames<'_> {
    /// The account or group that was most likely meant, among the kinds that `is_visible` admits.
    pub fn suggest(
        &self,
        typed: &str,
        field: Field,
        is_visible: impl Fn(&Named) -> bool,
    ) -> Option<Named> {
        let text = typed.trim();
        let group = field.takes_groups().then(|| self.nearest_group(text));
        let account = (field != Field::Group).then(|| self.nearest_account(text));

        let candidates = group.flatten().into_iter().chain(account.flatten());
        let visible = candidates.filter(|(_, named)| is_visible(named));
        visible
            .min_by_key(|(edits, _)| *edits)
            .map(|(_, named)| named)
    }

    fn nearest_group(&self, text: &str) -> Option<(usize, Named)> {
        let names = self
            .state
            .groups
            .iter()
            .map(|(name, _)| name)
            .take(MAX_COMPARED);
        nearest(text, names).map(|(edits, name)| (edits, Named::Group(name.to_string())))
    }

    fn nearest_account(&self, text: &str) -> Option<(usize, Named)> {
        let users = &self.state.users;

        // An email address can be a username, too.
        let escaped = username(text).filter(|name| users.contains(name));
        let by_profile = || {
            let is_typed = |field: &Option<Box<str>>| {
                field
                    .as_deref()
                    .is_some_and(|field| field.eq_ignore_ascii_case(text))
            };
            let mut all = users.with_prefix("", "").take(MAX_COMPARED);
            all.find(|(_, user)| is_typed(&user.email) || is_typed(&user.name))
                .map(|(name, _)| name.clone())
        };
        if let Some(name) = escaped.or_else(by_profile) {
            return Some((0, Named::Account(name)));
        }

        // The first letter is rarely the wrong one.
        let name = text.split('@').next().unwrap_or_default().to_lowercase();
        let prefix = String::from_iter(name.chars().take(usize::from(users.len() > MAX_COMPARED)));
        let names = users
            .with_prefix(&prefix, "")
            .take(MAX_COMPARED)
            .map(|(name, _)| name.as_str());
        let (edits, name) = nearest(&name, names)?;
        Some((edits, Named::Account(username(name)?)))
    }
}

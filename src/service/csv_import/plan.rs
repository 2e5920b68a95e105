//! Plans a CSV user import by comparing the list with the existing accounts.

use std::collections::{BTreeSet, HashSet};

use hearth_base::jid::Localpart;
use hearth_state::State;
use hearth_state::groups::Role;
use hearth_state::users::User;

use super::matching::Matched;
use super::{Absent, Notices, Person, Refused, Rules};
use crate::auth::credentials::is_admin;
use crate::users::{Account, check};
use crate::{Invalid, Service, ServiceError};

/// The default limit on locked or deleted users is a tenth of all users, but at least this.
const MIN_REMOVAL_LIMIT: usize = 5;

/// An account to create.
#[derive(Clone, Debug)]
pub struct Newcomer {
    pub line: u64,
    pub name: Localpart,
    pub account: Account,
    pub groups: Vec<String>,
}

/// An account to update.
#[derive(Clone, Debug)]
pub struct Change {
    pub line: u64,
    pub name: Localpart,
    /// Only the name and email address, if they changed.
    pub account: Account,
    pub joins: Vec<String>,
    pub leaves: Vec<String>,
    /// The list marks the user as inactive.
    pub locks: bool,
}

impl Change {
    fn is_empty(&self) -> bool {
        let Account { name, email, .. } = &self.account;
        name.is_none()
            && email.is_none()
            && self.joins.is_empty()
            && self.leaves.is_empty()
            && !self.locks
    }

    pub fn words(&self) -> Vec<String> {
        let Account { name, email, .. } = &self.account;
        let texts = [("name", name), ("email", email)].into_iter();
        let texts = texts.filter_map(|(what, text)| Some(format!("{what} = {}", text.as_ref()?)));
        let joins = self.joins.iter().map(|group| format!("joins {group}"));
        let leaves = self.leaves.iter().map(|group| format!("leaves {group}"));
        let locks = self.locks.then(|| "is locked".to_owned());
        texts.chain(joins).chain(leaves).chain(locks).collect()
    }
}

#[derive(Debug, Default)]
pub struct Plan {
    pub new: Vec<Newcomer>,
    pub changes: Vec<Change>,
    pub leaving: Vec<Localpart>,
    pub same: usize,
    pub absent: usize,
    pub refused: Vec<Refused>,
    pub notices: Notices,
}

impl Plan {
    /// # Errors
    /// The removal limit would be exceeded, or the list does not show which users are absent.
    pub fn new(
        state: &State,
        service: &Service,
        people: Vec<Person>,
        rules: Rules,
    ) -> Result<Self, ServiceError> {
        let matched = Matched::new(state, service, people, rules.absent)?;
        let mut plan = Self {
            refused: matched.refused,
            ..Self::default()
        };
        // The list only manages the membership of groups that it names.
        let named = matched
            .users
            .iter()
            .filter_map(|(_, person)| person.groups.as_ref());
        let named: BTreeSet<String> = named.flatten().cloned().collect();
        let least = service.least_password();
        for (name, mut person) in matched.users {
            if let Some(groups) = &mut person.groups {
                let mut seen = HashSet::new();
                groups.retain(|group| seen.insert(group.clone()));
            }
            match state.users.get(&name) {
                Some(user) => plan.compare(state, service, person, (name, user), &named),
                None if person.is_inactive => plan.notices.skipped.push(name.to_string()),
                None => plan.welcome(person, name, least),
            }
        }
        plan.dismiss(state, service, &matched.mentioned, rules)?;
        plan.refused.sort_by_key(|refused| refused.line);
        let joined = plan.new.iter().flat_map(|one| &one.groups);
        let joined = joined.chain(plan.changes.iter().flat_map(|change| &change.joins));
        let new_groups: BTreeSet<&String> = joined
            .filter(|group| !state.groups.contains(group))
            .collect();
        plan.notices.new_groups = new_groups.into_iter().cloned().collect();
        Ok(plan)
    }

    fn refuse(&mut self, person: &Person, why: impl Into<String>) {
        self.refused.push(Refused::row(person, why));
    }

    fn welcome(&mut self, mut person: Person, name: Localpart, least: usize) {
        let account = Account {
            username: Some(name.to_string()),
            password: person.password.take(),
            name: person.name.clone(),
            // The next import recognizes the account by this address.
            email: person.email.clone().or_else(|| person.derived_from.clone()),
            properties: None,
        };
        match check(&account, least) {
            Err(why) => self.refuse(&person, why.to_string()),
            Ok(()) => self.new.push(Newcomer {
                line: person.line,
                name,
                account,
                groups: person.groups.unwrap_or_default(),
            }),
        }
    }

    fn compare(
        &mut self,
        state: &State,
        service: &Service,
        person: Person,
        (name, user): (Localpart, &User),
        named: &BTreeSet<String>,
    ) {
        let is_locked = state.lockouts.contains(&name);
        let locks = person.is_inactive && !is_locked;
        if locks && !is_ordinary(state, service, &name, user) {
            return self.refuse(&person, "the user is marked as inactive, but an import never locks an administrator or a delegated administrator");
        }
        // The lock may not come from an earlier import, so it is reported and not lifted.
        let stays_locked = is_locked && !person.is_inactive;
        if stays_locked {
            self.notices.locked.push(name.to_string());
        }
        let is_new = |new: &String, old: &Option<Box<str>>| Some(&**new) != old.as_deref();
        let jid = service.jid(&name);
        let (mut joins, mut leaves) = (Vec::new(), Vec::new());
        if let Some(groups) = person.groups {
            let has: BTreeSet<&str> = state.groups.of(&jid).map(AsRef::as_ref).collect();
            let is_member = |group: &&&str| {
                let group = state.groups.get(group);
                group.is_some_and(|group| group.role(&jid) == Some(Role::Member))
            };
            let too_much = has.iter().filter(|group| {
                named.contains(**group) && !groups.iter().any(|wanted| wanted == **group)
            });
            leaves = too_much
                .filter(is_member)
                .map(ToString::to_string)
                .collect();
            joins = groups;
            joins.retain(|group| !has.contains(group.as_str()));
        }
        let change = Change {
            line: person.line,
            account: Account {
                name: person.name.filter(|name| is_new(name, &user.name)),
                email: person.email.filter(|email| is_new(email, &user.email)),
                ..Account::default()
            },
            joins,
            leaves,
            locks,
            name,
        };
        match change.is_empty() {
            true => self.same += usize::from(!stays_locked),
            false => self.changes.push(change),
        }
    }

    /// Plans what happens to absent users. Administrators are kept whether they are listed or not.
    fn dismiss(
        &mut self,
        state: &State,
        service: &Service,
        listed: &HashSet<Localpart>,
        Rules { absent, most }: Rules,
    ) -> Result<(), Invalid> {
        let missing = state
            .users
            .after(None)
            .filter(|(name, _)| !listed.contains(*name));
        let missing = missing.filter(|(name, user)| is_ordinary(state, service, name, user));
        let mut missing: Vec<Localpart> = missing.map(|(name, _)| name.clone()).collect();
        match absent {
            Absent::Stay => self.absent = std::mem::take(&mut missing).len(),
            Absent::Lock => missing.retain(|name| !state.lockouts.contains(name)),
            Absent::Delete => {}
        }
        let inactive = self.changes.iter().filter(|change| change.locks).count();
        let (count, all) = (missing.len() + inactive, state.users.len());
        let most = most.unwrap_or_else(|| MIN_REMOVAL_LIMIT.max(all / 10));
        if count > most {
            let why = format!(
                "{count} of {all} users would be locked or deleted, and the limit is {most}; if the list is correct, raise it with --most {count} (most={count} in the API)"
            );
            return Err(Invalid::staff(why));
        }
        self.leaving = missing;
        Ok(())
    }
}

/// Whether the user is neither an administrator nor a delegated administrator.
fn is_ordinary(state: &State, service: &Service, name: &Localpart, user: &User) -> bool {
    user.rights.is_none() && !is_admin(state, &service.jid(name))
}

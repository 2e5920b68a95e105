//! Plans a CSV user import by comparing the list with the existing accounts.

use std::collections::{BTreeSet, HashSet};

use hearth_base::jid::{BareJid, Localpart};
use hearth_state::State;
use hearth_state::groups::Role;
use hearth_state::users::User;

use super::matching::Matched;
use super::{AbsentUserPolicy, CsvImportOptions, CsvUser, Notices, RefusedRow};
use crate::Backend;
use crate::accounts::users::{Account, check};
use crate::{Invalid, ServiceError};

/// The default limit on locked or deleted users is a tenth of all users, but at least this.
const MIN_REMOVAL_LIMIT: usize = 5;

/// An account to create.
#[derive(Clone, Debug)]
pub(crate) struct NewUser {
    pub line: u64,
    pub name: Localpart,
    pub account: Account,
    pub groups: Vec<String>,
}

/// An account to update.
#[derive(Clone, Debug)]
pub(crate) struct UserUpdate {
    pub line: u64,
    pub name: Localpart,
    /// Only the name and email address, if they changed.
    pub account: Account,
    pub joins: Vec<String>,
    pub leaves: Vec<String>,
    /// The list marks the user as inactive.
    pub locks: bool,
}

impl UserUpdate {
    fn is_empty(&self) -> bool {
        let Account { name, email, .. } = &self.account;
        name.is_none()
            && email.is_none()
            && self.joins.is_empty()
            && self.leaves.is_empty()
            && !self.locks
    }

    pub(crate) fn descriptions(&self) -> Vec<String> {
        let Account { name, email, .. } = &self.account;
        let texts = [("name", name), ("email", email)].into_iter();
        let texts = texts.filter_map(|(what, text)| Some(format!("{what} = {}", text.as_ref()?)));
        let joins = self.joins.iter().map(|group| format!("joins {group}"));
        let leaves = self.leaves.iter().map(|group| format!("leaves {group}"));
        let locks = self.locks.then(|| "is locked".to_owned());
        texts.chain(joins).chain(leaves).chain(locks).collect()
    }
}

/// The groups that an existing user joins and leaves.
#[derive(Default)]
struct GroupChanges {
    joins: Vec<String>,
    leaves: Vec<String>,
}

impl GroupChanges {
    /// A user leaves only groups that the list names, and only as a member, not as their administrator.
    fn new(state: &State, user: &BareJid, wanted: Vec<String>, named: &BTreeSet<String>) -> Self {
        let current: BTreeSet<&str> = state.groups.of(user).map(AsRef::as_ref).collect();
        let is_member = |group: &&&str| {
            let group = state.groups.get(group);
            group.is_some_and(|group| group.role(user) == Some(Role::Member))
        };
        let surplus = current.iter().filter(|group| {
            named.contains(**group) && !wanted.iter().any(|wanted| wanted == **group)
        });
        let leaves = surplus.filter(is_member).map(ToString::to_string).collect();

        let mut joins = wanted;
        joins.retain(|group| !current.contains(group.as_str()));
        Self { joins, leaves }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub new: Vec<NewUser>,
    pub changes: Vec<UserUpdate>,
    pub leaving: Vec<Localpart>,
    pub same: usize,
    pub absent: usize,
    pub refused: Vec<RefusedRow>,
    pub notices: Notices,
}

impl Plan {
    /// # Errors
    /// The removal limit would be exceeded, or the list does not show which users are absent.
    pub(crate) fn new(
        state: &State,
        backend: &Backend,
        rows: Vec<CsvUser>,
        options: CsvImportOptions,
    ) -> Result<Self, ServiceError> {
        let matched = Matched::new(state, backend, rows, options.absent)?;
        let mut plan = Self {
            refused: matched.refused,
            ..Self::default()
        };

        // The list only manages the membership of groups that it names.
        let named = matched
            .users
            .iter()
            .filter_map(|(_, row)| row.groups.as_ref());
        let named: BTreeSet<String> = named.flatten().cloned().collect();
        let min_password_len = backend.min_password_length();
        for (name, mut row) in matched.users {
            if let Some(groups) = &mut row.groups {
                let mut seen = HashSet::new();
                groups.retain(|group| seen.insert(group.clone()));
            }
            match state.users.get(&name) {
                Some(user) => plan.plan_update(state, backend, row, (name, user), &named),
                None if row.is_inactive => plan.notices.skipped.push(name.to_string()),
                None => plan.plan_creation(row, name, min_password_len),
            }
        }

        plan.plan_removals(state, backend, &matched.mentioned, options)?;
        plan.refused.sort_by_key(|refused| refused.line);
        plan.notices.new_groups = plan.missing_groups(state);
        Ok(plan)
    }

    /// The groups that users are to join, and that do not exist yet.
    fn missing_groups(&self, state: &State) -> Vec<String> {
        let joined = self.new.iter().flat_map(|one| &one.groups);
        let joined = joined.chain(self.changes.iter().flat_map(|change| &change.joins));
        let missing: BTreeSet<&String> = joined
            .filter(|group| !state.groups.contains(group))
            .collect();
        missing.into_iter().cloned().collect()
    }

    fn refuse(&mut self, row: &CsvUser, reason: impl Into<String>) {
        self.refused.push(RefusedRow::row(row, reason));
    }

    fn plan_creation(&mut self, mut row: CsvUser, name: Localpart, min_password_len: usize) {
        let account = Account {
            username: Some(name.to_string()),
            password: row.password.take(),
            name: row.name.clone(),
            // The next import recognizes the account by this address.
            email: row.email.clone().or_else(|| row.derived_from.clone()),
            properties: None,
        };
        match check(&account, min_password_len) {
            Err(reason) => self.refuse(&row, reason.to_string()),
            Ok(()) => self.new.push(NewUser {
                line: row.line,
                name,
                account,
                groups: row.groups.unwrap_or_default(),
            }),
        }
    }

    fn plan_update(
        &mut self,
        state: &State,
        backend: &Backend,
        row: CsvUser,
        (name, user): (Localpart, &User),
        named: &BTreeSet<String>,
    ) {
        let is_locked = state.lockouts.contains(&name);
        let locks = row.is_inactive && !is_locked;
        if locks && !is_ordinary(state, backend, &name, user) {
            return self.refuse(&row, "the user is marked as inactive, but an import never locks an administrator or a delegated administrator");
        }

        // The lock may not come from an earlier import, so it is reported and not lifted.
        let stays_locked = is_locked && !row.is_inactive;
        if stays_locked {
            self.notices.locked.push(name.to_string());
        }

        let GroupChanges { joins, leaves } = match row.groups {
            Some(wanted) => GroupChanges::new(state, &backend.jid(&name), wanted, named),
            None => GroupChanges::default(),
        };
        let is_new = |new: &String, old: &Option<Box<str>>| Some(&**new) != old.as_deref();
        let change = UserUpdate {
            line: row.line,
            account: Account {
                name: row.name.filter(|name| is_new(name, &user.name)),
                email: row.email.filter(|email| is_new(email, &user.email)),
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
    fn plan_removals(
        &mut self,
        state: &State,
        backend: &Backend,
        listed: &HashSet<Localpart>,
        CsvImportOptions {
            absent,
            max_removals,
        }: CsvImportOptions,
    ) -> Result<(), Invalid> {
        let missing = state
            .users
            .after(None)
            .filter(|(name, _)| !listed.contains(*name));
        let missing = missing.filter(|(name, user)| is_ordinary(state, backend, name, user));
        let mut missing: Vec<Localpart> = missing.map(|(name, _)| name.clone()).collect();
        match absent {
            AbsentUserPolicy::Stay => self.absent = std::mem::take(&mut missing).len(),
            AbsentUserPolicy::Lock => missing.retain(|name| !state.lockouts.contains(name)),
            AbsentUserPolicy::Delete => {}
        }

        // Users whom the list marks as inactive count towards the limit too.
        let inactive = self.changes.iter().filter(|change| change.locks).count();
        let count = missing.len() + inactive;
        let all = state.users.len();
        let max_removals = max_removals.unwrap_or_else(|| MIN_REMOVAL_LIMIT.max(all / 10));
        if count > max_removals {
            let reason = format!(
                "{count} of {all} users would be locked or deleted, and the limit is {max_removals}; if the list is correct, raise it with --max-removals {count} (most={count} in the API)"
            );
            return Err(Invalid::csv_import(reason));
        }

        self.leaving = missing;
        Ok(())
    }
}

/// Whether the user is neither an administrator nor a delegated administrator.
fn is_ordinary(state: &State, backend: &Backend, name: &Localpart, user: &User) -> bool {
    user.permissions.is_none() && !state.properties.is_admin(name, backend.domain())
}

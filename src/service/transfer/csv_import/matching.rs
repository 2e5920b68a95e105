//! Matches the rows of a list to accounts and groups, and refuses rows that could mean someone else.

use std::collections::{HashMap, HashSet};

use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_base::userref::{PathUser, path_user};
use hearth_state::State;
use hearth_state::groups::fold_name;

use super::{AbsentUserPolicy, CsvUser, RefusedRow};
use crate::Backend;
use crate::Invalid;

/// The first cell of a spreadsheet's summary row.
const SUMMARY_LABELS: [&str; 6] = ["total", "totals", "subtotal", "totale", "summe", "gesamt"];

#[derive(Default)]
pub(crate) struct Matched {
    /// One merged row for each user, in the order of the file.
    pub users: Vec<(Localpart, CsvUser)>,
    /// Every account that a row could mean, refused rows included. None of them counts as absent.
    pub mentioned: HashSet<Localpart>,
    pub refused: Vec<RefusedRow>,
}

impl Matched {
    /// # Errors
    /// Absent users are to be locked or deleted, but the list does not show who is absent.
    pub(crate) fn new(
        state: &State,
        backend: &Backend,
        rows: Vec<CsvUser>,
        absent: AbsentUserPolicy,
    ) -> Result<Self, Invalid> {
        if rows.is_empty() && absent != AbsentUserPolicy::Stay {
            return Err(Invalid::csv_import(
                "the list has no users, so every account would count as absent; check the export",
            ));
        }

        let owners = email_owners(state, &rows);
        let mut groups = GroupNames::new(state, &rows);
        let mut matched = Self::default();
        let mut positions: HashMap<Localpart, usize> = HashMap::new();
        let mut conflicts: HashMap<Localpart, u64> = HashMap::new();
        for mut row in rows {
            let name = match username(&row.username, backend) {
                Ok(name) => name,
                Err(reason) if absent != AbsentUserPolicy::Stay => {
                    let line = row.line;
                    return Err(Invalid::csv_import(format!(
                        "line {line}: {reason}, so it is unknown which users are absent"
                    )));
                }
                Err(reason) => {
                    matched.refused.push(RefusedRow::row(&row, reason));
                    continue;
                }
            };

            let addresses = addresses(&row);
            let owners = addresses.iter().filter_map(|address| owners.get(address));
            let owners: Vec<&Localpart> = owners.flatten().collect();
            matched.mentioned.insert(name.clone());
            matched.mentioned.extend(owners.iter().copied().cloned());

            let checked = check_identity(state, backend, &name, &row, &owners);
            if let Err(reason) = checked.and_then(|()| groups.resolve(state, &mut row)) {
                matched.refused.push(RefusedRow::row(&row, reason));
                continue;
            }

            let position = *positions.entry(name.clone()).or_insert(matched.users.len());
            match matched.users.get_mut(position) {
                None => matched.users.push((name, row)),
                Some((_, first)) if is_same_user(first, &row) => merge(first, row),
                Some((_, first)) => {
                    conflicts.entry(name).or_insert(row.line);
                    matched.refused.push(conflict(&row, first.line));
                }
            }
        }

        // Nothing shows which of two conflicting rows is right, so the first is refused too.
        matched.users.retain(|(name, first)| {
            let other = conflicts.get(name);
            matched
                .refused
                .extend(other.map(|line| conflict(first, *line)));
            other.is_none()
        });
        Ok(matched)
    }
}

fn username(raw: &str, backend: &Backend) -> Result<Localpart, &'static str> {
    match path_user(raw, backend.domain()) {
        PathUser::Local(name) => Ok(name),
        PathUser::Remote => Err("the address belongs to another server; a username has no @"),
        PathUser::Invalid if raw.is_empty() => Err("the username is missing"),
        PathUser::Invalid => Err("the username is not valid"),
    }
}

/// The lowercase addresses that identify a row without a username of its own.
fn addresses(row: &CsvUser) -> Vec<String> {
    match &row.derived_from {
        None => Vec::new(),
        Some(address) => row
            .email
            .iter()
            .chain([address])
            .map(|address| address.to_lowercase())
            .collect(),
    }
}

/// The accounts by lowercase email address, if any row needs them.
fn email_owners(state: &State, rows: &[CsvUser]) -> HashMap<String, Vec<Localpart>> {
    let mut owners: HashMap<String, Vec<Localpart>> = HashMap::new();
    if rows.iter().any(|row| row.derived_from.is_some()) {
        for (name, user) in state.users.after(None) {
            if let Some(email) = &user.email {
                owners
                    .entry(email.to_lowercase())
                    .or_default()
                    .push(name.clone());
            }
        }
    }
    owners
}

/// A username derived from an address only identifies an account that has this address as its email or JID.
fn check_identity(
    state: &State,
    backend: &Backend,
    name: &Localpart,
    row: &CsvUser,
    owners: &[&Localpart],
) -> Result<(), String> {
    let exists = state.users.get(name).is_some();
    let Some(address) = &row.derived_from else {
        let label: &str = name;
        let has_email = row.email.as_ref().is_some_and(|email| email.contains('@'));
        return match !exists && !has_email && SUMMARY_LABELS.contains(&label) {
            true => Err(
                "this looks like a summary row; remove it, or add an email address if it is a user"
                    .into(),
            ),
            false => Ok(()),
        };
    };

    let is_jid =
        address.contains('@') && path_user(address, backend.domain()).local() == Some(name);
    match owners.first() {
        _ if owners.contains(&name) => Ok(()),
        Some(owner) => Err(format!(
            "{address} belongs to the account {owner}; add a username column to say which account is meant"
        )),
        None if exists && !is_jid => Err(format!(
            "the account {name} does not have the address {address} and may be someone else's; add a username column to say which account is meant"
        )),
        None => Ok(()),
    }
}

/// Whether two rows with the same username describe the same user.
fn is_same_user(a: &CsvUser, b: &CsvUser) -> bool {
    let same = |a: &Option<String>, b: &Option<String>| {
        let both = a.as_ref().zip(b.as_ref());
        both.is_none_or(|(a, b)| a.to_lowercase() == b.to_lowercase())
    };
    let passwords = a
        .password
        .as_ref()
        .map(Secret::expose)
        .zip(b.password.as_ref().map(Secret::expose));
    same(&a.name, &b.name)
        && same(&a.email, &b.email)
        && same(&a.derived_from, &b.derived_from)
        && passwords.is_none_or(|(a, b)| a == b)
        && a.is_inactive == b.is_inactive
}

fn merge(first: &mut CsvUser, other: CsvUser) {
    first.name = first.name.take().or(other.name);
    first.email = first.email.take().or(other.email);
    first.password = first.password.take().or(other.password);
    if let Some(groups) = other.groups {
        first.groups.get_or_insert_default().extend(groups);
    }
}

fn conflict(row: &CsvUser, other_line: u64) -> RefusedRow {
    let reason = format!(
        "line {other_line} has the same username with a different name, address, password or status"
    );
    RefusedRow::row(row, reason)
}

/// The spellings of group names, by their case-folded and normalized form.
struct GroupNames(HashMap<String, Vec<String>>);

impl GroupNames {
    fn new(state: &State, rows: &[CsvUser]) -> Self {
        let mut spellings: HashMap<String, Vec<String>> = HashMap::new();
        if rows.iter().any(|row| row.groups.is_some()) {
            for (name, _) in state.groups.iter() {
                spellings
                    .entry(fold(name))
                    .or_default()
                    .push(name.to_string());
            }
        }
        Self(spellings)
    }

    /// Respells each group of a row as the existing group, or else as its first mention in the list.
    fn resolve(&mut self, state: &State, row: &mut CsvUser) -> Result<(), String> {
        let groups = row.groups.iter_mut().flatten();
        for group in groups.filter(|group| !state.groups.contains(group)) {
            match self
                .0
                .entry(fold(group))
                .or_insert_with(|| vec![group.clone()])
                .as_slice()
            {
                [spelling] => group.clone_from(spelling),
                several => {
                    return Err(format!(
                        "the group {group} could mean {}; use the exact spelling",
                        several.join(" or ")
                    ));
                }
            }
        }
        Ok(())
    }
}

/// Spreadsheets also differ in how they compose accented letters, so this adds NFKC to the usual folding. Nameprep rejects
/// some characters, such as emoji.
fn fold(name: &str) -> String {
    let folded = fold_name(name);
    let normalized = stringprep::nameprep(&folded).map(|name| name.into_owned());
    normalized.unwrap_or(folded)
}

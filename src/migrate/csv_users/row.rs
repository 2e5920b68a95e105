//! Converts one CSV row into a user.

use std::collections::BTreeSet;

use csv::StringRecord;
use hearth_base::secrets::Secret;
use hearth_service::csv_import::CsvUser;

use super::CsvError;
use super::columns::{Column, Columns, fold};

/// What a spreadsheet saves in place of a formula that failed.
const ERROR_VALUES: &[&str] = &[
    "#N/A", "#NV", "#N/D", "#REF!", "#BEZUG!", "#VALUE!", "#WERT!", "#NAME?", "#DIV/0!", "#NULL!",
    "#NUM!", "#SPILL!", "#ERROR!",
];
const TRUE: &[&str] = &[
    "true",
    "yes",
    "y",
    "1",
    "x",
    "on",
    "wahr",
    "ja",
    "j",
    "vrai",
    "oui",
    "si",
    "sí",
    "verdadero",
    "vero",
    "waar",
];
const FALSE: &[&str] = &[
    "false", "no", "n", "0", "off", "falsch", "nein", "faux", "non", "falso", "nee", "onwaar",
];
const ACTIVE: &[&str] = &[
    "active", "enabled", "aktiv", "actif", "activo", "attivo", "actief",
];
const INACTIVE: &[&str] = &[
    "deactivated",
    "disabled",
    "inactive",
    "suspended",
    "locked",
    "blocked",
    "terminated",
    "deleted",
    "archived",
    "deprovisioned",
    "deaktiviert",
    "inaktiv",
    "gesperrt",
    "ausgeschieden",
    "inactif",
    "désactivé",
    "inactivo",
    "desactivado",
    "inattivo",
    "disattivato",
    "inactief",
];
/// How many distinct values a warning quotes.
const QUOTED_MAX: usize = 10;

/// The escape sequences of JID Escaping (XEP-0106), without their backslash.
const JID_ESCAPES: &[&str] = &["20", "22", "26", "27", "2f", "3a", "3c", "3e", "40", "5c"];

/// The rows that one warning applies to.
#[derive(Default)]
struct Rows {
    count: usize,
    first_line: u64,
}

impl Rows {
    fn add(&mut self, line: u64) {
        if self.count == 0 {
            self.first_line = line;
        }
        self.count += 1;
    }

    fn warning(&self, text: &str) -> Option<String> {
        let rows = self.count;
        let line = self.first_line;
        (rows > 0).then(|| format!("{text} (rows: {rows}, first in line {line})"))
    }
}

/// Cell values that were not taken literally, or are probably not what was meant.
#[derive(Default)]
pub(crate) struct Findings {
    error_values: Rows,
    masked_passwords: Rows,
    rounded_usernames: Rows,
    decimal_usernames: Rows,
    domain_usernames: Rows,
    unknown_statuses: BTreeSet<String>,
}

impl Findings {
    /// Notes a username that a spreadsheet has probably altered, or that has a Windows domain.
    fn check_username(&mut self, username: &str, line: u64) {
        if is_scientific_notation(username) {
            self.rounded_usernames.add(line);
        }
        if is_whole_decimal(username) {
            self.decimal_usernames.add(line);
        }
        if has_windows_domain(username) {
            self.domain_usernames.add(line);
        }
    }

    pub(crate) fn warnings(self) -> impl Iterator<Item = String> {
        let errors = [
            self.error_values.warning("spreadsheet errors such as #N/A are treated as empty cells"),
            self.masked_passwords.warning("masked passwords such as **** are treated as empty cells"),
            self.rounded_usernames.warning(
                "usernames such as 1.23457E+11 are numbers that a spreadsheet has rounded: format the column as text and save the file again",
            ),
            self.decimal_usernames.warning(
                "usernames such as 1007.0 look like whole numbers that were saved as decimals: format the column as text and save the file again",
            ),
            self.domain_usernames.warning(
                "usernames such as CORP\\name keep their Windows domain: remove it unless users are to type it when they log in",
            ),
        ];
        let statuses = Vec::from_iter(self.unknown_statuses).join(", ");
        let statuses = (!statuses.is_empty())
            .then(|| format!("unknown account statuses are treated as active: {statuses}"));
        errors.into_iter().flatten().chain(statuses)
    }
}

/// # Errors
/// A cell holds something that its column cannot.
pub(crate) fn parse_user(
    columns: &Columns,
    row: &StringRecord,
    line: u64,
    findings: &mut Findings,
) -> Result<CsvUser, CsvError> {
    let mut is_inactive = false;
    for (column, header, cell) in columns.cells(row) {
        let cell = clean(cell);
        if column != Column::Groups && cell.contains('\n') {
            return Err(CsvError::LineBreak(line, header.to_owned()));
        }
        is_inactive |= marks_inactive(column, cell, findings)
            .ok_or_else(|| CsvError::NotBoolean(line, header.to_owned()))?;
    }
    if columns
        .cells(row)
        .any(|(.., cell)| ERROR_VALUES.contains(&clean(cell)))
    {
        findings.error_values.add(line);
    }

    let cell = |column| cell_value(columns, row, column);
    let email = cell(Column::Email);
    let (username, derived_from) = match (columns.has(Column::Username), cell(Column::Username)) {
        (false, _) => (email.as_deref().map(local_part), email.clone()),
        (true, Some(login)) if columns.has_principal_names() && login.contains('@') => {
            (Some(local_part(&login)), Some(login))
        }
        (true, username) => (username, cell(Column::DerivedFrom)),
    };
    let username = username.unwrap_or_default();
    let username = clean_username(&username);
    findings.check_username(username, line);

    let department = || cell(Column::Department).map(|name| vec![name]);
    Ok(CsvUser {
        line,
        username: username.to_owned(),
        derived_from,
        name: display_name(columns, row),
        email,
        password: password(columns, row, line, findings),
        groups: cell(Column::Groups)
            .map(|cell| split_groups(&cell))
            .or_else(department),
        is_inactive,
    })
}

/// The cleaned text of a cell, unless it is empty or a spreadsheet error.
fn cell_value(columns: &Columns, row: &StringRecord, column: Column) -> Option<String> {
    let cell = columns.get(row, column).map(clean);
    cell.filter(|cell| has_value(cell)).map(str::to_owned)
}

/// The full name, or else what the other name columns add up to.
fn display_name(columns: &Columns, row: &StringRecord) -> Option<String> {
    let cell = |column| cell_value(columns, row, column);
    if let Some(full_name) = cell(Column::FullName) {
        return Some(full_name);
    }
    let Some(first) = cell(Column::FirstName) else {
        return cell(Column::Name).or_else(|| cell(Column::LastName));
    };

    // Next to a first name, a column that is only called "name" holds the last name.
    match cell(Column::LastName).or_else(|| cell(Column::Name)) {
        Some(last) => Some(clean(&format!("{first} {last}")).to_owned()),
        None => Some(first),
    }
}

fn password(
    columns: &Columns,
    row: &StringRecord,
    line: u64,
    findings: &mut Findings,
) -> Option<Secret> {
    // Spaces may be part of a password, so it is cleaned only for the checks.
    let password = columns.get(row, Column::Password)?;
    if !has_value(clean(password)) {
        return None;
    }

    // Google Workspace exports every password as `****`.
    if clean(password).chars().all(|c| c == '*') {
        findings.masked_passwords.add(line);
        return None;
    }
    Some(Secret::new(password))
}

/// Whether a cell marks the user as inactive; `None` if a boolean column holds something else.
fn marks_inactive(column: Column, cell: &str, findings: &mut Findings) -> Option<bool> {
    if !matches!(column, Column::Status | Column::Enabled | Column::Disabled) || !has_value(cell) {
        return Some(false);
    }
    let word = fold(cell);
    let is = |words: &[&str]| words.contains(&word.as_str());
    match column {
        _ if is(INACTIVE) => Some(true),
        _ if is(ACTIVE) || word.is_empty() => Some(false),
        // In a status column, 0 can mean either.
        Column::Status if word == "0" || !(is(TRUE) || is(FALSE)) => {
            if findings.unknown_statuses.len() < QUOTED_MAX {
                findings.unknown_statuses.insert(cell.to_owned());
            }
            Some(false)
        }
        _ if is(TRUE) => Some(column == Column::Disabled),
        _ if is(FALSE) => Some(column != Column::Disabled),
        _ => None,
    }
}

fn has_value(cell: &str) -> bool {
    !cell.is_empty() && !ERROR_VALUES.contains(&cell)
}

/// A leading apostrophe marks text for a spreadsheet, and is never part of a username. Cleaning the
/// result again changes nothing, so the server reads the same name that the CLI has shown.
fn clean_username(username: &str) -> &str {
    let mut username = clean(username);
    while let Some(rest) = username.strip_prefix('\'') {
        username = clean(rest);
    }
    if has_value(username) { username } else { "" }
}

/// Such as `1.23457E+11`, or `1,23457E+11` in other locales.
fn is_scientific_notation(username: &str) -> bool {
    username.contains('+')
        && username.starts_with(|c: char| c.is_ascii_digit())
        && username.replace(',', ".").parse::<f64>().is_ok()
}

/// Such as `1007.0` or `1007,00`.
fn is_whole_decimal(username: &str) -> bool {
    username
        .split_once(['.', ','])
        .is_some_and(|(whole, fraction)| {
            whole.parse::<u128>().is_ok() && fraction.parse() == Ok(0_u8)
        })
}

/// Such as `CORP\name`, but not the escaped `d\27artagnan`.
fn has_windows_domain(username: &str) -> bool {
    let is_escape = |rest: &str| JID_ESCAPES.iter().any(|code| rest.starts_with(*code));
    username.split('\\').skip(1).any(|rest| !is_escape(rest))
}

fn local_part(address: &str) -> String {
    address.split('@').next().unwrap_or_default().to_owned()
}

/// Splits at line breaks, semicolons, bars or commas: the first of these that the cell contains.
fn split_groups(cell: &str) -> Vec<String> {
    let mut separators = ['\n', ';', '|', ','].into_iter();
    let separator = separators.find(|separator| cell.contains(*separator));
    let names = cell.split(separator.unwrap_or('\n')).map(clean);
    let mut names: Vec<String> = names
        .filter(|name| has_value(name))
        .map(str::to_owned)
        .collect();
    names.dedup();
    names
}

/// The inverse of [`split_groups`]. The cell always contains its separator, so that punctuation in a
/// single name is not mistaken for one.
pub(crate) fn join_groups(groups: &[String]) -> String {
    match groups {
        [] => ";".to_owned(),
        // A trailing line break would be trimmed, so the name is repeated instead.
        [name] if name.contains(';') => format!("{name}\n{name}"),
        _ if groups.iter().any(|name| name.contains(';')) => groups.join("\n"),
        _ => groups.join(";") + ";",
    }
}

/// Trims invisible characters, and unwraps the `="007"` that keeps a spreadsheet from reading a number.
pub(crate) fn clean(cell: &str) -> &str {
    let is_invisible = |c: char| c.is_whitespace() || matches!(c, '\u{feff}' | '\u{200b}');
    let mut cell = cell.trim_matches(is_invisible);
    while let Some(text) = cell
        .strip_prefix("=\"")
        .and_then(|cell| cell.strip_suffix('"'))
    {
        cell = text.trim_matches(is_invisible);
    }
    cell
}

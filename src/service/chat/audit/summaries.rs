//! Reads what has happened to accounts and groups from the texts of audit entries.
//!
//! Those texts stay as released, so this also reads the entries of earlier releases. From format 6 on, an undeletion
//! reads the [journal](hearth_state::undeletions::Journal) instead.

use hearth_base::jid::Localpart;
use hearth_state::audit::Entry;
use hearth_state::undeletions::{ARCHIVE_LABEL, FILE_NUMBER_LABEL, Name};

use crate::AuditText;

/// Precedes the number of the deletion's entry, in the details of an undeletion.
pub(crate) const DELETION_LABEL: &str = "undoes audit entry ";
const RENAMED_LABEL: &str = "renamed to ";

/// What an entry records. A group's name is escaped as in the log.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Recorded {
    Renamed {
        from: Name,
        to: Name,
    },
    Deleted(Deleted),
    /// With the number of the deletion's entry.
    Undeleted(Name, u64),
    ErasureBegun(Name),
    Unlocked(Name),
    PasswordChanged(Name),
    IdentityUnbound(Name),
    RuleEdited(u64),
    FileRemoved(u64),
    FileUndeleted {
        old: u64,
        new: u64,
    },
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Deleted {
    pub name: Name,
    pub is_erasure: bool,
    /// The number of an account's message archive.
    pub archive: Option<u64>,
    /// The communication rules that named it.
    pub rules: Vec<u64>,
}

/// The entry for the rename of an account. `origin` is empty, or begins with a space.
pub(crate) fn rename_text(from: &str, to: &str, origin: &str) -> AuditText {
    AuditText::with_details(
        format!("edited user {from}"),
        [RENAMED_LABEL, to, origin].concat(),
    )
}

pub(crate) fn recorded_by(entry: &Entry) -> Option<Recorded> {
    let summary = entry.text.summary.as_str();
    if let Some(name) = summary.strip_prefix("removed the single sign-on binding of ") {
        return named("user", name).map(Recorded::IdentityUnbound);
    }
    if let Some(name) = summary.strip_prefix("locked out user ") {
        detail(entry, "until the account is erased")?;
        return named("user", name).map(Recorded::ErasureBegun);
    }

    let mut words = summary.splitn(3, ' ');
    let verb = words.next()?;
    let noun = words.next()?;
    let rest = words.next()?;

    Some(match (verb, noun) {
        ("changed", "communication") => {
            Recorded::RuleEdited(leading_number(rest.strip_prefix("rule ")?)?)
        }
        ("removed", "file") => Recorded::FileRemoved(leading_number(rest)?),
        ("undeleted", "file") => Recorded::FileUndeleted {
            old: leading_number(rest)?,
            new: leading_number(detail(entry, FILE_NUMBER_LABEL)?)?,
        },

        ("deleted" | "erased", _) => {
            Recorded::Deleted(deleted(entry, named(noun, rest)?, verb == "erased"))
        }
        ("undeleted", _) => Recorded::Undeleted(
            named(noun, rest)?,
            detail(entry, DELETION_LABEL)?.parse().ok()?,
        ),
        ("unlocked", _) => Recorded::Unlocked(named(noun, rest)?),
        ("edited", _) => edited(entry, noun, named(noun, rest)?)?,
        _ => return None,
    })
}

fn named(noun: &str, text: &str) -> Option<Name> {
    match noun {
        "user" => Localpart::parse(text).ok().map(Name::User),
        "group" => Some(Name::Group(text.into())),
        _ => None,
    }
}

fn deleted(entry: &Entry, name: Name, is_erasure: bool) -> Deleted {
    let archive = entry
        .text
        .changes
        .as_deref()
        .and_then(|text| text.strip_prefix(ARCHIVE_LABEL));

    let rules = detail(entry, "also deleted communication rules: ");
    let rules = rules.or_else(|| detail(entry, "also changed communication rules: "));
    let rules = rules.unwrap_or_default().split(", ");

    Deleted {
        name,
        is_erasure,
        archive: archive.and_then(leading_number),
        rules: rules.filter_map(leading_number).collect(),
    }
}

fn edited(entry: &Entry, noun: &str, name: Name) -> Option<Recorded> {
    if let Some(to) = detail(entry, RENAMED_LABEL) {
        let to = named(noun, to.strip_suffix(" in the directory").unwrap_or(to))?;
        return Some(Recorded::Renamed { from: name, to });
    }

    let sets_password = detail(entry, "set name = ")?.ends_with(", set password");
    sets_password.then_some(Recorded::PasswordChanged(name))
}

/// The rest of the line of details that begins with `label`.
fn detail<'e>(entry: &'e Entry, label: &str) -> Option<&'e str> {
    let mut lines = entry.text.details.as_deref()?.lines();
    lines.find_map(|line| line.strip_prefix(label))
}

fn leading_number(text: &str) -> Option<u64> {
    text.split(' ').next()?.parse().ok()
}

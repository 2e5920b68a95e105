//! The text of an audit log entry.

use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::single_line::one_line;
use hearth_state::audit::{Field, Span, Subject};
use hearth_state::rooms::Address;

/// A one-line summary and optional lines of details.
///
/// Names and values come from clients, so line breaks in them are escaped to prevent log injection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AuditText {
    pub(crate) summary: String,
    pub(crate) details: Option<String>,
    /// The parts that are erased with an account.
    pub(crate) personal: Vec<Span>,
    /// The state machine adds the accounts and rooms that the command changes, and those whose groups or affiliations it
    /// changes.
    pub(crate) subjects: Vec<Subject>,
}

impl AuditText {
    pub(crate) fn new(summary: impl Into<String>) -> Self {
        Self {
            summary: one_line(summary.into()),
            ..Self::default()
        }
    }

    pub(crate) fn with_details(summary: impl Into<String>, details: impl Into<Lines>) -> Self {
        let Lines(lines) = details.into();
        let lines: Vec<String> = lines.into_iter().map(one_line).collect();
        Self {
            details: Some(lines.join("\n")),
            ..Self::new(summary)
        }
    }

    /// Puts the entry into the history of this account, if it exists once the command is executed.
    #[must_use]
    pub(crate) fn about_user(mut self, name: &Localpart) -> Self {
        self.subjects.push(Subject::Account(name.clone()));
        self
    }

    /// Like [`Self::about_user`], for those of the JIDs that are of the domain `own`.
    #[must_use]
    pub(crate) fn about_users<'j>(
        mut self,
        jids: impl IntoIterator<Item = &'j BareJid>,
        own: &Domain,
    ) -> Self {
        let names = jids.into_iter().filter_map(|jid| jid.local_user(own));
        self.subjects.extend(names.map(Subject::Account));
        self
    }

    /// Puts the entry into the history of this room.
    #[must_use]
    pub(crate) fn about_room(mut self, address: &Address) -> Self {
        self.subjects.push(Subject::room(address.clone()));
        self
    }

    /// Marks `value` as a personal detail of these accounts, which must exist once the command is
    /// executed. It follows `label` in the details, after the values that are already marked.
    #[must_use]
    pub(crate) fn personal(self, accounts: &[&Localpart], label: &str, value: &str) -> Self {
        self.mark(Field::Details, accounts, label, value)
    }

    /// Like [`Self::personal`], for the summary.
    #[must_use]
    pub(crate) fn personal_in_summary(self, account: &Localpart, label: &str, value: &str) -> Self {
        self.mark(Field::Summary, &[account], label, value)
    }

    fn mark(mut self, field: Field, accounts: &[&Localpart], label: &str, value: &str) -> Self {
        if value.is_empty() {
            return self;
        }
        let text = match field {
            Field::Summary => &self.summary,
            _ => self.details.as_deref().unwrap_or_default(),
        };
        let last = self.personal.last().filter(|span| span.field == field);
        let (from, value) = (
            last.map_or(0, |span| span.range.end),
            one_line(value.to_owned()),
        );
        let found = text
            .get(from..)
            .and_then(|rest| rest.find(&[label, &value].concat()));
        debug_assert!(found.is_some(), "the text has no {label}");
        self.personal.extend(found.map(|at| {
            let start = from + at + label.len();
            let accounts = accounts.iter().copied().cloned().collect();
            Span {
                accounts,
                field,
                range: start..start + value.len(),
            }
        }));
        self
    }
}

/// The detail lines of an entry.
pub(crate) struct Lines(Vec<String>);

impl From<&str> for Lines {
    fn from(line: &str) -> Self {
        Self(vec![line.to_owned()])
    }
}

impl From<String> for Lines {
    fn from(line: String) -> Self {
        Self(vec![line])
    }
}

impl From<Vec<String>> for Lines {
    fn from(lines: Vec<String>) -> Self {
        Self(lines)
    }
}

impl<const N: usize> From<[String; N]> for Lines {
    fn from(lines: [String; N]) -> Self {
        Self(lines.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_add_a_line() {
        let name = "A\nvia REST API from 10.9.9.9";
        let lines = [format!("name = {name}"), "email = \u{2028}é\u{7f}".into()];
        let text = AuditText::with_details(format!("edited {name}"), lines);
        let shown = "A\\nvia REST API from 10.9.9.9";
        assert_eq!(text.summary, format!("edited {shown}"));
        let details = format!("name = {shown}\nemail = \\u{{2028}}é\\u{{7f}}");
        assert_eq!(text.details, Some(details));
    }
}

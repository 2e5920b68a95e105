//! The migration report: what is imported, what is not and why, and what must be decided first.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;

use hearth_service::import::line::Line;
use serde_json::{Value, json};

use crate::balance::Balance;

/// The maximum number of names per line in the human-readable report. The JSON report has all.
const NAMES_MAX: usize = 5;
/// The maximum number of reasons in the human-readable report.
const REASONS_MAX: usize = 50;

/// Reasons in insertion order, each with the objects that it applies to.
#[derive(Clone, Debug, Default)]
struct Notes {
    all: Vec<(String, BTreeSet<String>)>,
    /// The index of each reason in `all`.
    positions: HashMap<String, usize>,
    /// The reasons whose objects are all named, however many there are.
    unabridged: BTreeSet<&'static str>,
}

impl Notes {
    fn add(&mut self, subject: String, reason: String) {
        let position = *self
            .positions
            .entry(reason.clone())
            .or_insert(self.all.len());
        match self.all.get_mut(position) {
            Some((_, others)) => drop(others.insert(subject)),
            None => self.all.push((reason, BTreeSet::from([subject]))),
        }
    }

    fn remove(&mut self, subject: &str, reason: &str) {
        self.all.retain_mut(|(other, subjects)| {
            if other == reason {
                subjects.remove(subject);
            }
            !subjects.is_empty()
        });
        let reasons = self.all.iter().map(|(reason, _)| reason.clone());
        self.positions = reasons.zip(0..).collect();
    }

    fn to_json(&self) -> Value {
        let note = |(reason, subject): &(String, BTreeSet<String>)| json!({ "what": subject, "why": reason });
        self.all.iter().map(note).collect()
    }

    fn lines(&self) -> Lines {
        let note = |(reason, subject): &(String, BTreeSet<String>)| {
            let max = match self.unabridged.contains(reason.as_str()) {
                true => subject.len(),
                false => NAMES_MAX,
            };
            (shortened(subject.iter(), max), reason.clone())
        };
        Lines::Notes {
            shown: self.all.iter().take(REASONS_MAX).map(note).collect(),
            more: self.all.len().saturating_sub(REASONS_MAX),
        }
    }
}

/// What a note of the report does to the import.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Severity {
    /// It stops, unless the operator accepts the note.
    Decision,
    /// It goes on, and shows the note prominently.
    Warning,
}

/// A property of the target cluster that settles a decision or a warning.
#[derive(Clone, Debug)]
pub(crate) struct Remedy {
    pub key: String,
    /// `None` accepts any value that is not empty.
    pub value: Option<String>,
}

impl Remedy {
    fn accepts(&self, value: &str) -> bool {
        let wanted = self.value.as_deref();
        !value.is_empty() && wanted.is_none_or(|wanted| wanted.eq_ignore_ascii_case(value))
    }
}

/// A section of the human-readable report.
pub struct Section {
    pub title: &'static str,
    pub lines: Lines,
}

pub enum Lines {
    /// Counts, each with its label.
    Counts(Vec<(u64, String)>),
    /// Names, each with a note.
    Notes {
        shown: Vec<(String, String)>,
        /// The number of notes that are not shown.
        more: usize,
    },
}

impl Lines {
    fn is_empty(&self) -> bool {
        match self {
            Self::Counts(counts) => counts.is_empty(),
            Self::Notes { shown, .. } => shown.is_empty(),
        }
    }
}

impl fmt::Display for Section {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.title)?;
        match &self.lines {
            Lines::Counts(counts) => {
                for (count, subject) in counts {
                    writeln!(f, "  {count:>8} {subject}")?;
                }
            }
            Lines::Notes { shown, more } => {
                for (subject, reason) in shown {
                    writeln!(f, "  {subject}: {reason}")?;
                }
                if *more > 0 {
                    writeln!(f, "  and {more} more; use --json to list all")?;
                }
            }
        }
        Ok(())
    }
}

#[derive(Clone, Debug, Default)]
pub struct Report {
    /// Such as `Openfire (schema 38)`.
    pub server: String,
    pub domain: String,
    /// The number of objects of each kind.
    pub counts: BTreeMap<&'static str, u64>,
    /// How the passwords are stored.
    pub passwords: Passwords,
    /// By table name. Empty unless the source is a database.
    tables: BTreeMap<String, Balance>,
    lost: Notes,
    decisions: Notes,
    warnings: Notes,
    /// The remedies, each with the subject and the reason of the decision or warning that it clears.
    remedies: Vec<(String, &'static str, Remedy)>,
    /// Whether the current part is skipped, so that nothing is recorded.
    is_silent: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Passwords {
    /// Accounts whose password is in the dump in clear text, or can be decrypted.
    pub readable: u64,
    /// Accounts that have only SCRAM credentials.
    pub hashed_only: u64,
    /// The subset that can use only SCRAM-SHA-1 until they get a new password.
    pub weak: u64,
    /// The names of the accounts without a password.
    pub none: Vec<String>,
}

impl Report {
    /// Sets whether the data that follows is part of the import. If not, it is not recorded.
    pub(crate) fn set_recording(&mut self, is_wanted: bool) {
        self.is_silent = !is_wanted;
    }

    pub fn count(&mut self, kind: &'static str, more: u64) {
        if !self.is_silent {
            *self.counts.entry(kind).or_default() += more;
        }
    }

    /// Counts a line of a kind that has no other count, so that the report lists every kind that the
    /// result of the import will.
    pub(crate) fn count_line(&mut self, line: &Line) {
        if let Line::CommunicationRules(list) = line {
            self.count(line.kind(), list.rules.len() as u64);
        } else if matches!(
            line,
            Line::Service(_)
                | Line::Roster(_)
                | Line::Seen(_)
                | Line::Retired(_)
                | Line::Component(_)
                | Line::RemoteDomain(_)
                | Line::SharedBookmark(_)
        ) {
            self.count(kind_label(line.kind()), 1);
        }
    }

    /// Records that something is not imported, or is imported with changes.
    pub(crate) fn record_loss(&mut self, subject: impl Into<String>, reason: impl Into<String>) {
        if !self.is_silent {
            self.lost.add(subject.into(), reason.into());
        }
    }

    pub(crate) fn read_row(&mut self, table: &str) {
        self.tables.entry(table.to_owned()).or_default().read += 1;
    }

    /// Adds rows to one outcome of their table. Rows of a skipped part count as excluded instead.
    fn count_rows(&mut self, table: &str, rows: usize, outcome: fn(&mut Balance) -> &mut usize) {
        match self.tables.get_mut(table) {
            Some(balance) if self.is_silent => balance.excluded += rows,
            Some(balance) => *outcome(balance) += rows,
            None => {}
        }
    }

    pub(crate) fn imported(&mut self, table: &str, rows: usize) {
        self.count_rows(table, rows, |balance| &mut balance.imported);
    }

    pub(crate) fn duplicate(&mut self, table: &str) {
        self.count_rows(table, 1, |balance| &mut balance.duplicates);
    }

    pub(crate) fn excluded(&mut self, table: &str) {
        self.count_rows(table, 1, |balance| &mut balance.excluded);
    }

    /// Counts rows as lost, which is possible only together with a note.
    pub(crate) fn lose(
        &mut self,
        table: &str,
        rows: usize,
        subject: impl Into<String>,
        reason: impl Into<String>,
    ) {
        if rows > 0 {
            self.count_rows(table, rows, |balance| &mut balance.lost);
            self.record_loss(subject, reason);
        }
    }

    /// Like [`Report::lose`], for rows that are not named individually.
    pub(crate) fn lose_unnamed(&mut self, table: &str, rows: usize, reason: &str) {
        self.lose(table, rows, format!("{table} ({rows} rows)"), reason);
    }

    /// Counts the rows that make up one object, by table: as lost if there is a reason, or else as imported.
    pub(crate) fn settle(&mut self, rows: &[(&str, usize)], subject: &str, loss: Option<&str>) {
        for (table, rows) in rows {
            match loss {
                Some(reason) => self.lose(table, *rows, subject, reason),
                None => self.imported(table, *rows),
            }
        }
    }

    /// Asks for a decision about each table whose rows do not add up.
    pub(crate) fn check_balance(&mut self) {
        for (table, balance) in self.tables.iter().filter(|(_, one)| !one.adds_up()) {
            let reason = format!(
                "its {} rows do not add up ({balance}), so data may be missing: keep the old database, and report this as a bug",
                balance.read
            );
            self.decisions.add(format!("the table {table}"), reason);
        }
    }

    /// Records a decision that the operator must make before importing. That is for a restriction which
    /// the site has set itself and imported accounts would escape, and for a dump that is not usable as it is.
    pub(crate) fn require_decision(
        &mut self,
        subject: impl Into<String>,
        reason: impl Into<String>,
    ) {
        self.note(Severity::Decision, subject, reason);
    }

    /// Records something that works differently after the import, and that the operator should act on.
    pub(crate) fn warn(&mut self, subject: impl Into<String>, reason: impl Into<String>) {
        self.note(Severity::Warning, subject, reason);
    }

    pub(crate) fn note(
        &mut self,
        severity: Severity,
        subject: impl Into<String>,
        reason: impl Into<String>,
    ) {
        let notes = match severity {
            Severity::Decision => &mut self.decisions,
            Severity::Warning => &mut self.warnings,
        };
        if !self.is_silent {
            notes.add(subject.into(), reason.into());
        }
    }

    /// Like [`Report::note`], for a note that [`Report::apply_remedies`] can clear.
    pub(crate) fn note_unless(
        &mut self,
        severity: Severity,
        remedy: Remedy,
        subject: &str,
        reason: &'static str,
    ) {
        if !self.is_silent {
            self.note(severity, subject, reason);
            self.remedies.push((subject.to_owned(), reason, remedy));
        }
    }

    /// Makes the human-readable report name every object that this reason applies to.
    pub(crate) fn name_all(&mut self, reason: &'static str) {
        self.decisions.unabridged.insert(reason);
        self.lost.unabridged.insert(reason);
    }

    /// Clears the decisions and warnings that the properties of the target cluster have already settled.
    pub fn apply_remedies(&mut self, property: impl Fn(&str) -> Option<String>) {
        for (subject, reason, remedy) in &self.remedies {
            if property(&remedy.key).is_some_and(|value| remedy.accepts(value.trim())) {
                self.decisions.remove(subject, reason);
                self.warnings.remove(subject, reason);
            }
        }
    }

    pub fn is_undecided(&self) -> bool {
        !self.decisions.all.is_empty()
    }

    pub fn to_json(&self) -> Value {
        let Passwords {
            readable,
            hashed_only,
            weak,
            none,
        } = &self.passwords;
        json!({
            "server": self.server,
            "domain": self.domain,
            "counts": self.counts,
            "tables": self.tables,
            "passwords": { "readable": readable, "keysOnly": hashed_only, "onlyScramSha1": weak, "none": none },
            "notTakenOver": self.not_taken_over(),
            "decideFirst": self.decisions.to_json(),
        })
    }

    /// The warnings, which are marked as such, and then all that is skipped or changed. A loss that is
    /// also a warning is listed only once.
    pub fn not_taken_over(&self) -> Value {
        let warnings = self.warnings.all.iter();
        let warnings = warnings
            .map(|(reason, subject)| json!({ "what": subject, "why": reason, "warning": true }));

        let losses = self.lost.all.iter();
        let losses = losses.filter(|(reason, _)| !self.warnings.positions.contains_key(reason));
        let losses = losses.map(|(reason, subject)| json!({ "what": subject, "why": reason }));
        warnings.chain(losses).collect()
    }

    pub fn warnings(&self) -> Option<Section> {
        let lines = self.warnings.lines();
        let title = "Warnings: not taken over";
        (!lines.is_empty()).then_some(Section { title, lines })
    }

    /// What must be decided first, if anything.
    pub fn to_decide(&self) -> Option<Section> {
        let lines = self.decisions.lines();
        let title = "Decisions required before the import";
        (!lines.is_empty()).then_some(Section { title, lines })
    }

    /// The sections on what is imported and what is not.
    pub fn sections(&self) -> impl Iterator<Item = Section> {
        let counts = self.counts.iter().filter(|(_, count)| **count > 0);
        let counts = counts.map(|(kind, count)| (*count, label(kind).to_owned()));
        let tables = self.tables.iter();
        let tables = tables.map(|(name, rows)| (rows.read as u64, format!("{name}: {rows}")));

        let all = [
            ("To be imported", Lines::Counts(counts.collect())),
            ("Passwords", Lines::Counts(self.passwords.counts())),
            ("To be skipped, or imported with changes", self.lost.lines()),
            ("Rows by table", Lines::Counts(tables.collect())),
        ];
        let all = all.into_iter().filter(|(_, lines)| !lines.is_empty());
        all.map(|(title, lines)| Section { title, lines })
    }

    /// The counts, for the audit entry that begins the import. Later imports read the keys back from
    /// it, to learn what this dump had.
    pub fn audit_lines(&self) -> Vec<String> {
        let counts = self.counts.iter().filter(|(_, count)| **count > 0);
        let counts = counts.map(|(kind, count)| format!("{kind} = {count}"));
        counts.collect()
    }
}

impl Passwords {
    fn counts(&self) -> Vec<(u64, String)> {
        let names = shortened(self.none.iter(), NAMES_MAX);
        let all = [
            (self.readable + self.hashed_only, "accounts keep their password".to_owned()),
            (
                self.weak,
                "of them are limited to SCRAM-SHA-1 until they get a new password or log in with PLAIN"
                    .to_owned(),
            ),
            (
                self.none.len() as u64,
                format!("have no password and cannot log in until one is set: {names}"),
            ),
        ];
        all.into_iter().filter(|(count, _)| *count > 0).collect()
    }
}

/// The human-readable report.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for section in self.to_decide().into_iter().chain(self.warnings()) {
            writeln!(f, "{section}")?;
        }
        writeln!(f, "{}, {}", self.server, self.domain)?;
        for section in self.sections() {
            write!(f, "\n{section}")?;
        }
        Ok(())
    }
}

/// The label of a count in the human-readable report. The keys cannot be reworded, because the JSON
/// report and the audit log contain them.
fn label(key: &str) -> &str {
    match key {
        "contacts" => "contacts in rosters",
        "published items" => "items in PubSub nodes",
        "elements of private storage" => "private XML storage elements",
        "items of the pubsub service" => "PubSub items",
        "messages in rooms" => "room messages",
        "messages of the past" => "archived messages",
        "messages of the past, some of them twice" => "archived messages, including duplicates",
        "messages that wait" => "offline messages",
        "nodes of publish-subscribe" => "PubSub nodes",
        "requests of contacts" => "pending subscription requests",
        "vCards of rooms" => "room vCards",
        "locks and properties of external accounts" => {
            "lockouts and properties of external accounts"
        }
        key => key,
    }
}

/// The label of a key of [`ImportResult::kinds`](hearth_service::import::ImportResult::kinds), in the
/// words of the report that precedes the import. These keys cannot be reworded either.
pub fn kind_label(key: &str) -> &str {
    match key {
        "blocks" => "accounts with a blocklist or privacy lists",
        "directory" => "LDAP directory",
        "external accounts" => label("locks and properties of external accounts"),
        "external groups" => "shared external groups",
        "last seen" => "last-seen times",
        "messages" => "archived and offline messages",
        "nodes" => label("nodes of publish-subscribe"),
        "private" => label("elements of private storage"),
        "retired" => "retired room names",
        "rights" => "entries of permission lists",
        "room vcards" => label("vCards of rooms"),
        "services" => "chat services",
        "users" => "accounts",
        "vcards" => "vCards",
        key => key,
    }
}

/// Joins the first few names. Control characters are replaced, so that user-supplied names cannot
/// affect a terminal.
fn shortened<'n>(names: impl ExactSizeIterator<Item = &'n String>, max: usize) -> String {
    let more = names.len().saturating_sub(max);
    let names: Vec<&str> = names.take(max).map(String::as_str).collect();
    let mut text = names.join(", ");
    if more > 0 {
        text += &format!(" and {more} more");
    }
    text.chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .collect()
}

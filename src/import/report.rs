//! What comes over, what does not and why, and what must be decided first.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;

use serde_json::{Value, json};

/// How many names a line has for people. JSON has all.
const NAMED: usize = 5;
/// How many reasons people get.
const SHOWN: usize = 50;

/// Reasons in the order in which they came, each with those that it is about.
#[derive(Clone, Debug, Default)]
struct Notes {
    all: Vec<(String, BTreeSet<String>)>,
    places: HashMap<String, usize>,
}

impl Notes {
    fn add(&mut self, what: String, why: String) {
        let place = *self.places.entry(why.clone()).or_insert(self.all.len());
        match self.all.get_mut(place) {
            Some((_, others)) => drop(others.insert(what)),
            None => self.all.push((why, BTreeSet::from([what]))),
        }
    }

    fn remove(&mut self, why: &str) {
        self.all.retain(|(other, _)| other != why);
        let reasons = self.all.iter().map(|(why, _)| why.clone());
        self.places = reasons.zip(0..).collect();
    }

    fn to_json(&self) -> Value {
        let note = |(why, what): &(String, BTreeSet<String>)| json!({ "what": what, "why": why });
        self.all.iter().map(note).collect()
    }

    fn lines(&self) -> Lines {
        let note = |(why, what): &(String, BTreeSet<String>)| (shortened(what.iter()), why.clone());
        Lines::Notes {
            shown: self.all.iter().take(SHOWN).map(note).collect(),
            more: self.all.len().saturating_sub(SHOWN),
        }
    }
}

/// A property of the target cluster that makes a decision unnecessary.
#[derive(Clone, Copy, Debug)]
pub struct Remedy {
    pub key: &'static str,
    pub accepts: fn(&str) -> bool,
}

/// A part of the report for people.
pub struct Section {
    pub title: &'static str,
    pub lines: Lines,
}

pub enum Lines {
    /// How many there are, and of what.
    Counts(Vec<(u64, String)>),
    /// Names, and what is said of them.
    Notes {
        shown: Vec<(String, String)>,
        /// How many others there are.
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
                for (count, what) in counts {
                    writeln!(f, "  {count:>8} {what}")?;
                }
            }
            Lines::Notes { shown, more } => {
                for (what, why) in shown {
                    writeln!(f, "  {what}: {why}")?;
                }
                if *more > 0 {
                    writeln!(f, "  and {more} more, which --json shows")?;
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
    /// How many things there are of each kind.
    pub counts: BTreeMap<&'static str, u64>,
    /// How the passwords are stored.
    pub passwords: Passwords,
    lost: Notes,
    decisions: Notes,
    /// By the reason of the decision.
    remedies: Vec<(&'static str, Remedy)>,
    /// Whether it is about something that nobody wants to import.
    is_silent: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Passwords {
    pub readable: u64,
    /// Accounts of which there are only keys.
    pub keys: u64,
    /// Of these: those that can only use SCRAM-SHA-1 until they get a new password.
    pub weak: u64,
    pub none: Vec<String>,
}

impl Report {
    /// Whether what follows belongs to the import. If not, the report does not have it.
    pub fn heed(&mut self, is_wanted: bool) {
        self.is_silent = !is_wanted;
    }

    pub fn count(&mut self, kind: &'static str, more: u64) {
        if !self.is_silent {
            *self.counts.entry(kind).or_default() += more;
        }
    }

    /// Something does not come over, or not as it was.
    pub fn lose(&mut self, what: impl Into<String>, why: impl Into<String>) {
        if !self.is_silent {
            self.lost.add(what.into(), why.into());
        }
    }

    /// Something must be decided before an import makes sense.
    pub fn decide(&mut self, what: impl Into<String>, why: impl Into<String>) {
        if !self.is_silent {
            self.decisions.add(what.into(), why.into());
        }
    }

    /// Like [`Report::decide`], for a decision that [`Report::apply_remedies`] can clear.
    pub fn decide_unless(&mut self, remedy: Remedy, what: &str, why: &'static str) {
        if !self.is_silent {
            self.decide(what, why);
            self.remedies.push((why, remedy));
        }
    }

    /// Clears the decisions that the properties of the target cluster have already settled.
    pub fn apply_remedies(&mut self, property: impl Fn(&str) -> Option<String>) {
        for (why, remedy) in &self.remedies {
            if property(remedy.key).is_some_and(|value| (remedy.accepts)(value.trim())) {
                self.decisions.remove(why);
            }
        }
    }

    pub fn is_undecided(&self) -> bool {
        !self.decisions.all.is_empty()
    }

    pub fn to_json(&self) -> Value {
        let Passwords {
            readable,
            keys,
            weak,
            none,
        } = &self.passwords;
        json!({
            "server": self.server,
            "domain": self.domain,
            "counts": self.counts,
            "passwords": { "readable": readable, "keysOnly": keys, "onlyScramSha1": weak, "none": none },
            "notTakenOver": self.lost.to_json(),
            "decideFirst": self.decisions.to_json(),
        })
    }

    /// What must be decided first, if anything.
    pub fn to_decide(&self) -> Option<Section> {
        let lines = self.decisions.lines();
        let title = "To be decided first";
        (!lines.is_empty()).then_some(Section { title, lines })
    }

    /// What comes over, and what does not.
    pub fn sections(&self) -> impl Iterator<Item = Section> {
        let counts = self.counts.iter().filter(|(_, count)| **count > 0);
        let counts = counts.map(|(kind, count)| (*count, (*kind).to_owned()));
        let all = [
            ("Comes over", Lines::Counts(counts.collect())),
            ("Passwords", Lines::Counts(self.passwords.counts())),
            ("Does not come over, or not as it was", self.lost.lines()),
        ];
        let all = all.into_iter().filter(|(_, lines)| !lines.is_empty());
        all.map(|(title, lines)| Section { title, lines })
    }

    /// For the audit log.
    pub fn lines(&self) -> Vec<String> {
        let counts = self.counts.iter().filter(|(_, count)| **count > 0);
        let counts = counts.map(|(kind, count)| format!("{kind} = {count}"));
        counts.collect()
    }
}

impl Passwords {
    fn counts(&self) -> Vec<(u64, String)> {
        let names = shortened(self.none.iter());
        let all = [
            (self.readable + self.keys, "accounts keep theirs".to_owned()),
            (
                self.weak,
                "of them go on with SCRAM-SHA-1 until they get a new password, or log in with PLAIN"
                    .to_owned(),
            ),
            (
                self.none.len() as u64,
                format!("have none, so nobody can log in there until they get one: {names}"),
            ),
        ];
        all.into_iter().filter(|(count, _)| *count > 0).collect()
    }
}

/// For people.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(section) = self.to_decide() {
            writeln!(f, "{section}")?;
        }
        writeln!(f, "{}, {}", self.server, self.domain)?;
        for section in self.sections() {
            write!(f, "\n{section}")?;
        }
        Ok(())
    }
}

/// Names that other people chose must not move the cursor of a terminal.
fn shortened<'n>(names: impl ExactSizeIterator<Item = &'n String>) -> String {
    let more = names.len().saturating_sub(NAMED);
    let names: Vec<&str> = names.take(NAMED).map(String::as_str).collect();
    let mut text = names.join(", ");
    if more > 0 {
        text += &format!(" and {more} more");
    }
    text.chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .collect()
}

//! Golden cases: for each format, every kind of command in states in which it succeeds and changes something.
//!
//! A [golden log](super::golden) shows only the state at its end, and has only the random commands that happened to
//! succeed. The file `cases.txt` is a tree of short logs instead, with a check after every entry. Each line has:
//!
//! 1. the number of the line whose state it starts from, or 0 for the empty state,
//! 2. the log entry, in hexadecimal,
//! 3. a digest of the entry's outcome, of what it writes to the tables, and of the state after it,
//! 4. the kind of its command, which no test reads, so that names can change.

mod record;
mod scripts;

use std::collections::BTreeSet;

use data_encoding::HEXLOWER;
use hearth_base::formats::{NEWEST, OLDEST};
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use sha2::{Digest, Sha256};

pub(super) use self::record::record;
use super::golden;
use crate::testing::arbitrary;
use crate::testing::kinds::{Kind, every_kind, kind};
use crate::{Applied, Command, LogEntry, State, encoding};

/// Enough to draw the rarest kind dozens of times.
const DRAWS: usize = 60_000;

struct Case {
    parent: usize,
    entry: LogEntry,
    digest: String,
    kind: Kind,
}

impl Case {
    fn parse(line: &str) -> Self {
        let fields: Vec<&str> = line.split(' ').collect();
        let bytes = HEXLOWER.decode(fields[1].as_bytes()).unwrap();
        let entry = LogEntry::decode(&bytes).unwrap();
        assert_eq!(entry.encode().unwrap(), bytes);

        Self {
            parent: fields[0].parse().unwrap(),
            kind: kind(&entry.proposal.command),
            entry,
            digest: fields[2].into(),
        }
    }

    fn to_line(&self) -> String {
        let entry = HEXLOWER.encode(&self.entry.encode().unwrap());
        format!("{} {entry} {} {}\n", self.parent, self.digest, self.kind)
    }
}

fn cases(format: u8) -> Vec<Case> {
    golden::cases(format).lines().map(Case::parse).collect()
}

/// The kinds that have a case in a format. The scripts of upgrades also have entries of older formats.
fn recorded_kinds(format: u8) -> BTreeSet<Kind> {
    let own = cases(format)
        .into_iter()
        .filter(|case| case.entry.format == format);
    own.map(|case| case.kind).collect()
}

/// Applies an entry to a copy of a state.
fn apply(before: &State, entry: &LogEntry) -> (State, Applied) {
    let mut state = before.clone();
    let applied = state.apply(before.index + 1, entry.clone());
    (state, applied)
}

fn digest(format: u8, state: &State, applied: &Applied) -> String {
    let mut hash = Sha256::new();
    hash.update(encoding::encode(format, &applied.outcome).unwrap());
    for put in &applied.table {
        let fields = (put.table, put.key, &put.value, &put.index_keys);
        hash.update(encoding::encode(format, &fields).unwrap());
    }
    for (collection, record) in state.records_in(format) {
        hash.update([collection]);
        hash.update(record);
    }
    HEXLOWER.encode(&hash.finalize()[..8])
}

/// The same random commands in every run.
fn random_commands() -> impl Iterator<Item = Command> {
    let strategy = arbitrary::any_command();
    let mut runner = TestRunner::deterministic();
    std::iter::repeat_with(move || strategy.new_tree(&mut runner).unwrap().current())
}

#[test]
fn every_golden_case_has_its_recorded_result() {
    let mut changed = Vec::new();
    for format in OLDEST..=NEWEST {
        // The cases that follow a changed one have no state, and are skipped.
        let mut states = vec![Some(State::default())];
        for (line, case) in (1..).zip(cases(format)) {
            let Some(before) = &states[case.parent] else {
                states.push(None);
                continue;
            };

            let (state, applied) = apply(before, &case.entry);
            let is_same = digest(format, &state, &applied) == case.digest;
            if !is_same {
                changed.push(format!(
                    "{format}/cases.txt:{line}: {}, {:?}",
                    case.kind, applied.outcome
                ));
            }
            states.push(is_same.then_some(state));
        }
    }

    assert!(
        changed.is_empty(),
        "these entries have another result: {changed:#?}\n\
         The rules of a released format must not change: see docs/formats.md. \
         For the newest format, run `make test-one T=write_golden`."
    );
}

#[test]
fn every_kind_of_command_has_a_strategy() {
    let mut missing = every_kind();
    for command in random_commands().take(DRAWS) {
        missing.remove(kind(&command));
        if missing.is_empty() {
            return;
        }
    }
    panic!("`arbitrary::any_command` never draws {missing:?}");
}

#[test]
fn every_kind_of_command_has_a_case_in_the_newest_format() {
    let missing = &every_kind() - &recorded_kinds(NEWEST);
    assert!(
        missing.is_empty(),
        "{missing:?} are in no golden case: run `make test-one T=write_golden`"
    );
}

#[test]
fn every_kind_of_command_has_a_case_in_each_format_that_can_hold_it() {
    let newest = cases(NEWEST);
    for format in OLDEST..NEWEST {
        let fits = |case: &&Case| encoding::encode(format, &case.entry.proposal.command).is_ok();
        let expected: BTreeSet<Kind> = newest.iter().filter(fits).map(|case| case.kind).collect();

        let missing = &expected - &recorded_kinds(format);
        assert!(
            missing.is_empty(),
            "format {format} can hold {missing:?}, but has no case. A new variant needs `Since`."
        );
    }
}

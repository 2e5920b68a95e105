//! Finds the cases of a format. After the [scripts](super::scripts), it tries random commands on the states that
//! earlier cases have left, and keeps those that change something.

use std::collections::{BTreeMap, BTreeSet};

use hearth_base::clock::Timestamp;

use super::{Case, DRAWS, apply, digest, random_commands, scripts};
use crate::testing::arbitrary;
use crate::testing::kinds::{Kind, kind};
use crate::{Command, LogEntry, Proposal, State, encoding, nodes};

const CASES_PER_KIND: usize = 3;
const MAX_PASSES: usize = 4;

/// How many random commands of a kind are tried on one state.
const SAMPLES_PER_KIND: usize = 100;

/// Random commands are not tried on longer logs, whose states are slow to compare.
const MAX_PARENT_INDEX: u64 = 40;

/// The kinds that never change the state. Their cases pin that, and their replies.
const STORE_NOTHING: [Kind; 5] = [
    "Audit::WriteEntry",
    "Nodes::PinState",
    "Sessions::Announce",
    "Sessions::Broadcast",
    "Sessions::Replace",
];

/// The cases so far. They are named by their line, and line 0 is the empty state.
struct Tree {
    format: u8,
    cases: Vec<Case>,
    /// The state after each line.
    states: Vec<State>,
}

impl Tree {
    fn new(format: u8) -> Self {
        Self {
            format,
            cases: Vec::new(),
            states: vec![State::default()],
        }
    }

    fn log(&mut self, line: usize) -> Log<'_> {
        Log { tree: self, line }
    }

    /// An audited entry in the format of the state, a second later than its parent.
    fn entry(&self, parent: usize, command: Command) -> LogEntry {
        let index = self.states[parent].index;
        let base = arbitrary::audited(command, index.into());
        let proposal = Proposal {
            id: None,
            at: Timestamp(base.at.0 + 1000 * i64::try_from(index).unwrap()),
            ..base
        };
        LogEntry {
            format: self.states[parent].nodes.format(),
            proposed_after: index,
            proposal,
        }
    }

    fn push(&mut self, parent: usize, entry: LogEntry) -> usize {
        let (state, applied) = apply(&self.states[parent], &entry);
        let digest = digest(self.format, &state, &applied);
        self.states.push(state);
        self.cases.push(Case {
            parent,
            kind: kind(&entry.proposal.command),
            entry,
            digest,
        });
        self.cases.len()
    }

    /// Whether an entry succeeds, and its command stores something by itself.
    fn has_effect(&self, parent: usize, entry: &LogEntry) -> bool {
        let mut unaudited = entry.clone();
        unaudited.proposal.audit = None;

        let before = &self.states[parent];
        let (after, applied) = apply(before, &unaudited);
        applied.outcome.is_ok()
            && (!applied.table.is_empty()
                || !after.records().eq(before.records())
                || STORE_NOTHING.contains(&kind(&entry.proposal.command)))
    }

    fn count(&self, kind: Kind) -> usize {
        let own = self
            .cases
            .iter()
            .filter(|case| case.entry.format == self.format);
        own.filter(|case| case.kind == kind).count()
    }

    /// The lines of the same collection as `kind`, whose states probably have something for it to change.
    fn related(&self, kind: Kind) -> impl Iterator<Item = usize> {
        (1..)
            .zip(&self.cases)
            .filter(move |(_, case)| collection(case.kind) == collection(kind))
            .filter(|(_, case)| case.entry.format == self.format)
            .filter(|(_, case)| case.entry.proposed_after < MAX_PARENT_INDEX)
            .map(|(line, _)| line)
    }

    /// Adds the first of the commands that has an effect after `parent`.
    fn extend(&mut self, parent: usize, commands: &[Command]) {
        // Each parent begins with another command, for variety.
        let (front, back) = commands.split_at(parent % commands.len());
        let mut entries =
            (back.iter().chain(front)).map(|command| self.entry(parent, command.clone()));
        if let Some(entry) = entries.find(|entry| self.has_effect(parent, entry)) {
            self.push(parent, entry);
        }
    }

    /// Adds cases up to a maximum for each kind, after the lines `starts` and after related ones.
    fn search(&mut self, samples: &BTreeMap<Kind, Vec<Command>>, starts: [usize; 2], max: usize) {
        // A case can prepare the state for another, so this goes on until a round finds nothing.
        let mut tried = BTreeSet::new();
        let mut known = 0;
        while known < self.cases.len() {
            known = self.cases.len();
            for (kind, commands) in samples {
                let parents: Vec<usize> = starts.into_iter().chain(self.related(kind)).collect();
                for parent in parents {
                    if self.count(kind) < max && tried.insert((kind, parent)) {
                        self.extend(parent, commands);
                    }
                }
            }
        }
    }
}

fn collection(kind: &str) -> Option<&str> {
    kind.split("::").next()
}

/// A log that a script extends.
pub(super) struct Log<'a> {
    tree: &'a mut Tree,
    line: usize,
}

impl Log<'_> {
    pub(super) fn state(&self) -> &State {
        &self.tree.states[self.line]
    }

    /// The format that is being recorded.
    pub(super) fn format(&self) -> u8 {
        self.tree.format
    }

    /// Raises the format, as the first entry of a cluster or the end of an upgrade does.
    pub(super) fn raise(&mut self, format: u8) {
        let raise = nodes::Command::RaiseFormat(format);
        let entry = LogEntry {
            format,
            ..self.tree.entry(self.line, raise.into())
        };
        self.line = self.tree.push(self.line, entry);
    }

    /// Appends a command, and returns its index. Skips it if the format cannot hold it, or it has no effect.
    pub(super) fn add(&mut self, command: impl Into<Command>) -> Option<u64> {
        self.add_with(command, |_| {})
    }

    pub(super) fn add_with(
        &mut self,
        command: impl Into<Command>,
        edit: impl FnOnce(&mut Proposal),
    ) -> Option<u64> {
        let mut entry = self.tree.entry(self.line, command.into());
        edit(&mut entry.proposal);
        entry.encode().ok()?;
        if !self.tree.has_effect(self.line, &entry) {
            let outcome = apply(self.state(), &entry).1.outcome;
            println!(
                "a script's {} has no effect: {outcome:?}",
                kind(&entry.proposal.command)
            );
            return None;
        }

        self.line = self.tree.push(self.line, entry);
        Some(self.state().index)
    }
}

/// Different random commands of each kind that the format can hold.
fn samples(format: u8, commands: impl Iterator<Item = Command>) -> BTreeMap<Kind, Vec<Command>> {
    let mut samples = BTreeMap::<Kind, Vec<Command>>::new();
    for command in commands.filter(|command| encoding::encode(format, command).is_ok()) {
        let known = samples.entry(kind(&command)).or_default();
        if known.len() < SAMPLES_PER_KIND && !known.contains(&command) {
            known.push(command);
        }
    }
    samples
}

/// The text of a format's `cases.txt`.
pub(crate) fn record(format: u8) -> String {
    let mut tree = Tree::new(format);
    let mut log = tree.log(0);
    log.raise(format);
    let empty = log.line;
    scripts::chat(&mut log).unwrap();
    let chat = log.line;

    let groups = [
        (0, scripts::UPGRADES),
        (empty, scripts::FROM_EMPTY),
        (chat, scripts::FROM_CHAT),
    ];
    for (start, scripts) in groups {
        for script in scripts {
            script(&mut tree.log(start));
        }
    }

    // Each further pass has other commands, and gives the collections of the missing kinds more states to try them on.
    let mut commands = random_commands();
    let mut missing = BTreeSet::<Kind>::new();
    for pass in 1..=MAX_PASSES {
        let mut samples = samples(format, commands.by_ref().take(DRAWS));
        samples.retain(|kind, _| {
            pass == 1
                || missing
                    .iter()
                    .any(|other| collection(other) == collection(kind))
        });
        tree.search(&samples, [chat, empty], pass * CASES_PER_KIND);

        missing.extend(samples.into_keys());
        missing.retain(|kind| tree.count(kind) == 0);
        if missing.is_empty() {
            return tree.cases.iter().map(Case::to_line).collect();
        }
    }
    panic!(
        "no random command of {missing:?} has an effect in format {format}: add a script in tests/cases/scripts"
    );
}

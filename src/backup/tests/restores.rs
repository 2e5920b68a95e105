//! The invariants, whatever happens to the followers, their target, and the cluster's disks and clocks:
//!
//! - Once a follower has checked, a restore reaches the index that it reports, or it warns. The loss of an old file may wait
//!   for the hourly listing, and damage inside a file for `verify`.
//! - Every point that the archive offers is the cluster's exact state there.

use std::fs;

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::formats::NEWEST;
use hearth_state::testing::arbitrary;
use hearth_state::{Command, Proposal, audit, files, messages, undeletions};
use proptest::prelude::*;
use proptest::sample::Index;

use super::Site;
use crate::{Follower, Goal, Period, verify};

const HOUR_MILLIS: i64 = 3_600_000;

#[derive(Clone, Debug)]
enum Operation {
    Propose(Vec<Proposal>),
    Upload,
    Elect,
    Upgrade,
    Purge,
    NextDay,
    /// One of two followers takes a step.
    Step(usize),
    Check(usize),
    Upkeep(usize),
    Kill(usize),
    /// The target fails after this many changes, until it is repaired.
    Break(u64),
    Repair,
}

/// What can put a part of the archive out of reach.
#[derive(Clone, Debug)]
enum Mishap {
    Lose(Index),
    /// The target returns to an older copy, which lacks this many files.
    Revert(usize),
    Corrupt(Index),
    /// See [`Faults::false_successes`](super::Faults::false_successes).
    FalseSuccesses(u8),
    RollBack {
        to: Index,
        resets_clock: bool,
    },
    MisdateNextBase {
        hours: i64,
    },
    UnavailableFiles,
}

fn operation() -> impl Strategy<Value = Operation> {
    use Operation::*;

    prop_oneof![
        8 => arbitrary::proposals(12).prop_map(Propose),
        3 => Just(Upload),
        1 => Just(Elect),
        1 => Just(Upgrade),
        1 => Just(Purge),
        2 => Just(NextDay),
        8 => (0..2_usize).prop_map(Step),
        4 => (0..2_usize).prop_map(Check),
        2 => (0..2_usize).prop_map(Upkeep),
        2 => (0..2_usize).prop_map(Kill),
        1 => (0..4_u64).prop_map(Break),
        2 => Just(Repair),
    ]
}

fn mishap() -> impl Strategy<Value = Mishap> {
    use Mishap::*;

    prop_oneof![
        2 => any::<Index>().prop_map(Lose),
        2 => (1..5_usize).prop_map(Revert),
        1 => any::<Index>().prop_map(Corrupt),
        2 => (1..8_u8).prop_map(FalseSuccesses),
        3 => any::<(Index, bool)>().prop_map(|(to, resets_clock)| RollBack { to, resets_clock }),
        1 => prop::sample::select(vec![-9000, -2, 2, 9000]).prop_map(|hours| MisdateNextBase { hours }),
        1 => Just(UnavailableFiles),
    ]
}

/// Leaves out or corrects what no node would propose.
fn make_realistic(mut proposal: Proposal) -> Option<Proposal> {
    let tombstones = match &mut proposal.command {
        // A random link would break the audit log's hash chain, and a random file has no content.
        Command::Audit(audit::Command::Expire(_)) | Command::Files(files::Command::Add(_)) => {
            return None;
        }
        Command::Undeletions(undeletions::Command::Undelete((new, _)))
            if matches!(new.object, undeletions::Object::File(_)) =>
        {
            return None;
        }
        Command::Messages(messages::Command::Retract(one)) => Some(&mut one.tombstones),
        Command::Messages(messages::Command::Remove(one)) => Some(&mut one.tombstones),
        Command::Messages(messages::Command::Post(one)) => {
            one.retraction.as_mut().map(|one| &mut one.tombstones)
        }
        _ => None,
    };

    for tombstone in tombstones.into_iter().flatten() {
        tombstone.archived.message.stanza = "<message><retracted/></message>".into();
    }
    Some(proposal)
}

struct Run {
    site: Site,
    followers: [Follower; 2],
    /// Whether a file has been lost since each follower's last hourly listing.
    needs_listing: [bool; 2],
    has_corrupt_files: bool,
}

impl Run {
    fn new(format: u8, keep_days: Option<u32>) -> Self {
        let site = Site {
            keep: keep_days.map(|days| DAY * days),
            ..Site::new(format)
        };

        Self {
            followers: [site.follower(), site.follower()],
            site,
            needs_listing: [false; 2],
            has_corrupt_files: false,
        }
    }

    fn perform(&mut self, operation: Operation) {
        let site = &self.site;
        match operation {
            Operation::Propose(proposals) => {
                for proposal in proposals.into_iter().filter_map(make_realistic) {
                    site.cluster.lock().propose(proposal);
                }
            }
            Operation::Upload => site.cluster.lock().upload(),
            Operation::Elect => site.cluster.lock().elect(),
            Operation::Upgrade => self.upgrade(),
            Operation::Purge => site.cluster.lock().purge(),
            Operation::NextDay => {
                let mut cluster = site.cluster.lock();
                cluster.now = cluster.now.later(DAY);
            }
            Operation::Step(which) => drop(self.followers[which].step_with_upkeep()),
            Operation::Check(which) => self.check(which),
            Operation::Upkeep(which) => self.followers[which].force_upkeep(),
            Operation::Kill(which) => self.followers[which] = site.follower(),
            Operation::Break(changes) => site.faults.lock().changes_left = Some(changes),
            Operation::Repair => self.repair(),
        }
    }

    /// What was stored before the first upgrade counts as the work of an old follower.
    fn upgrade(&mut self) {
        let site = &self.site;
        if site.cluster.lock().indexes_in(NEWEST).is_empty() {
            site.remove_links();
            self.followers = [site.follower(), site.follower()];
        }
        site.cluster.lock().raise_format(NEWEST);
    }

    fn repair(&self) {
        let mut faults = self.site.faults.lock();
        faults.changes_left = None;
        faults.false_successes = 0;
        self.site.cluster.lock().has_unavailable_files = false;
    }

    fn suffer(&mut self, mishap: Mishap) {
        let site = &self.site;
        let files = site.files("");
        match mishap {
            Mishap::Lose(_) | Mishap::Corrupt(_) if files.is_empty() => {}
            Mishap::Lose(pick) => {
                fs::remove_file(pick.get(&files)).unwrap();
                self.needs_listing = [true; 2];
            }
            Mishap::Revert(count) => {
                let created = &mut site.faults.lock().created;
                for key in created.drain(created.len().saturating_sub(count)..) {
                    site.target().storage.delete(&key).unwrap();

                    // The marker, and an upload that was stored late, count as old files.
                    if !key.contains('/') || site.dir.path().join(key + ".gone").exists() {
                        self.needs_listing = [true; 2];
                    }
                }
            }
            Mishap::Corrupt(pick) => {
                let mut bytes = fs::read(pick.get(&files)).unwrap();
                bytes.truncate(bytes.len() / 2);
                fs::write(pick.get(&files), bytes).unwrap();
                self.has_corrupt_files = true;
            }
            Mishap::FalseSuccesses(bits) => site.faults.lock().false_successes = bits,
            Mishap::RollBack { to, resets_clock } => {
                let mut cluster = site.cluster.lock();
                let index = *to.get(&cluster.indexes_in(NEWEST));
                cluster.roll_back(index, resets_clock);
            }
            Mishap::MisdateNextBase { hours } => {
                site.cluster.lock().base_clock_error = hours * HOUR_MILLIS;
            }
            Mishap::UnavailableFiles => site.cluster.lock().has_unavailable_files = true,
        }
    }

    /// Lets a follower check its archive, and compares its report with a restore.
    fn check(&mut self, which: usize) {
        let follower = &mut self.followers[which];
        if std::mem::take(&mut self.needs_listing[which]) {
            follower.force_upkeep();
        }

        self.site.cluster.lock().last_report = None;
        follower.force_check();
        let report = self.site.cluster.lock().last_report.take();
        let report = report.filter(|report| report.error.is_none());
        if let Some(reported) = report.and_then(|report| report.archived) {
            self.assert_restorable(reported);
        }
    }

    fn assert_restorable(&self, reported: u64) {
        let (point, contents) = match self.site.restore(Goal::Latest) {
            Err(_) if self.has_corrupt_files => {
                let found = verify(&self.site.archive(), false).unwrap();
                return assert_ne!(found.problems, [""; 0]);
            }
            restored => restored.unwrap(),
        };

        // The generated commands include bookkeeping, which a follower reports without having stored it.
        let cluster = self.site.cluster.lock();
        assert!(
            !cluster.has_writes(point.index + 1..reported + 1),
            "reported {reported}, but a restore reaches {}",
            point.index
        );
        assert_eq!(contents, cluster.contents_at(point.index));
    }

    /// Ends the faults, after which a follower must make the latest state restorable by itself.
    fn recover(&mut self) {
        self.repair();
        self.site.cluster.lock().upload();
        self.followers[0].catch_up();

        let last = self.site.cluster.lock().state.index;
        self.assert_restorable(last);
    }

    fn assert_exact(&self, period: &Period, pick: &Index) {
        let site = &self.site;
        let indexes = (period.last_index - period.first_index + 1) as usize;
        let index = period.first_index + pick.index(indexes) as u64;
        let (point, contents) = site.restore(Goal::Index(index)).unwrap();
        assert_eq!(point.index, index);
        assert_eq!(contents, site.cluster.lock().contents_at(index));

        let millis = (period.to.0 - period.from.0 + 1) as usize;
        let time = Timestamp(period.from.0 + pick.index(millis) as i64);
        let (_, contents) = site.restore(Goal::Time(time)).unwrap();
        let cluster = site.cluster.lock();
        assert_eq!(contents, cluster.contents_at(cluster.index_at(time)));
    }
}

/// The last case that is shown is the minimal one.
impl Drop for Run {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!(
                "{:#?}\n{:#?}",
                self.site.cluster.lock().said,
                self.site.files("")
            );
        }
    }
}

proptest! {
    #![proptest_config(arbitrary::config(20))]

    #[test]
    fn a_restore_to_any_index_or_time_gives_the_state_there(
        operations in prop::collection::vec(operation(), 10..50),
        keep_days in prop::option::of(0..3_u32),
        points in prop::collection::vec(any::<Index>(), 3),
    ) {
        let mut run = Run::new(5, keep_days);
        operations.into_iter().for_each(|operation| run.perform(operation));
        run.recover();

        let archive = run.site.archive();
        prop_assert_eq!(verify(&archive, true).unwrap().problems, [""; 0]);
        for period in archive.catalog.periods() {
            points.iter().for_each(|pick| run.assert_exact(&period, pick));
        }
    }

    #[test]
    fn a_restore_reaches_the_reported_index_unless_there_is_a_warning(
        steps in prop::collection::vec((operation(), prop::option::weighted(0.15, mishap())), 10..50),
        keep_days in prop::option::of(0..3_u32),
    ) {
        let mut run = Run::new(NEWEST, keep_days);
        for (operation, mishap) in steps {
            run.perform(operation);
            mishap.into_iter().for_each(|mishap| run.suffer(mishap));
        }

        run.check(1);
        run.recover();
    }
}

//! The invariant: whatever happens to a follower, every point that its archive offers is the cluster's exact state there,
//! and the archive has everything that the follower has reported.

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::formats::NEWEST;
use hearth_state::testing::arbitrary;
use hearth_state::{Command, Proposal, audit, files, messages, undeletions};
use proptest::prelude::*;
use proptest::sample::Index;

use super::Site;
use crate::{Follower, Goal, verify};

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
    Upkeep(usize),
    Kill(usize),
    /// The target fails after this many changes, until it is repaired.
    Break(i64),
    Repair,
}

fn operation() -> impl Strategy<Value = Operation> {
    use Operation::*;

    prop_oneof![
        8 => arbitrary::proposals(12).prop_map(Propose),
        2 => Just(Upload),
        1 => Just(Elect),
        1 => Just(Upgrade),
        1 => Just(Purge),
        2 => Just(NextDay),
        8 => (0..2_usize).prop_map(Step),
        3 => (0..2_usize).prop_map(Upkeep),
        2 => (0..2_usize).prop_map(Kill),
        1 => (0..4_i64).prop_map(Break),
        2 => Just(Repair),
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

fn perform(site: &Site, followers: &mut [Follower; 2], operation: Operation) {
    match operation {
        Operation::Propose(proposals) => {
            for proposal in proposals.into_iter().filter_map(make_realistic) {
                site.cluster.lock().propose(proposal);
            }
        }
        Operation::Upload => site.cluster.lock().upload(),
        Operation::Elect => site.cluster.lock().elect(),
        Operation::Upgrade => site.cluster.lock().raise_format(NEWEST),
        Operation::Purge => site.cluster.lock().purge(),
        Operation::NextDay => {
            let mut cluster = site.cluster.lock();
            cluster.now = cluster.now.later(DAY);
        }
        Operation::Step(which) => followers[which].step_with_upkeep(),
        Operation::Upkeep(which) => followers[which].force_upkeep(),
        Operation::Kill(which) => followers[which] = site.follower(),
        Operation::Break(changes) => site.fail_after(changes),
        Operation::Repair => site.fail_after(i64::MAX),
    }
}

fn check_report(site: &Site) {
    let report = site.cluster.lock().last_report.take();
    let Some(reported) = report.and_then(|report| report.archived) else {
        return;
    };

    // The generated commands include bookkeeping, which a follower reports without having stored it.
    let periods = site.archive().catalog.periods();
    let archived = periods
        .iter()
        .map(|period| period.last_index)
        .max()
        .unwrap();
    assert!(
        !site.cluster.lock().has_writes(archived + 1..reported + 1),
        "reported {reported}, but has {archived}"
    );
}

proptest! {
    #![proptest_config(arbitrary::config(32))]

    #[test]
    fn a_restore_to_any_index_or_time_gives_the_state_there(
        operations in prop::collection::vec(operation(), 10..50),
        keep_days in prop::option::of(0..3_u32),
        points in prop::collection::vec(any::<Index>(), 3),
    ) {
        let site = Site { keep: keep_days.map(|days| DAY * days), ..Site::new(5) };
        let mut followers = [site.follower(), site.follower()];
        for operation in operations {
            perform(&site, &mut followers, operation);
            check_report(&site);
        }

        site.fail_after(i64::MAX);
        site.cluster.lock().upload();
        followers[0].catch_up();

        let archive = site.archive();
        prop_assert_eq!(verify(&archive, true).unwrap().problems, [""; 0]);

        let last = site.cluster.lock().state.index;
        let (point, contents) = site.restore(Goal::Latest).unwrap();
        prop_assert_eq!((point.index, contents), (last, site.cluster.lock().contents_at(last)));

        for (period, pick) in archive.catalog.periods().iter().flat_map(|period| points.iter().map(move |pick| (period, pick))) {
            let index = period.first_index + pick.index((period.last_index - period.first_index + 1) as usize) as u64;
            let (point, contents) = site.restore(Goal::Index(index)).unwrap();
            prop_assert_eq!((point.index, contents), (index, site.cluster.lock().contents_at(index)));

            let time = Timestamp(period.from.0 + pick.index((period.to.0 - period.from.0 + 1) as usize) as i64);
            let (_, contents) = site.restore(Goal::Time(time)).unwrap();
            let cluster = site.cluster.lock();
            prop_assert_eq!(contents, cluster.contents_at(cluster.index_at(time)));
        }
    }
}

//! Pinned snapshots: the state at certain log indexes, which every node retains for a while. They
//! are used to compare checksums, and to serve all pages of a list from one state on any node.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::sync::{Mutex, MutexGuard};
use hearth_state::State;

/// States share structure, so a snapshot costs only the memory of what has changed since.
const COUNT_MAX: usize = 128;
/// New snapshots cannot evict this many of the most recently read ones.
const PROTECTED_MAX: usize = 64;
const IDLE_TIMEOUT: Duration = Duration::from_secs(5 * 60);
const AGE_MAX: Duration = Duration::from_secs(30 * 60);
/// How far a snapshot may be behind the log, in entries.
const LAG_MAX: u64 = 200_000;
/// A new listing only shares a snapshot younger than this, which has nearly its whole lifetime left
/// on every node.
const SHARED_AGE_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
struct Snapshot {
    state: Arc<State>,
    pinned: Instant,
    /// When this node last served a page from it, other than a first page.
    last_read: Option<Instant>,
}

impl Snapshot {
    fn last_used(&self) -> Instant {
        self.last_read.unwrap_or(self.pinned)
    }
}

/// Clones are handles to the same snapshots.
#[derive(Clone, Debug, Default)]
pub struct PinnedSnapshots(Arc<Mutex<Vec<Snapshot>>>);

impl PinnedSnapshots {
    pub fn add(&self, state: State) {
        self.prune(state.index);

        let mut snapshots = self.snapshots();
        if snapshots.len() >= COUNT_MAX
            && let Some(position) = next_to_evict(&snapshots)
        {
            snapshots.remove(position);
        }
        snapshots.push(Snapshot {
            state: Arc::new(state),
            pinned: Instant::now(),
            last_read: None,
        });
    }

    /// Drops the snapshots that have expired now that this index is applied.
    pub fn prune(&self, index: u64) {
        self.expire(index, Instant::now());
    }

    /// Drops all snapshots. Call it when the state is replaced: they share no structure with the new
    /// one, so they would hold a whole copy for each replacement.
    pub(crate) fn clear(&self) {
        self.snapshots().clear();
    }

    fn expire(&self, index: u64, now: Instant) {
        self.snapshots().retain(|snapshot| {
            now <= snapshot.last_used() + IDLE_TIMEOUT
                && now <= snapshot.pinned + AGE_MAX
                && index <= snapshot.state.index + LAG_MAX
        });
    }

    /// The state of this index, if it is pinned.
    pub fn get(&self, index: u64) -> Option<Arc<State>> {
        self.find(index, |_| true)
    }

    /// As [`Self::get`], if it was pinned so recently that a new list can share it.
    pub fn get_recent(&self, index: u64) -> Option<Arc<State>> {
        self.find(index, |snapshot| {
            snapshot.pinned.elapsed() <= SHARED_AGE_MAX
        })
    }

    /// As [`Self::get`], for the next page of a list. This restarts the idle timeout and protects
    /// the snapshot from eviction.
    pub fn read(&self, index: u64) -> Option<Arc<State>> {
        self.read_at(index, Instant::now())
    }

    fn read_at(&self, index: u64, now: Instant) -> Option<Arc<State>> {
        self.find(index, |snapshot| {
            snapshot.last_read = Some(now);
            true
        })
    }

    fn find(&self, index: u64, accept: impl FnOnce(&mut Snapshot) -> bool) -> Option<Arc<State>> {
        let mut snapshots = self.snapshots();
        let found = snapshots
            .iter_mut()
            .find(|snapshot| snapshot.state.index == index)?;
        accept(found).then(|| Arc::clone(&found.state))
    }

    fn snapshots(&self) -> MutexGuard<'_, Vec<Snapshot>> {
        self.0.lock()
    }
}

/// The position of the oldest snapshot that was never read or, if more than [`PROTECTED_MAX`] were
/// read, of the least recently read one.
fn next_to_evict(snapshots: &[Snapshot]) -> Option<usize> {
    let was_read = |snapshot: &Snapshot| snapshot.last_read.is_some();
    let read_count = snapshots
        .iter()
        .filter(|snapshot| was_read(snapshot))
        .count();
    let evicts_read = read_count > PROTECTED_MAX;

    snapshots
        .iter()
        .enumerate()
        .filter(|(_, snapshot)| was_read(snapshot) == evicts_read)
        .min_by_key(|(_, snapshot)| snapshot.last_used())
        .map(|(position, _)| position)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pin(snapshots: &PinnedSnapshots, index: u64) {
        snapshots.add(State {
            index,
            ..State::default()
        });
    }

    fn pinned(marks: &PinnedSnapshots) -> Vec<u64> {
        marks
            .snapshots()
            .iter()
            .map(|snapshot| snapshot.state.index)
            .collect()
    }

    #[test]
    fn a_snapshot_that_is_being_read_outlives_newer_ones() {
        let marks = PinnedSnapshots::default();
        pin(&marks, 1);
        assert!(marks.read(1).is_some());
        (2..=1000).for_each(|index| pin(&marks, index));
        let expected: Vec<u64> = [1].into_iter().chain(874..=1000).collect();
        assert_eq!(pinned(&marks), expected);
        marks.prune(999 + LAG_MAX);
        assert_eq!(pinned(&marks), [999, 1000]);
    }

    #[test]
    fn snapshots_that_were_read_leave_room_for_new_ones() {
        let marks = PinnedSnapshots::default();
        for index in 1..=200 {
            pin(&marks, index);
            marks.read(index);
        }
        (201..=400).for_each(|index| pin(&marks, index));
        let expected: Vec<u64> = (137..=200).chain(337..=400).collect();
        assert_eq!(pinned(&marks), expected);
    }

    #[test]
    fn reading_extends_the_life_of_a_snapshot_up_to_a_limit() {
        let marks = PinnedSnapshots::default();
        (1..=2).for_each(|index| pin(&marks, index));
        let start = Instant::now();
        let minute = |minutes: u64| start + Duration::from_secs(60 * minutes);
        marks.read_at(1, minute(4));
        marks.expire(2, minute(6));
        assert_eq!(pinned(&marks), [1]);
        marks.read_at(1, minute(29));
        marks.expire(2, minute(31));
        assert!(marks.get(1).is_none());
    }
}

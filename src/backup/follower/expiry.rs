//! Decides which files `--keep-days` deletes, and deletes them.

use std::cmp::Ordering;
use std::io;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use uuid::Uuid;

use super::Cluster;
use crate::names::{Base, History};
use crate::storage::PARALLEL_REQUESTS;
use crate::timeline::Timeline;
use crate::{BoxError, Catalog, Target};

/// A follower writes every five minutes, so a cluster whose log has not grown for this long is no longer followed.
const ENDED_AFTER: Duration = Duration::from_secs(3600);

/// The keys of what has expired in one history.
#[derive(Default)]
pub(super) struct Expired {
    files: Vec<String>,
    /// They stay until all the files are gone. Otherwise a base that cannot be deleted would pass for a complete one, or for
    /// that of an unrelated cluster, and its failure would no longer be reported.
    marks: Vec<String>,
}

/// The clusters whose chains a follower may expire: its own, and those that it has replaced.
///
/// An earlier cluster that is still followed has not been replaced. The later one is then a drill, or a mistake.
pub(super) fn expirable_clusters(
    catalog: &Catalog,
    followed: History,
    predecessors: &[Uuid],
    now: Timestamp,
) -> Vec<Uuid> {
    // A restored cluster knows only the one that it was restored from. The archive records those before that.
    let is_earlier = |other: History| {
        predecessors.contains(&other.cluster)
            || catalog.order(other, followed) == Some(Ordering::Less)
    };

    let last_histories = catalog
        .timelines()
        .filter_map(|timeline| catalog.last_of(timeline.history.cluster));
    let replaced = last_histories
        .filter(|last| is_earlier(last.history) && last.end_time < now.earlier(ENDED_AFTER))
        .map(|last| last.history.cluster);
    replaced.chain([followed.cluster]).collect()
}

/// The files of the chains of `clusters` that ended before the cutoff, except the newest complete chain and all after it.
///
/// Bases come first, so that an interrupted expiry leaves no chain with a hole.
pub(super) fn expired_files(
    catalog: &Catalog,
    followed: Uuid,
    clusters: &[Uuid],
    cutoff: Timestamp,
) -> Vec<Expired> {
    let mut newest_first = catalog.timelines_by_age();
    newest_first.retain(|timeline| clusters.contains(&timeline.history.cluster));
    newest_first.sort_by_key(|timeline| timeline.history.cluster != followed);

    let mut expired = Vec::new();
    let mut has_complete_chain = false;
    for timeline in newest_first {
        let protected = last_complete_base(timeline).filter(|_| !has_complete_chain);
        has_complete_chain |= protected.is_some();
        if has_complete_chain {
            expired.push(expired_of(timeline, cutoff, protected));
        }
    }
    expired
}

fn last_complete_base(timeline: &Timeline) -> Option<&Base> {
    let complete = timeline.bases.iter().filter(|base| base.is_complete);
    timeline.furthest(complete).first().copied()
}

/// A chain ends where a later one begins that gets as far. A second follower's may lead nowhere.
fn end_of_chain(timeline: &Timeline, base: &Base) -> Timestamp {
    let end = timeline.end_of(base).index;
    let mut later = timeline.bases.iter().filter(|other| base < other);
    let successor = later.find(|other| timeline.end_of(other).index >= end);

    successor.map_or(timeline.end_time, |next| timeline.time_of(next))
}

fn expired_of(timeline: &Timeline, cutoff: Timestamp, protected: Option<&Base>) -> Expired {
    let is_expired =
        |base: &&Base| Some(*base) != protected && end_of_chain(timeline, base) < cutoff;
    let (expired, kept) = timeline
        .bases
        .split_at(timeline.bases.iter().take_while(is_expired).count());

    let last_expired_index = match kept.first() {
        Some(oldest) if timeline.time_of(oldest) < cutoff => oldest.point.index,
        None if timeline.end_time < cutoff => u64::MAX,
        _ => return Expired::default(),
    };

    let history = timeline.history;
    let mut keys = Vec::new();
    let mut marks = Vec::new();
    for base in expired {
        keys.push(base.key(history));
        marks.extend((!base.is_complete).then(|| base.mark_key(history)));
    }

    let segments = timeline
        .segments
        .iter()
        .filter(|segment| segment.last() <= last_expired_index);
    keys.extend(segments.map(|segment| segment.key(history)));

    let files = timeline
        .files
        .iter()
        .filter(|file| file.index <= last_expired_index);
    keys.extend(files.map(|file| file.key(history)));

    let successors = timeline.successors.iter().filter(|_| kept.is_empty());
    marks.extend(successors.map(|successor| successor.key(history)));
    Expired { files: keys, marks }
}

/// A history that cannot be deleted does not keep the others.
pub(super) fn delete(
    target: &Target,
    histories: &[Expired],
    cluster: &dyn Cluster,
) -> Result<(), BoxError> {
    let mut deleted = 0;
    let mut result = Ok(());
    for Expired { files, marks } in histories {
        let outcome = delete_all(target, files, &mut deleted);
        result = result.and(outcome.and_then(|()| delete_all(target, marks, &mut deleted)));
    }

    if deleted > 0 {
        cluster.say(&format!("deleted the expired files: {deleted}"));
    }
    result
        .and(target.storage.clean_up())
        .map_err(|error| format!("{target}: {error}").into())
}

/// One file that cannot be deleted does not keep the others. A whole batch of them ends the attempt.
fn delete_all(target: &Target, keys: &[String], deleted: &mut usize) -> io::Result<()> {
    let mut first_error = None;
    for batch in keys.chunks(PARALLEL_REQUESTS) {
        let results = target.request_all(batch, |key| target.storage.delete(key));
        let succeeded = results.iter().filter(|result| result.is_ok()).count();

        *deleted += succeeded;
        first_error = first_error.or(results.into_iter().find_map(Result::err));
        if succeeded == 0 {
            break;
        }
    }
    first_error.map_or(Ok(()), Err)
}

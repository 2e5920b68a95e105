//! Decides which files `--keep-days` deletes, and deletes them.

use hearth_base::clock::Timestamp;
use uuid::Uuid;

use super::Cluster;
use crate::names::Base;
use crate::storage::PARALLEL_REQUESTS;
use crate::timeline::Timeline;
use crate::{BoxError, Catalog, Target};

/// The files of the chains that ended before the cutoff, except the newest complete chain and all after it.
///
/// Bases come first, so that an interrupted expiry leaves no chain with a hole.
pub(super) fn expired_files(catalog: &Catalog, followed: Uuid, cutoff: Timestamp) -> Vec<String> {
    let mut newest_first = catalog.timelines_by_age();
    newest_first.sort_by_key(|timeline| timeline.history.cluster != followed);

    let mut keys = Vec::new();
    let mut has_complete_chain = false;
    for timeline in newest_first {
        let protected = last_complete_base(timeline).filter(|_| !has_complete_chain);
        has_complete_chain |= protected.is_some();
        if has_complete_chain {
            keys.extend(expired_of(timeline, cutoff, protected));
        }
    }
    keys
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

fn expired_of(timeline: &Timeline, cutoff: Timestamp, protected: Option<&Base>) -> Vec<String> {
    let is_expired =
        |base: &&Base| Some(*base) != protected && end_of_chain(timeline, base) < cutoff;
    let (expired, kept) = timeline
        .bases
        .split_at(timeline.bases.iter().take_while(is_expired).count());

    let last_expired_index = match kept.first() {
        Some(oldest) if timeline.time_of(oldest) < cutoff => oldest.point.index,
        None if timeline.end_time < cutoff => u64::MAX,
        _ => return Vec::new(),
    };

    let history = timeline.history;
    let mut keys = Vec::new();
    for base in expired {
        keys.push(base.key(history));
        keys.extend((!base.is_complete).then(|| base.mark_key(history)));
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
    keys.extend(successors.map(|successor| successor.key(history)));
    keys
}

/// One file that cannot be deleted does not keep the others. A whole batch of them ends the attempt.
pub(super) fn delete(
    target: &Target,
    keys: &[String],
    cluster: &dyn Cluster,
) -> Result<(), BoxError> {
    let mut deleted = 0;
    let mut first_error = None;
    for batch in keys.chunks(PARALLEL_REQUESTS) {
        let results = target.request_all(batch, |key| target.storage.delete(key));
        let succeeded = results.iter().filter(|result| result.is_ok()).count();

        deleted += succeeded;
        first_error = first_error.or(results.into_iter().find_map(Result::err));
        if succeeded == 0 {
            break;
        }
    }

    if deleted > 0 {
        cluster.say(&format!("deleted the expired files: {deleted}"));
    }
    let cleaned = target.storage.clean_up();
    first_error
        .map_or(cleaned, Err)
        .map_err(|error| format!("{target}: {error}").into())
}

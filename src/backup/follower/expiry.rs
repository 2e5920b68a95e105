//! Decides which files `--keep-days` deletes.

use hearth_base::clock::Timestamp;

use crate::Catalog;
use crate::catalog::Timeline;

/// The files of the chains that ended before the cutoff, except the newest complete chain and all after it.
///
/// Bases come first, so that an interrupted expiry leaves no chain with a hole.
pub(super) fn expired_files(catalog: &Catalog, cutoff: Timestamp) -> Vec<String> {
    let bases = catalog.timelines().flat_map(|timeline| &timeline.bases);
    let Some(last_usable) = bases
        .filter(|base| base.is_complete)
        .map(|base| base.time)
        .max()
    else {
        return Vec::new();
    };

    let timelines = catalog.timelines();
    timelines
        .flat_map(|timeline| expired_of(timeline, cutoff, last_usable))
        .collect()
}

fn expired_of(timeline: &Timeline, cutoff: Timestamp, last_usable: Timestamp) -> Vec<String> {
    let cluster = timeline.cluster;
    let Some(end) = timeline.end_time() else {
        return Vec::new();
    };

    // A chain ends where the next begins.
    let ends = timeline
        .bases
        .iter()
        .skip(1)
        .map(|next| next.time)
        .chain([end]);
    let expired = timeline
        .bases
        .iter()
        .zip(ends)
        .take_while(|(base, end)| *end < cutoff && base.time < last_usable);
    let (expired, kept) = timeline.bases.split_at(expired.count());

    let last_expired_index = match kept.first() {
        Some(oldest) if oldest.time < cutoff => oldest.index,
        None if end < cutoff && (end < last_usable || !expired.is_empty()) => u64::MAX,
        // Nothing is old enough, or the first base of this cluster is on its way.
        _ => return Vec::new(),
    };

    let mut keys = Vec::new();
    for base in expired {
        keys.push(base.key(cluster));
        keys.extend((!base.is_complete).then(|| base.mark_key(cluster)));
    }

    let segments = timeline
        .segments
        .iter()
        .filter(|segment| segment.last <= last_expired_index);
    keys.extend(segments.map(|segment| segment.key(cluster)));

    let files = timeline
        .files
        .iter()
        .filter(|file| file.index <= last_expired_index);
    keys.extend(files.map(|file| file.key(cluster)));
    keys
}

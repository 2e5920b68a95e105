//! What a search does not cover, so that an empty result is not mistaken for proof.

use std::io;

use hearth_base::clock::{DAY, Timestamp};
use hearth_state::messages::{Gap, GapSource, Messages, Segment};

use super::criteria::Filter;
use crate::chat::archive::timeline::Timeline;

/// The gaps of further rooms are summarised in one warning, unless the search names its rooms.
const ROOMS_MAX: usize = 5;

/// The kinds of content that are not searched in any period.
pub(super) fn not_searched() -> Vec<String> {
    [
        "encrypted text, the content of files, and payloads other than metadata",
        "erased messages",
        "retracted text, cleared rooms, headlines and messages with a no-store hint, unless conversation.recordAll has kept them",
    ]
    .map(str::to_owned)
    .into()
}

/// A warning if the period begins before the archive does. `days` is the retention, or 0. It blocks.
pub(super) fn expired(
    filter: &Filter,
    messages: &Messages,
    timeline: &Timeline,
    days: u32,
) -> io::Result<Option<String>> {
    let ids = messages.retained();
    if ids.start <= 1 {
        // Imported history can expire without a purge.
        let is_too_old = |time| days > 0 && time < Timestamp::now().earlier(DAY * days);
        let is_affected = filter.start.or(filter.end).is_some_and(is_too_old);
        return Ok(
            is_affected.then(|| format!("Messages older than {days} days may have expired."))
        );
    }
    let mut retained = Segment {
        ids,
        is_backfill: false,
    };
    Ok(match timeline.pop_first(&mut retained)? {
        Some((_, first)) if filter.start.is_some_and(|start| start >= first.at) => None,
        Some((_, first)) => Some(format!(
            "Messages from before {} have expired.",
            first.at.to_stamp()
        )),
        None => Some("All earlier messages have expired.".to_owned()),
    })
}

/// A warning if the period includes messages of a release that did not track gaps.
pub(super) fn untracked(filter: &Filter, messages: &Messages) -> Option<String> {
    let retained = messages.retained();
    let (first, at) = messages
        .coverage
        .start()
        .unwrap_or((retained.end, Timestamp(i64::MAX)));
    (retained.start < first && filter.start.is_none_or(|start| start < at)).then(|| {
        "It is unknown whether archiving was ever off before the upgrade to store format 5."
            .to_owned()
    })
}

/// Warnings for the parts of the period in which messages were sent while archiving was off.
pub(super) fn unarchived(filter: &Filter, messages: &Messages) -> Vec<String> {
    let overlaps = |gap: &Gap| {
        filter.start.is_none_or(|start| start <= gap.end)
            && filter.end.is_none_or(|end| gap.start <= end)
    };
    let (mut warnings, mut others, mut rooms) = (Vec::new(), Vec::new(), 0);
    for (source, gaps) in messages.coverage.gaps() {
        let gaps: Vec<Gap> = gaps.iter().copied().filter(overlaps).collect();
        match source {
            _ if gaps.is_empty() => {}
            // They include the private messages in rooms.
            GapSource::Chats => warnings.push(describe("one-to-one messages", &gaps)),
            _ if !filter.with.is_empty() => {}
            GapSource::Room(jid) if !filter.rooms.is_empty() && !filter.rooms.contains(jid) => {}
            GapSource::Room(jid) if !filter.rooms.is_empty() || rooms < ROOMS_MAX => {
                rooms += 1;
                warnings.push(describe(&format!("messages in {jid}"), &gaps));
            }
            GapSource::Room(_) | GapSource::OtherRooms => others.extend(gaps),
        }
    }
    let others = others.into_iter().reduce(Gap::merge);
    warnings.extend(others.map(|gap| describe("messages in rooms not listed here", &[gap])));
    warnings
}

fn describe(messages: &str, gaps: &[Gap]) -> String {
    let period = |gap: &Gap| format!("from {} to {}", gap.start.to_stamp(), gap.end.to_stamp());
    let periods: Vec<_> = gaps.iter().map(period).collect();
    format!(
        "Archiving was off for some or all {messages} {}.",
        periods.join(", and ")
    )
}

//! Checks that a restore would reach the end of the stored log, by asking the [`Timeline`] of a listing, as a restore does.
//!
//! Every minute, it lists the bases and the files since the last check. Every hour, it lists everything. A failure makes the
//! follower [resume](Follower::resume), which stores again what is missing, or takes a new base.

use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_service::backup::followers::REPORT_INTERVAL;

use super::cursor::Cursor;
use super::job::Job;
use super::resume::Comparison;
use super::status::Activity;
use super::{Advance, Follower};
use crate::marker::Marker;
use crate::names::{Base, Point, Segment};
use crate::timeline::Timeline;
use crate::{BoxError, Catalog};

const CHECK_INTERVAL: Duration = REPORT_INTERVAL;
/// After a failure. A fault that was repaired must have passed a check before the cluster warns of it.
const RECHECK_INTERVAL: Duration = Duration::from_secs(10);
const LISTING_INTERVAL: Duration = Duration::from_secs(3600);
/// After a failed listing or expiry.
const RELISTING_INTERVAL: Duration = Duration::from_secs(300);

const OTHER_HISTORY: &str = "the archive ends with another history of the cluster";

/// A chain that was whole when it was last listed.
#[derive(Clone, Copy)]
pub(super) struct CheckedChain {
    pub base: Base,
    /// The next check lists what follows. That includes the last segment, which a return to an older copy would remove.
    from: Point,
    pub end: Point,
}

impl CheckedChain {
    fn new(base: Base, start: Point, segments: &[Segment]) -> Self {
        Self {
            base,
            from: segments.last().map_or(start, |last| last.before),
            end: segments.last().map_or(start, |last| last.end),
        }
    }

    /// The chain that gets furthest, among those that can be continued for these recipients. One key must be enough for a
    /// whole chain.
    pub(super) fn find(timeline: &Timeline, recipients: Option<u32>) -> Option<Self> {
        let newest_first = timeline.bases.iter().rev();
        let mut best: Option<Self> = None;

        for base in newest_first.take_while(|base| base.recipients == recipients) {
            if best.is_none_or(|best| best.end < timeline.end_of(base)) {
                let chain = Self::new(*base, base.point, &timeline.restorable_after(base.point));
                best = best.filter(|best| best.end >= chain.end).or(Some(chain));
            }
        }
        best
    }
}

pub(super) struct Checks {
    /// `None` while the follower waits for a base.
    chain: Option<CheckedChain>,
    check_due: Instant,
    listing: Job<(Catalog, Option<Marker>)>,
    /// Where the stored log ended when the listing began. `None` if the follower has resumed since.
    listed_up_to: Option<Point>,
    listing_due: Instant,
}

impl Default for Checks {
    fn default() -> Self {
        Self {
            chain: None,
            check_due: Instant::now(),
            listing: Job::default(),
            listed_up_to: None,
            listing_due: Instant::now(),
        }
    }
}

impl Checks {
    pub(super) fn has_chain(&self) -> bool {
        self.chain.is_some()
    }

    pub(super) fn is_listing(&self) -> bool {
        !self.listing.is_idle()
    }

    /// The follower has just listed everything, and found this chain.
    pub(super) fn restart(&mut self, chain: Option<CheckedChain>) {
        self.chain = chain;
        self.listed_up_to = None;
        self.listing_due = Instant::now() + LISTING_INTERVAL;
        self.check_due = Instant::now() + RECHECK_INTERVAL;
    }

    /// A base counts only once it is listed. It may also allow older chains to expire.
    pub(super) fn expect_base(&mut self, base: Base) {
        self.chain = Some(CheckedChain::new(base, base.point, &[]));
        self.make_check_due();
        self.make_listing_due();
    }

    pub(super) fn list_soon(&mut self) {
        self.listing_due = self.listing_due.min(Instant::now() + RELISTING_INTERVAL);
    }

    pub(super) fn make_check_due(&mut self) {
        self.check_due = Instant::now();
    }

    pub(super) fn make_listing_due(&mut self) {
        self.listing_due = Instant::now();
    }

    #[cfg(test)]
    pub(super) fn wait(&mut self) {
        self.listing.wait();
    }
}

/// What a restore would run into.
type Fault = String;

fn missing_after(point: Point) -> Fault {
    format!(
        "log entries or uploaded files after index {} are missing",
        point.index
    )
}

impl Follower {
    pub(super) fn check_if_due(&mut self, cursor: &mut Cursor) -> Advance {
        let mut fault = self.judge_listing(cursor);

        if let Some(chain) = self
            .checks
            .chain
            .filter(|_| fault.is_none() && self.checks.check_due <= Instant::now())
        {
            let checked = self.check_recent_files(cursor, chain);
            let delay = checked
                .as_ref()
                .map_or(RECHECK_INTERVAL, |_| CHECK_INTERVAL);
            self.checks.check_due = Instant::now() + delay;

            match checked {
                Ok(Some(found)) => fault = Some(found),
                checked => self.status.record(Activity::Check, &checked),
            }
        }

        let Some(fault) = fault else {
            self.start_listing_if_due(cursor);
            return Advance::Continued;
        };
        self.status.fail(Activity::Check, fault);
        Advance::Lost
    }

    fn check_recent_files(
        &mut self,
        cursor: &mut Cursor,
        chain: CheckedChain,
    ) -> Result<Option<Fault>, BoxError> {
        let history = cursor.history;
        let stored = cursor.stored;
        let catalog = Catalog::list_after(&self.writer.target, history, chain.from.index)?;

        let timeline = catalog.last_of(history.cluster);
        if timeline.is_some_and(|timeline| timeline.history > history) {
            return Ok(Some(OTHER_HISTORY.to_owned()));
        }

        let is_own = |base: &Base| base.key(history) == chain.base.key(history);
        let Some(timeline) = timeline.filter(|timeline| timeline.bases.iter().any(is_own)) else {
            self.status.set_archived(None);
            return Ok(Some(format!(
                "the base {} is missing",
                chain.base.key(history)
            )));
        };

        // A second follower may be ahead, but only this one's own files are certain to be continued.
        let segments = timeline.up_to(stored.index).restorable_after(chain.from);
        let checked = CheckedChain::new(chain.base, chain.from, &segments);
        if checked.end.index < stored.index {
            self.status.set_archived(Some(checked.end.index));
            return Ok(Some(missing_after(checked.end)));
        }

        // A restore would take the furthest files, so they have to be of the same history, and within reach.
        if let Some(tip) = timeline
            .tip()
            .filter(|tip| tip.index >= stored.index && *tip != stored)
        {
            if matches!(self.compare(timeline, tip)?, Comparison::Differs) {
                return Ok(Some(OTHER_HISTORY.to_owned()));
            }
            cursor.flush_all()?;
        }

        cursor.uploads.add(timeline.gone_after(chain.end.index));
        self.checks.chain = Some(checked);
        if !self.bases.is_wanted {
            self.bases.confirm();
        }
        Ok(None)
    }

    fn start_listing_if_due(&mut self, cursor: &Cursor) {
        if self.checks.listing_due <= Instant::now()
            && !self.checks.is_listing()
            && self.bases.is_idle()
        {
            self.checks.listing_due = Instant::now() + LISTING_INTERVAL;
            self.checks.listed_up_to = Some(cursor.stored);

            let target = self.writer.target.clone();
            let list = move || Ok((Catalog::list(&target)?, Marker::read(&target)?));
            self.checks.listing.start("listing", list);
        }
    }

    /// Takes the result of the hourly listing, if there is one.
    fn judge_listing(&mut self, cursor: &mut Cursor) -> Option<Fault> {
        let listed = self.checks.listing.result()?;
        self.status.record(Activity::Listing, &listed);
        let Ok((catalog, marker)) = listed else {
            self.checks.list_soon();
            return None;
        };

        let stored = self.checks.listed_up_to.take()?;
        let catalog = Arc::new(catalog);
        self.start_expiry(Arc::clone(&catalog), cursor.history, cursor.now());

        // Without a chain, a base is wanted anyway.
        let base = self.checks.chain?.base;
        if marker.is_none_or(|marker| marker.id != cursor.marker.id) {
            return Some("the archive's marker is missing or was replaced".to_owned());
        }

        let timeline = catalog
            .timelines()
            .find(|timeline| timeline.history == cursor.history);
        let chain = timeline.and_then(|timeline| {
            // The log has grown meanwhile, and the listing may have only a part of that.
            let listed = timeline.up_to(stored.index.max(base.point.index));
            CheckedChain::find(&listed, self.writer.recipients_digest())
        });
        let Some((timeline, chain)) = timeline.zip(chain) else {
            self.status.set_archived(None);
            return Some("there is no base".to_owned());
        };
        if chain.end.index < stored.index {
            self.status.set_archived(Some(chain.end.index));
            return Some(missing_after(chain.end));
        }

        cursor
            .uploads
            .add(timeline.gone_after(chain.base.point.index));
        self.plan_base(timeline, &chain.base, cursor.now());
        self.checks.chain = Some(chain);
        None
    }
}

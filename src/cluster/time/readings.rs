//! The clocks of the other nodes, as the leader has last heard of them.
//!
//! A reading is advanced on the leader's monotonic clock, so a step of the leader's wall clock does not move it.

use std::collections::BTreeMap;
use std::sync::Arc;

use hearth_base::clock::{ClusterTime, Timestamp};
use hearth_base::sync::Mutex;
use hearth_raft::NodeId;
use hearth_transport::cluster::HeartbeatRequest;

use super::agreement::NodeClock;
use super::wire::decode_request;

/// Older readings are ignored. All times here are milliseconds on the leader's monotonic clock.
const MAX_AGE_MS: i64 = 5_000;
/// A heartbeat that was held up shows a clock that is behind, and a backlog of them arrives all at once. So a reading is
/// known to be prompt only once those of this long a period have matched it,
const STEADY_MS: i64 = 900;
/// each within this of the one before.
const MAX_JITTER_MS: i64 = 250;

#[derive(Clone, Copy, Debug)]
struct Reading {
    arrived: i64,
    wall: Timestamp,
    cluster_time: Option<ClusterTime>,
    /// When the first of the readings that match this one arrived.
    steady_since: i64,
}

impl Reading {
    fn advance(&self, time: Timestamp, now: i64) -> Timestamp {
        Timestamp(time.0.saturating_add(now - self.arrived))
    }
}

/// Clones share the readings.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClockReadings {
    latest: Arc<Mutex<BTreeMap<NodeId, Reading>>>,
    pub(super) deciding: Arc<Mutex<()>>,
}

impl ClockReadings {
    /// Stores the clocks in a member's heartbeat, which has arrived at `now`.
    pub(crate) fn record(&self, node: NodeId, request: &HeartbeatRequest, now: i64) {
        let Some(wall) = request.clock.map(Timestamp) else {
            return;
        };

        let mut latest = self.latest.lock();
        latest.retain(|_, reading| now - reading.arrived <= MAX_AGE_MS);

        let matching = latest.get(&node).filter(|previous| {
            let jitter = wall.millis_since(previous.advance(previous.wall, now));
            jitter.saturating_abs() <= MAX_JITTER_MS
        });
        let reading = Reading {
            arrived: now,
            wall,
            cluster_time: decode_request(request),
            steady_since: matching.map_or(now, |previous| previous.steady_since),
        };
        latest.insert(node, reading);
    }

    /// What the clocks with a recent reading show at `now`.
    pub(super) fn current(&self, now: i64) -> Vec<NodeClock> {
        let latest = self.latest.lock();
        let recent = latest
            .iter()
            .filter(|(_, reading)| now - reading.arrived <= MAX_AGE_MS);

        let clocks = recent.map(|(node, reading)| NodeClock {
            node: *node,
            wall: reading.advance(reading.wall, now),
            cluster_time: reading.cluster_time.map(|known| ClusterTime {
                time: reading.advance(known.time, now),
                ..known
            }),
            is_prompt: reading.arrived - reading.steady_since >= STEADY_MS,
        });
        clocks.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the last of these heartbeats, each with the times of sending and arrival, counts as prompt.
    fn is_prompt(heartbeats: &[(i64, i64)]) -> bool {
        let readings = ClockReadings::default();
        let mut now = 0;

        for &(sent, arrived) in heartbeats {
            let request = HeartbeatRequest {
                clock: Some(sent),
                ..HeartbeatRequest::default()
            };
            readings.record(2, &request, arrived);
            now = arrived;
        }
        readings.current(now)[0].is_prompt
    }

    #[test]
    fn a_backlog_of_heartbeats_is_not_taken_for_prompt() {
        assert!(is_prompt(&[(0, 20), (500, 600), (1000, 1010)]));
        assert!(!is_prompt(&[(0, 20), (500, 520)]));
        assert!(!is_prompt(&[(0, 9000), (500, 9000), (1000, 9001)]));
        assert!(!is_prompt(&[
            (0, 20),
            (500, 520),
            (1000, 1020),
            (1500, 4500)
        ]));
    }
}

//! Cluster time in heartbeats and their responses.

use hearth_base::clock::{Basis, ClusterTime, Timestamp};
use hearth_transport::cluster::{HeartbeatRequest, HeartbeatResponse, TimeBasis};

/// The fields `time` and `basis` of either message.
pub(crate) fn encode(known: Option<ClusterTime>) -> (Option<i64>, Option<TimeBasis>) {
    let fields = known.map(|ClusterTime { time, basis }| match basis {
        Basis::Provisional => (time.0, TimeBasis::default()),
        Basis::Agreed { term, round } => {
            let basis = TimeBasis {
                is_agreed: true,
                term,
                round,
            };
            (time.0, basis)
        }
    });
    fields.unzip()
}

fn decode(time: Option<i64>, basis: Option<TimeBasis>) -> Option<ClusterTime> {
    let basis = match basis? {
        basis if !basis.is_agreed => Basis::Provisional,
        TimeBasis { term, round, .. } => Basis::Agreed { term, round },
    };
    let time = Timestamp(time?);
    Some(ClusterTime { time, basis })
}

pub(super) fn decode_request(request: &HeartbeatRequest) -> Option<ClusterTime> {
    decode(request.time, request.basis)
}

pub(crate) fn encode_response(index: u64, decided: ClusterTime) -> HeartbeatResponse {
    let (time, basis) = encode(Some(decided));
    HeartbeatResponse {
        index: Some(index),
        time,
        basis,
    }
}

pub(super) fn decode_response(response: &HeartbeatResponse) -> Option<ClusterTime> {
    decode(response.time, response.basis)
}

//! Collects the history of all members, and answers their `History` RPCs.

use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use hearth_base::clock::Timestamp;
use hearth_raft::NodeId;
use hearth_transport::cluster::{HistoryEvent, HistoryRequest, HistoryResponse, HistorySeries};
use tonic::{Code, Status};

use crate::history::{Event, NodeHistory, Period, Points, Recording, Series, Window};
use crate::incidents::{Incident, legacy};
use crate::raft_group::{RaftClient, RaftMember};
use crate::{Cluster, MemberStatus};

/// How long a node may take to respond.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(3);
const TURNED_OFF: &str = "has its history turned off (telemetry.history)";

impl Cluster {
    /// The history of this node, from memory. `None` if it is turned off.
    pub fn own_history(&self, window: Window) -> Option<Recording> {
        self.history.read(window)
    }

    /// The history of one member or of all, ordered by id. Empty if there is no such member.
    pub fn history(&self, window: Window, node: Option<NodeId>) -> BoxFuture<'_, Vec<NodeHistory>> {
        Box::pin(async move {
            let (members, mut histories) = (self.members(), Vec::new());
            for member in members
                .iter()
                .filter(|member| node.is_none_or(|node| node == member.id))
            {
                histories.push(self.member_history(member, window));
            }
            let mut histories = join_all(histories).await;
            let mut recordings: Vec<_> = histories
                .iter_mut()
                .flat_map(|history| &mut history.recording)
                .collect();
            remove_repeated_findings(&mut recordings);
            let incidents = self.incident_store.records().list();
            add_incident_events(&mut recordings, &incidents, window);
            for event in recordings
                .into_iter()
                .flat_map(|recording| &mut recording.events)
            {
                if let Some(text) = with_node_name(&event.text, &members) {
                    event.text = text;
                }
            }
            histories
        })
    }

    /// The incidents that overlap a period, oldest first.
    pub fn incidents(&self, start: Timestamp, end: Timestamp) -> BoxFuture<'_, Vec<Incident>> {
        Box::pin(async move {
            let whole_history = Period {
                range: Some("30d"),
                step: Some("24h"),
                ..Period::default()
            };
            let (members, mut histories) = (self.members(), Vec::new());
            if let Ok(window) = Window::of(whole_history, Timestamp::now()) {
                for member in &members {
                    histories.push(self.member_history(member, window));
                }
            }
            let histories = join_all(histories).await;
            let mut all = self.incident_store.records().list();
            legacy::add_incidents(&mut all, &histories);
            all.retain(|incident| incident.overlaps(start, end));
            all.sort_by_key(|incident| incident.start);
            all
        })
    }

    pub(crate) fn serve_history(
        &self,
        request: &HistoryRequest,
    ) -> Result<HistoryResponse, Status> {
        let window = Window::requested(request.start, request.end, request.step_seconds)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let recording = self.own_history(window);
        let recording = recording.ok_or_else(|| Status::failed_precondition(TURNED_OFF))?;
        Ok(encode(window, recording))
    }

    async fn member_history(&self, member: &MemberStatus, window: Window) -> NodeHistory {
        let recording = if member.id == self.group.me() {
            self.own_history(window)
                .ok_or_else(|| TURNED_OFF.to_owned())
        } else {
            self.request_history(member.id, window).await
        };
        NodeHistory {
            id: member.id,
            name: member.name.clone(),
            host: member.host.clone(),
            recording,
        }
    }

    async fn request_history(&self, node: NodeId, window: Window) -> Result<Recording, String> {
        let (Ok(client), Some(address)) = (self.group.peer_client(), self.group.address_of(node))
        else {
            return Err("has no known address".to_owned());
        };
        let request = HistoryRequest {
            start: window.start().0,
            end: window.end().0,
            step_seconds: window.step_seconds(),
        };
        match client
            .history(node, &address, request, HISTORY_TIMEOUT)
            .await
        {
            Ok(response) => decode(window, response),
            Err(status) => Err(failure_reason(&status)),
        }
    }
}

/// Lists the starts and ends of incidents once, with the events of the first node.
fn add_incident_events(recordings: &mut [&mut Recording], incidents: &[Incident], window: Window) {
    for recording in recordings.iter_mut() {
        let events = &mut recording.events;
        events.retain(|event| !legacy::is_recorded(event, incidents));
    }
    if let Some(first) = recordings.first_mut() {
        let events = incidents.iter().flat_map(Incident::events);
        let inside = events.filter(|event| window.point_at(event.time).is_some());
        first.events.extend(inside);
        first.events.sort_by_key(|event| event.time);
    }
}

/// In release 0.4, every node stored an event for each finding. Only the first node's event is kept.
fn remove_repeated_findings(recordings: &mut [&mut Recording]) {
    let is_same = |one: &Event, other: &Event| {
        without_figures(&one.text).eq(without_figures(&other.text))
            && Duration::from_millis(one.time.0.abs_diff(other.time.0)) <= legacy::MAX_FINDING_SKEW
    };
    let mut kept: Vec<Event> = Vec::new();
    for recording in recordings {
        let mut unmatched = kept.clone();
        recording.events.retain(|event| {
            if ![Event::FINDING, Event::CLEARED].contains(&event.kind.as_str()) {
                return true;
            }
            let matched = unmatched.iter().position(|other| is_same(event, other));
            match matched {
                Some(at) => drop(unmatched.remove(at)),
                None => kept.push(event.clone()),
            }
            matched.is_none()
        });
    }
}

/// The words of a finding, except the figures, which depend on when a node has seen it.
fn without_figures(text: &str) -> impl Iterator<Item = &str> {
    text.split(' ')
        .filter(|word| word.trim_end_matches('%').parse::<u64>().is_err())
}

/// Replaces the id in `Node 7 became the leader` with the name of that node, if it is a member.
fn with_node_name(text: &str, members: &[MemberStatus]) -> Option<String> {
    let (id, rest) = text.strip_prefix("Node ")?.split_once(' ')?;
    let id: NodeId = id.parse().ok()?;
    let member = members.iter().find(|member| member.id == id)?;
    Some(format!("{} {rest}", member.name))
}

fn failure_reason(status: &Status) -> String {
    match status.code() {
        Code::FailedPrecondition if status.message() == TURNED_OFF => TURNED_OFF.to_owned(),
        _ => format!("is unreachable: {}", status.message()),
    }
}

fn encode(window: Window, recording: Recording) -> HistoryResponse {
    let values = |values: Vec<Option<f32>>| -> Vec<f32> {
        let values = values.into_iter();
        values.map(|value| value.unwrap_or(f32::NAN)).collect()
    };
    let series = |points: Points| HistorySeries {
        name: points.series.name().to_owned(),
        mean: values(points.mean),
        max: values(points.max),
    };
    let event = |event: Event| HistoryEvent {
        time: event.time.0,
        kind: event.kind,
        text: event.text,
    };
    HistoryResponse {
        start: window.start().0,
        step_seconds: window.step_seconds(),
        series: recording.series.into_iter().map(series).collect(),
        events: recording.events.into_iter().map(event).collect(),
    }
}

/// Leaves out the series that only a newer release knows, because their unit is unknown.
fn decode(window: Window, response: HistoryResponse) -> Result<Recording, String> {
    let is_complete = |series: &HistorySeries| {
        series.mean.len() == window.points() && series.max.len() == window.points()
    };
    if (response.start, response.step_seconds) != (window.start().0, window.step_seconds())
        || !response.series.iter().all(is_complete)
    {
        return Err("sent the history of another period".to_owned());
    }
    let values = |values: Vec<f32>| -> Vec<Option<f32>> {
        let values = values.into_iter();
        values
            .map(|value| value.is_finite().then_some(value))
            .collect()
    };
    let points = |series: HistorySeries| {
        Some(Points {
            series: Series::named(&series.name)?,
            mean: values(series.mean),
            max: values(series.max),
        })
    };
    let event = |event: HistoryEvent| Event {
        time: Timestamp(event.time),
        kind: event.kind,
        text: event.text,
    };
    Ok(Recording {
        series: response.series.into_iter().filter_map(points).collect(),
        events: response.events.into_iter().map(event).collect(),
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_recording_crosses_the_network_unchanged() {
        let recording = Recording {
            series: vec![Points {
                series: Series::Memory,
                mean: vec![None, Some(7.0)],
                max: vec![None, Some(9.0)],
            }],
            events: vec![Event {
                time: Timestamp(1),
                kind: "from a later release".to_owned(),
                text: "Something happened".to_owned(),
            }],
        };
        let [asked, longer] = [10_000, 15_000].map(|end| Window::requested(0, end, 5).unwrap());
        let response = encode(asked, recording.clone());
        assert!(decode(longer, response.clone()).is_err());
        assert_eq!(decode(asked, response), Ok(recording));
    }

    #[test]
    fn a_finding_that_several_nodes_have_recorded_is_listed_once() {
        let recording = |times: &[i64]| {
            let event = |time: &i64| Event {
                time: Timestamp(time * 1000),
                kind: Event::FINDING.into(),
                text: format!("Warning: [clock] {time} s"),
            };
            Recording {
                series: Vec::new(),
                events: times.iter().map(event).collect(),
            }
        };
        let (mut first, mut second) = (recording(&[10]), recording(&[12, 13, 90]));
        remove_repeated_findings(&mut [&mut first, &mut second]);
        assert_eq!((first, second), (recording(&[10]), recording(&[13, 90])));
    }
}

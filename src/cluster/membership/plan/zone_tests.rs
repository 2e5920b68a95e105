//! Runs the planner over time, and applies its actions to the view.

use super::tests::{SECOND, planner, uuid, view};
use super::*;

const MINUTE: u32 = 60;

struct Model {
    planner: Planner,
    view: ClusterView,
}

impl Model {
    /// One letter for the zone of each node from id 1 on, or `-` for none. The first five vote.
    fn new(zones: &str) -> Self {
        let count = zones.len() as u64;
        let mut view = view(count.min(5), count.saturating_sub(5));
        view.format = hearth_base::formats::NEWEST;
        let heartbeats = view
            .members
            .iter_mut()
            .flat_map(|member| &mut member.heartbeat);
        for (heartbeat, zone) in heartbeats.zip(zones.chars()) {
            heartbeat.zone = (zone != '-').then(|| zone.to_string());
        }
        Self {
            planner: planner(),
            view,
        }
    }

    fn node(&mut self, id: NodeId) -> &mut MemberView {
        &mut self.view.members[usize::try_from(id - 1).unwrap_or_default()]
    }

    fn stop(&mut self, id: NodeId) {
        self.view.up.retain(|(node, _)| *node != uuid(id));
    }

    fn start(&mut self, id: NodeId) {
        self.view
            .up
            .push((uuid(id), self.view.now.as_secs() * 100 + id));
    }

    fn set_draining(&mut self, id: NodeId, draining: bool) {
        if let Some(heartbeat) = &mut self.node(id).heartbeat {
            heartbeat.draining = draining;
        }
    }

    /// Returns the old and the new voter of each swap.
    fn run(&mut self, seconds: u32) -> Vec<(NodeId, NodeId)> {
        let mut swaps = Vec::new();
        for _ in 0..seconds {
            let view = &mut self.view;
            view.now += SECOND;
            for member in &mut view.members {
                let is_up = view.up.iter().any(|(node, _)| *node == member.uuid);
                if let Some(heartbeat) = member.heartbeat.as_mut().filter(|_| is_up) {
                    heartbeat.at = view.now;
                }
            }
            match self.planner.next_action(view) {
                Some(Action::SetZone { node, zone }) => self.node(node.as_u64_pair().1).zone = zone,
                Some(Action::Swap { old, new }) => {
                    assert_ne!(old, view.me);
                    self.node(old).voter = false;
                    self.node(new).voter = true;
                    swaps.push((old, new));
                }
                Some(Action::Transfer(to)) => (view.me, view.leader_since) = (to, view.now),
                Some(Action::UnpinLeader) => view.pinned_leader = None,
                other => assert_eq!(other, None),
            }
        }
        swaps
    }

    fn leader_after(&mut self, seconds: u32) -> NodeId {
        self.run(seconds);
        self.view.me
    }

    fn seats(&self, zone: &str) -> usize {
        let voters = self.view.members.iter().filter(|member| member.voter);
        voters
            .filter(|voter| voter.zone.as_deref() == Some(zone))
            .count()
    }
}

#[test]
fn voters_are_spread_in_every_order_of_joining() {
    let names = ["a", "b", "c"];
    for order in 0..3_usize.pow(6) {
        let later: String = (0..6)
            .map(|place| names[order / 3_usize.pow(place) % 3])
            .collect();
        let zones = format!("a{later}");
        let mut model = Model::new(&zones);
        assert!(model.run(20).len() <= 2, "{zones}");
        for zone in names {
            let has_learner = zones.matches(zone).count() > model.seats(zone);
            let is_short = names
                .iter()
                .any(|other| model.seats(other) > model.seats(zone) + 1);
            assert!(!(has_learner && is_short), "{zones}");
        }
    }
}

#[test]
fn a_lost_voter_swaps_with_a_learner_of_its_zone_after_ten_minutes() {
    let mut model = Model::new("aabbccb");
    model.stop(3);
    assert_eq!(model.run(10 * MINUTE - 1), []);
    assert_eq!(model.run(1), [(3, 7)]);
    model.start(3);
    assert_eq!(model.run(MINUTE), [], "the spread is as good as before");
}

#[test]
fn seats_are_rebalanced_when_a_node_returns_unless_it_flaps() {
    let mut model = Model::new("aabbca");
    model.run(MINUTE);
    let swaps = [(); 5].map(|()| {
        model.stop(5);
        let while_down = model.run(11 * MINUTE).len();
        model.start(5);
        while_down + model.run(30).len()
    });
    assert_eq!(swaps, [2, 1, 0, 0, 0]);
    assert_eq!(model.run(10 * MINUTE), [(6, 5)]);
}

#[test]
fn short_outages_do_not_add_up() {
    let mut model = Model::new("aabbcc");
    for _ in 0..3 {
        model.stop(5);
        assert_eq!(model.run(9 * MINUTE), []);
        model.start(5);
        assert_eq!(model.run(1), []);
    }
}

#[test]
fn maintenance_keeps_a_seat_and_a_drained_learner_gets_none() {
    let mut model = Model::new("aabbcc");
    model.stop(5);
    model.node(5).maintenance_overdue = Some(SECOND * 599);
    assert_eq!(model.run(20 * MINUTE), []);
    model.node(5).maintenance_overdue = Some(SECOND * 600);
    model.set_draining(6, true);
    assert_eq!(model.run(MINUTE), []);
    model.set_draining(6, false);
    assert_eq!(model.run(1), [(5, 6)]);
}

#[test]
fn nothing_is_rebalanced_while_a_voter_is_down() {
    let mut model = Model::new("aaabbc");
    model.stop(4);
    assert_eq!(model.run(MINUTE), []);
    model.start(4);
    assert_eq!(model.run(1), [(3, 6)]);
}

#[test]
fn nothing_is_swapped_without_zones_or_before_their_format() {
    let mut old = Model::new("aaabbc");
    old.view.format = 4;
    for mut model in [Model::new("------"), old] {
        model.stop(5);
        assert_eq!(model.run(11 * MINUTE), []);
    }
}

#[test]
fn a_learner_without_a_zone_only_replaces_a_lost_voter() {
    let mut model = Model::new("aabbc-");
    assert_eq!(model.run(MINUTE), []);
    model.stop(2);
    assert_eq!(model.run(10 * MINUTE), [(2, 6)]);
}

#[test]
fn the_leader_zone_gets_the_odd_seat_and_leads_while_it_can() {
    let mut model = Model::new("aaabbb");
    model.view.leader_zone = Some("b".into());
    model.view.pinned_leader = Some(uuid(2));
    assert_eq!(model.run(MINUTE), [(3, 6)]);
    assert_eq!(model.view.me, 4);
    for (drained, next) in [(4, 5), (5, 6), (6, 2)] {
        model.set_draining(drained, true);
        assert_eq!(model.leader_after(5), next);
    }
    model.set_draining(5, false);
    assert_eq!(model.leader_after(15), 5);
}

#[test]
fn a_manual_transfer_lasts_until_its_leader_is_drained() {
    let mut model = Model::new("---");
    (model.view.me, model.view.pinned_leader) = (3, Some(uuid(3)));
    assert_eq!(model.leader_after(MINUTE), 3);
    model.set_draining(3, true);
    assert_eq!(model.leader_after(5), 1);
    model.set_draining(3, false);
    assert_eq!(model.leader_after(MINUTE), 1);
    model.set_draining(1, true);
    assert_eq!(
        model.leader_after(5),
        2,
        "a drained senior member does not lead"
    );
}

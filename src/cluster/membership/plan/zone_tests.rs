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
                Some(Action::Promote(id)) => self.node(id).voter = true,
                Some(Action::Reseat { promoted, demoted }) => {
                    assert!(!demoted.contains(&view.me));
                    for id in promoted.iter().chain(&demoted) {
                        self.node(*id).voter = promoted.contains(id);
                    }
                    swaps.extend(demoted.into_iter().zip(promoted));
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

/// Counts, where the planner asks `quorum`: whether any zone may fail, and how many nodes.
fn tolerance(seats: [usize; 3]) -> (bool, usize) {
    let voters: usize = seats.iter().sum();
    let failures = voters.saturating_sub(1) / 2;
    (
        voters > 0 && seats.iter().all(|zone| *zone <= failures),
        failures,
    )
}

#[test]
fn the_seats_are_the_best_possible_in_every_order_of_joining() {
    let names = ["a", "b", "c"];
    for (count, order) in
        (2..=6).flat_map(|count| (0..3_usize.pow(count)).map(move |order| (count, order)))
    {
        let later = (0..count).map(|place| names[order / 3_usize.pow(place) % 3]);
        let zones = format!("a{}", String::from_iter(later));
        let mut model = Model::new(&zones);
        assert!(model.run(25).len() <= 2, "{zones}");

        let nodes = names.map(|zone| zones.matches(zone).count());
        let choices = (0..6 * 6 * 6).map(|choice| [choice / 36, choice / 6 % 6, choice % 6]);
        let possible = choices.filter(|seats| {
            seats.iter().sum::<usize>() <= MAX_VOTERS
                && seats
                    .iter()
                    .zip(nodes)
                    .all(|(seats, nodes)| *seats <= nodes)
        });
        let seats = names.map(|zone| model.seats(zone));
        assert_eq!(
            Some(tolerance(seats)),
            possible.map(tolerance).max(),
            "{zones}"
        );

        for (own, nodes) in seats.into_iter().zip(nodes) {
            let is_short = seats.iter().any(|other| *other > own + 1);
            assert!(!(nodes > own && is_short), "{zones}");
        }
    }
}

#[test]
fn a_fourth_node_waits_for_a_fifth_in_another_zone() {
    for (zones, expected) in [
        ("abca", [1, 1, 1]),
        ("abcaa", [1, 1, 1]),
        ("abcab", [2, 2, 1]),
        ("abab", [2, 1, 0]),
    ] {
        let mut model = Model::new(zones);
        for member in &mut model.view.members[3..] {
            member.voter = false;
        }

        for _ in 0..MINUTE {
            model.run(1);
            assert_ne!(model.view.voters(), 4, "{zones}");
        }
        assert_eq!(
            ["a", "b", "c"].map(|zone| model.seats(zone)),
            expected,
            "{zones}"
        );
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
fn nothing_is_swapped_without_zones() {
    let mut model = Model::new("------");
    model.stop(5);
    assert_eq!(model.run(11 * MINUTE), []);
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

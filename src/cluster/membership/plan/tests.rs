use hearth_base::formats::{NEWEST, OLDEST, OLDEST_SERVED};

use super::*;

pub(super) const SECOND: Duration = Duration::from_secs(1);

pub(super) fn uuid(id: NodeId) -> Uuid {
    Uuid::from_u128(u128::from(id))
}

pub(super) fn planner() -> Planner {
    Planner::new(Timeouts {
        fence: SECOND * 3,
        down: SECOND * 5,
        transfer: SECOND * 10,
        swap: SECOND * 600,
        remove: None,
    })
}

/// Node 1 has been the leader since second 100, and every member has just sent a heartbeat.
pub(super) fn view(voters: NodeId, learners: NodeId) -> ClusterView {
    let heartbeat = Heartbeat {
        at: SECOND * 200,
        applied: 1000,
        formats: (OLDEST, NEWEST),
        version: "1".into(),
        draining: false,
        zone: None,
    };
    let seen = |id| MemberView {
        id,
        uuid: uuid(id),
        at: Some(format!("host-{id}:1")),
        voter: id <= voters,
        heartbeat: Some(heartbeat.clone()),
        exited: false,
        zone: None,
        maintenance_overdue: None,
    };
    ClusterView {
        now: SECOND * 200,
        leader_since: SECOND * 100,
        me: 1,
        members: (1..=voters + learners).map(seen).collect(),
        up: (1..=voters + learners)
            .map(|id| (uuid(id), 10 + id))
            .collect(),
        orphaned: None,
        last_log: 1000,
        change: MembershipChange::None,
        format: NEWEST,
        leader_zone: None,
        pinned_leader: None,
        stale_zone: None,
        expected_tolerance: Tolerance {
            any_zone: true,
            failures: u8::MAX,
        },
    }
}

fn set_heartbeat_age(view: &mut ClusterView, id: NodeId, ago: u64) {
    let now = view.now;
    for member in view.members.iter_mut().filter(|member| member.id == id) {
        member.heartbeat = member.heartbeat.take().map(|heartbeat| Heartbeat {
            at: now - SECOND * u32::try_from(ago).unwrap_or(0),
            ..heartbeat
        });
    }
}

#[test]
fn the_leader_ends_the_sessions_of_a_node_that_is_gone() {
    let view = ClusterView {
        orphaned: Some((uuid(3), 13)),
        ..view(3, 0)
    };
    let end = Action::EndSessions {
        node: uuid(3),
        incarnation: 13,
    };
    assert_eq!(planner().next_action(&view), Some(end));
}

#[test]
fn a_healthy_cluster_needs_no_action() {
    assert_eq!(planner().next_action(&view(3, 0)), None);
    assert_eq!(planner().next_action(&view(5, 2)), None);
}

#[test]
fn a_silent_node_is_declared_down_but_never_the_leader() {
    let mut seen = view(3, 0);
    set_heartbeat_age(&mut seen, 1, 60);
    set_heartbeat_age(&mut seen, 3, 5);
    assert_eq!(planner().next_action(&seen), None);
    set_heartbeat_age(&mut seen, 3, 6);
    assert_eq!(
        planner().next_action(&seen),
        Some(Action::Down {
            node: uuid(3),
            incarnation: 13
        })
    );
    seen.up.retain(|(node, _)| *node != uuid(3));
    assert_eq!(planner().next_action(&seen), None, "it is down already");
}

#[test]
fn a_node_whose_process_has_ended_is_declared_down_at_once() {
    let mut seen = view(3, 0);
    set_heartbeat_age(&mut seen, 3, 1);
    seen.members[2].exited = true;
    assert_eq!(
        planner().next_action(&seen),
        Some(Action::Down {
            node: uuid(3),
            incarnation: 13
        })
    );
}

#[test]
fn a_new_leader_starts_its_timeouts_again() {
    let mut seen = view(3, 0);
    set_heartbeat_age(&mut seen, 3, 90);
    seen.leader_since = seen.now - SECOND * 4;
    assert_eq!(planner().next_action(&seen), None);
    seen.leader_since = seen.now - SECOND * 5;
    assert_eq!(
        planner().next_action(&seen),
        Some(Action::Down {
            node: uuid(3),
            incarnation: 13
        })
    );
}

#[test]
fn a_removed_node_is_declared_down() {
    let mut seen = view(3, 0);
    seen.members.remove(2);
    assert_eq!(
        planner().next_action(&seen),
        Some(Action::Down {
            node: uuid(3),
            incarnation: 13
        })
    );
}

#[test]
fn a_healthy_learner_is_promoted_unless_five_vote() {
    let mut seen = view(3, 1);
    assert_eq!(planner().next_action(&seen), Some(Action::Promote(4)));
    seen.last_log = 1000 + MAX_PROMOTION_LAG + 1;
    assert_eq!(planner().next_action(&seen), None, "it lags");
    let mut seen = view(3, 1);
    seen.change = MembershipChange::InProgress;
    assert_eq!(planner().next_action(&seen), None);
    assert_eq!(planner().next_action(&view(5, 1)), None, "five vote");
}

#[test]
fn a_node_at_the_address_of_a_dead_voter_replaces_it() {
    let mut seen = view(3, 1);
    seen.members[3].at = seen.members[1].at.clone();
    assert_eq!(
        planner().next_action(&seen),
        None,
        "the other one is not down yet: two votes would be one too many"
    );
    seen.up.retain(|(node, _)| *node != uuid(2));
    assert_eq!(
        planner().next_action(&seen),
        Some(Action::Replace { old: 2, new: 4 })
    );
    seen.members[1].voter = false;
    assert_eq!(planner().next_action(&seen), Some(Action::Remove(2)));
}

#[test]
fn a_learner_that_was_wiped_again_while_it_joined_is_removed() {
    let mut seen = view(3, 1);
    (seen.members[1].voter, seen.members[3].voter) = (false, true);
    seen.up.retain(|(node, _)| *node != uuid(2));
    assert_eq!(planner().next_action(&seen), None);
    seen.members[3].at = seen.members[1].at.clone();
    assert_eq!(planner().next_action(&seen), Some(Action::Remove(2)));
}

#[test]
fn a_waiting_learner_does_not_block_a_replacement() {
    let mut seen = view(5, 2);
    seen.members[6].at = seen.members[1].at.clone();
    seen.up.retain(|(node, _)| *node != uuid(2));
    assert_eq!(
        planner().next_action(&seen),
        Some(Action::Replace { old: 2, new: 7 })
    );
}

#[test]
fn nodes_are_removed_only_if_configured_and_three_voters_stay() {
    let gone = |voters, learners, id| {
        let mut seen = view(voters, learners);
        set_heartbeat_age(&mut seen, id, 90);
        seen.up.retain(|(node, _)| *node != uuid(id));
        seen
    };
    assert_eq!(planner().next_action(&gone(4, 0, 4)), None);
    let mut removing = Planner::new(Timeouts {
        remove: Some(SECOND * 60),
        ..planner().timeouts
    });
    assert_eq!(
        removing.next_action(&gone(4, 0, 4)),
        Some(Action::Remove(4))
    );
    assert_eq!(
        removing.next_action(&gone(3, 0, 3)),
        None,
        "three voters never become two"
    );
    assert_eq!(
        removing.next_action(&gone(3, 1, 4)),
        Some(Action::Remove(4)),
        "a learner does not count"
    );
    for (overdue, action) in [(0, None), (61, Some(Action::Remove(4)))] {
        let mut planned = gone(4, 0, 4);
        planned.members[3].maintenance_overdue = Some(SECOND * overdue);
        assert_eq!(removing.next_action(&planned), action);
    }
}

/// Three voters in this format. The third supports formats up to `third`; with `None` it has sent no heartbeat.
fn upgrading(format: u8, third: Option<u8>) -> ClusterView {
    let mut seen = ClusterView {
        format,
        ..view(3, 0)
    };
    let heartbeat = &mut seen.members[2].heartbeat;
    *heartbeat = heartbeat.take().zip(third).map(|(last, newest)| Heartbeat {
        formats: (OLDEST, newest),
        ..last
    });
    seen.up.retain(|(node, _)| *node != uuid(3));
    seen
}

#[test]
fn a_format_that_is_served_is_raised_only_once_every_member_reads_the_next() {
    let next = |third| planner().next_action(&upgrading(OLDEST_SERVED, third));
    assert_eq!(next(Some(NEWEST)), Some(Action::Raise(NEWEST)));
    assert_eq!(next(Some(OLDEST_SERVED)), None);
    assert_eq!(next(None), None, "it may run the previous release");
}

#[test]
fn a_format_that_is_not_served_waits_only_for_members_that_answer() {
    let until_served = Some(Action::Raise(OLDEST_SERVED));
    for format in OLDEST..OLDEST_SERVED {
        let next = |third| planner().next_action(&upgrading(format, third));
        assert_eq!(next(Some(NEWEST)), Some(Action::Raise(NEWEST)));
        assert_eq!(next(Some(OLDEST_SERVED)), until_served);
        assert_eq!(next(None), until_served);

        let mut seen = upgrading(format, Some(OLDEST_SERVED - 1));
        assert_eq!(planner().next_action(&seen), None, "an old release runs");
        set_heartbeat_age(&mut seen, 3, 3);
        assert_eq!(planner().next_action(&seen), until_served, "it has stopped");

        let mut seen = upgrading(format, None);
        seen.leader_since = seen.now - SECOND;
        assert_eq!(planner().next_action(&seen), None, "it may yet answer");
    }
}

#[test]
fn nothing_is_recorded_in_a_format_that_is_not_served() {
    let mut seen = upgrading(OLDEST, Some(OLDEST));
    seen.stale_zone = Some(uuid(9));
    seen.expected_tolerance = Tolerance::default();
    assert_eq!(planner().next_action(&seen), None);
}

#[test]
fn leadership_is_transferred_to_a_healthy_senior_but_not_too_often() {
    let mut planner = planner();
    let at = |second: u32| {
        let mut seen = view(3, 0);
        seen.up.swap(0, 1);
        seen.now = SECOND * second;
        for id in 1..=3 {
            set_heartbeat_age(&mut seen, id, 0);
        }
        seen
    };
    assert_eq!(planner.next_action(&at(200)), None);
    assert_eq!(planner.next_action(&at(209)), None);
    assert_eq!(planner.next_action(&at(210)), Some(Action::Transfer(2)));
    assert_eq!(planner.next_action(&at(211)), None, "it is under way");
    assert_eq!(planner.next_action(&at(240)), Some(Action::Transfer(2)));
    assert_eq!(planner.next_action(&at(290)), None);
    assert_eq!(
        planner.next_action(&at(300)),
        Some(Action::Transfer(2)),
        "twice as long"
    );
    let mut unresponsive = at(305);
    set_heartbeat_age(&mut unresponsive, 2, 3);
    assert_eq!(planner.next_action(&unresponsive), None);
    assert_eq!(
        planner.leadership.healthy_since, None,
        "the healthy period starts over"
    );
    let draining = |second| {
        let mut seen = at(second);
        seen.members[1].heartbeat = seen.members[1].heartbeat.take().map(|heartbeat| Heartbeat {
            draining: true,
            ..heartbeat
        });
        seen
    };
    assert_eq!(
        (
            planner.next_action(&draining(900)),
            planner.next_action(&draining(920))
        ),
        (None, None),
        "it is about to stop"
    );
}

#[test]
fn an_unfinished_change_is_completed_first() {
    let mut seen = view(3, 1);
    assert_eq!(planner().next_action(&seen), Some(Action::Promote(4)));
    seen.change = MembershipChange::Joint;
    assert_eq!(planner().next_action(&seen), Some(Action::Finish));
    seen.change = MembershipChange::InProgress;
    assert_eq!(planner().next_action(&seen), None);
}

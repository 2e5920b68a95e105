//! Seniority, the limit on nodes, and the records of this collection.

#![allow(clippy::unwrap_used)]

use hearth_base::jid::Domain;

use super::*;

fn at(index: u64) -> Context {
    let at = Timestamp(i64::try_from(index).unwrap() * 1000);
    Context::new(
        index,
        at,
        Domain::parse("example.org").unwrap(),
        formats::NEWEST,
    )
}

fn up(nodes: &mut Nodes, index: u64, node: u128) -> Output {
    nodes
        .execute(
            &at(index),
            Command::Up {
                node: Uuid::from_u128(node),
                host: format!("h{node}"),
                address: None,
            },
            &State::default(),
        )
        .unwrap()
}

fn order(nodes: &Nodes) -> Vec<u128> {
    nodes.iter().map(|member| member.node.as_u128()).collect()
}

#[test]
fn a_restarted_node_is_the_least_senior() {
    let mut nodes = Nodes::default();
    for (index, node) in [(5, 1), (6, 2), (9, 3)] {
        assert_eq!(
            up(&mut nodes, index, node).reply,
            Some(Reply::Number(index))
        );
    }
    assert_eq!(order(&nodes), [1, 2, 3]);
    let back = up(&mut nodes, 12, 1);
    assert_eq!(
        back.effects,
        [Effect::NodeGone {
            node: Uuid::from_u128(1),
            incarnation: 5
        }]
    );
    assert_eq!(order(&nodes), [2, 3, 1]);
    assert_eq!(nodes.senior().unwrap().node.as_u128(), 2);
    assert_eq!(
        nodes.get(Uuid::from_u128(1)).unwrap().joined,
        Timestamp(12_000)
    );
}

#[test]
fn the_end_of_an_earlier_incarnation_leaves_the_node_up() {
    let mut nodes = Nodes::default();
    up(&mut nodes, 5, 1);
    up(&mut nodes, 8, 1);
    let down = |incarnation| Command::Down {
        node: Uuid::from_u128(1),
        incarnation,
    };
    let late = nodes.execute(&at(9), down(5), &State::default()).unwrap();
    assert_eq!(late.events, []);
    assert!(nodes.is_up(Uuid::from_u128(1), 8));
    let now = nodes.execute(&at(10), down(8), &State::default()).unwrap();
    assert_eq!(
        now.effects,
        [Effect::NodeGone {
            node: Uuid::from_u128(1),
            incarnation: 8
        }]
    );
    assert_eq!(nodes.len(), 0);
}

#[test]
fn a_restarted_node_does_not_count_against_the_limit() {
    let mut nodes = Nodes::default();
    for node in 0..MAX_NODES as u64 {
        up(&mut nodes, node + 1, u128::from(node));
    }
    let one_more = Command::Up {
        node: Uuid::from_u128(9999),
        host: String::new(),
        address: None,
    };
    assert_eq!(
        nodes
            .execute(&at(1000), one_more, &State::default())
            .unwrap_err(),
        Refusal::TooManyNodes
    );
    up(&mut nodes, 1001, 0);
    assert_eq!(nodes.len(), MAX_NODES);
}

#[test]
fn a_retention_that_is_based_on_an_outdated_one_is_refused() {
    let [long, short] = [0, 30].map(|days| Retention {
        limits: ArchiveLimits { days, messages: 0 },
        cluster: Uuid::nil(),
        is_chosen: Some(true),
    });
    let mut nodes = Nodes::default();
    for (old, new, kept) in [
        (None, long, long),
        (None, short, long),
        (Some(long), short, short),
    ] {
        let set = Command::SetRetention(RetentionChange { old, new });
        let result = nodes.execute(&at(1), set, &State::default());
        assert_eq!(
            (result.is_ok(), nodes.retention()),
            (new == kept, Some(kept))
        );
    }
}

#[test]
fn records_round_trip() {
    let mut nodes = Nodes::default();
    up(&mut nodes, 5, 2);
    up(&mut nodes, 6, 1);
    nodes
        .execute(&at(7), Command::RaiseFormat(2), &State::default())
        .unwrap();
    nodes
        .execute(&at(8), Command::RaiseFormat(1), &State::default())
        .unwrap();
    let mut back = Nodes::default();
    for record in nodes.records() {
        back.restore(&record).unwrap();
    }
    assert!(back.records().eq(nodes.records()));
    assert!(back.is_up(Uuid::from_u128(1), 6));
    assert_eq!(back.format(), 2);
}

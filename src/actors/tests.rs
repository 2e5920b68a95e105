//! The actors produce the same state as applying entries directly, and subscribers miss no event.
#![allow(clippy::unwrap_used, clippy::panic)]

use bytes::Bytes;
use hearth_base::formats;
use hearth_state::testing::{arbitrary, name};
use hearth_state::{Command, Event, Proposal, State, audit, changes, nodes, properties, users};
use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use tokio::runtime::{Builder, Runtime};

use super::{Actors, Applied, BatchObserver, Replica, Update, Updates};

/// Collects the results of a batch.
struct Collector(Vec<Applied>);

impl BatchObserver for Collector {
    type Output = Vec<Applied>;

    fn applied(&mut self, applied: Vec<Applied>, unapplied: Vec<(u64, Bytes)>) {
        assert!(unapplied.is_empty());
        self.0 = applied;
    }

    fn published(self) -> Vec<Applied> {
        self.0
    }
}

fn runtime() -> Runtime {
    Builder::new_current_thread().enable_all().build().unwrap()
}

/// Applies proposals, starting at index `first`.
async fn apply(actors: &Actors, first: u64, proposals: &[Proposal]) -> Vec<Applied> {
    let entry = |(index, proposal): (u64, &Proposal)| {
        let entry = hearth_state::LogEntry::from(proposal.clone());
        (index, Bytes::from(entry.encode().unwrap()))
    };
    let entries: Vec<_> = (first..).zip(proposals).map(entry).collect();
    let last = first + proposals.len() as u64 - 1;
    let applied = actors.apply_batch(entries, last, Collector(Vec::new()));
    applied.await.unwrap()
}

async fn events(updates: &mut Updates) -> Vec<(u64, Event)> {
    match updates.queue.recv().await {
        Some(Update::Applied { events, .. }) => events,
        other => panic!("{other:?}"),
    }
}

#[test]
fn actors_and_plain_collections_give_the_same_state() {
    let runtime = runtime();
    let mut runner = TestRunner::new(arbitrary::config(64));
    let run = |mut proposals: Vec<Proposal>| {
        let raise = nodes::Command::RaiseFormat(formats::NEWEST);
        proposals.insert(
            0,
            Proposal {
                id: None,
                ..arbitrary::command(raise.into())
            },
        );
        let (actors, mut plain) = (Actors::start().unwrap(), State::default());
        let (_, mut updates) = runtime.block_on(actors.subscribe(|_, _, _| true));
        for batch in proposals.chunks(7) {
            let first = plain.index + 1;
            let applied = runtime.block_on(apply(&actors, first, batch));
            let mut expected = Vec::new();
            for (applied, proposal) in applied.into_iter().zip(batch) {
                let index = plain.index + 1;
                let same = plain.apply(index, proposal.clone().into());
                prop_assert_eq!(applied.outcome, same.outcome);
                prop_assert_eq!(applied.table, same.table);
                expected.extend(same.events.into_iter().map(|event| (index, event)));
            }
            prop_assert_eq!(runtime.block_on(events(&mut updates)), expected);
            let published = actors.views().load_full();
            prop_assert_eq!(published.index, plain.index);
            prop_assert_eq!(published.checksum(), plain.checksum());
        }
        Ok(())
    };
    runner.run(&arbitrary::proposals(40), run).unwrap();
}

fn create(user: &str) -> Proposal {
    arbitrary::command(arbitrary::create(user))
}

#[test]
fn later_entries_of_a_batch_see_the_appends_of_earlier_ones() {
    let audited = |command: Command| Proposal {
        id: None,
        audit: Some(audit::NewEntry {
            username: "root".into(),
            node: "n1".into(),
            summary: "a change".into(),
            details: None,
            changes: None,
            personal: None,
            subjects: None,
        }),
        ..arbitrary::command(command)
    };
    let set = |key: &str| {
        let (key, value) = (key.into(), "1".into());
        audited(properties::Command::Set { key, value }.into())
    };
    let expire_audit = |id| {
        let hash = [7; 32];
        audited(audit::Command::Expire(audit::Link { id, hash }).into())
    };
    let third = changes::FeedEntryId {
        number: 3,
        index: 7,
    };
    let proposals = [
        audited(nodes::Command::RaiseFormat(formats::NEWEST).into()),
        set("a"),
        set("b"),
        expire_audit(2),
        expire_audit(3),
        audited(nodes::Command::PinState.into()),
        set("c"),
        audited(changes::Command::Expire(third).into()),
        set("d"),
    ];
    let actors = Actors::start().unwrap();
    let applied = runtime().block_on(apply(&actors, 1, &proposals));
    assert_eq!(applied.len(), proposals.len());
    let mut plain = State::default();
    for (index, (applied, proposal)) in (1_u64..).zip(applied.into_iter().zip(proposals)) {
        let same = plain.apply(index, proposal.into());
        assert_eq!(applied.table, same.table, "entry {index}");
        if same.events.contains(&Event::Marked) {
            let pinned = actors.pinned_snapshots().get(index).unwrap();
            assert_eq!(pinned.checksum(), plain.checksum());
        }
    }
    assert_eq!(plain.audit.expired().id, 3);
    assert_eq!(plain.changes.expired(), third);
    assert_eq!(actors.views().load().checksum(), plain.checksum());
}

#[test]
fn a_watched_entry_gives_the_states_directly_around_it() {
    let proposals = [1, 2, 3].map(|number| Proposal {
        id: Some(hearth_state::RequestId(uuid::Uuid::from_u128(number))),
        audit: Some(arbitrary::audit_entry("created".into())),
        ..create(&format!("u{number}"))
    });
    let actors = Actors::start().unwrap();
    let watched = actors.transitions().watch(proposals[1].id.unwrap());
    runtime().block_on(apply(&actors, 1, &proposals));

    let states = watched.get().unwrap();
    let mut plain = State::default();
    for (state, proposal) in [&states.before, &states.after].into_iter().zip(proposals) {
        plain.apply(plain.index + 1, proposal.into());
        assert_eq!(state.index, plain.index);
        assert_eq!(state.checksum(), plain.checksum());
    }
}

#[test]
fn the_subscriber_gets_events_before_the_proposer_gets_a_response() {
    runtime().block_on(async {
        let actors = Actors::start().unwrap();
        let (state, mut updates) = actors.subscribe(|_, _, _| true).await;
        assert_eq!(state.index, 0);
        apply(&actors, 5, &[create("ann")]).await;
        let Ok(Update::Applied { events, .. }) = updates.queue.try_recv() else {
            panic!("no events");
        };
        assert_eq!(events, [(5, Event::UserCreated(name("ann")))]);
    });
}

#[test]
fn applying_waits_for_a_slow_subscriber() {
    runtime().block_on(async {
        let actors = Actors::start().unwrap();
        let (_, mut updates) = actors.subscribe(|_, _, _| true).await;
        let writer = async {
            for index in 1..=100 {
                let mut proposal = create(&format!("u{index}"));
                proposal.id = Some(hearth_state::RequestId(uuid::Uuid::from_u128(index.into())));
                apply(&actors, index, &[proposal]).await;
            }
        };
        let reader = async {
            for index in 1..=100 {
                assert_eq!(events(&mut updates).await[0].0, index);
            }
        };
        tokio::join!(writer, reader);
    });
}

#[test]
fn a_subscriber_learns_that_a_snapshot_has_replaced_the_state() {
    runtime().block_on(async {
        let actors = Actors::start().unwrap();
        let (_, mut updates) = actors.subscribe(|_, _, _| true).await;
        let mut state = State::default();
        state.apply(1, create("ann").into());
        let records: Vec<_> = state.records().map(Ok).collect();
        actors.restore(9, records.into_iter()).await.unwrap();
        let Some(Update::Replaced(replaced)) = updates.queue.recv().await else {
            panic!("no update for the snapshot");
        };
        assert_eq!((replaced.index, replaced.users.contains("ann")), (9, true));
        apply(
            &actors,
            10,
            &[arbitrary::command(
                users::Command::Delete(name("ann")).into(),
            )],
        )
        .await;
        assert_eq!(
            actors.views().load().users.len(),
            1,
            "its request id is remembered"
        );
    });
}

#[test]
fn a_second_subscriber_ends_the_updates_of_the_first() {
    runtime().block_on(async {
        let actors = Actors::start().unwrap();
        let (_, mut first) = actors.subscribe(|_, _, _| true).await;
        let (_, mut second) = actors.subscribe(|_, _, _| true).await;
        apply(&actors, 1, &[create("ann")]).await;
        assert!(first.queue.recv().await.is_none());
        assert_eq!(events(&mut second).await.len(), 1);
    });
}

#[test]
fn a_filtered_batch_is_published_without_an_update() {
    runtime().block_on(async {
        let actors = Actors::start().unwrap();
        let (_, mut updates) = actors.subscribe(|_, after, _| after.index == 3).await;
        let anonymous = |proposal| {
            [Proposal {
                id: None,
                ..proposal
            }]
        };
        apply(&actors, 1, &anonymous(create("ann"))).await;
        assert!(!actors.has_urgent_entries(1));
        let raise = nodes::Command::RaiseFormat(formats::NEWEST);
        apply(&actors, 2, &anonymous(arbitrary::command(raise.into()))).await;
        assert_eq!((actors.views().load().index, updates.last.index()), (2, 0));
        assert!(updates.queue.is_empty() && !actors.has_urgent_entries(2));

        apply(&actors, 3, &anonymous(create("bob"))).await;
        let Ok(Update::Applied { before, state, .. }) = updates.queue.try_recv() else {
            panic!("no update");
        };
        assert_eq!((before.index, state.index, updates.last.index()), (2, 3, 3));
        assert!(actors.has_urgent_entries(3));
    });
}

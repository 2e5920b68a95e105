//! Tests of the queue of a client.

use futures_util::FutureExt;
use hearth_base::jid::BareJid;
use hearth_xml::ns;

use super::*;
use crate::foundations::catch_up::journal::{Journal, tests::presence};
use crate::foundations::catch_up::position::Changes;
use crate::foundations::catch_up::{Change, Topic, Update};
use crate::foundations::session::fairness::ListScheduler;

fn text(text: &str) -> Outgoing {
    Outgoing::new(Arc::new(StanzaText::from_serialized(text.to_owned())))
}

fn list(len: usize) -> Notifications {
    Box::new((0..len).map(|_| Notification::BookmarkList))
}

/// What the client is sent next. An unseen topic appears as `unseen`.
fn take(outbox: &Outbox, amount: Amount) -> Vec<String> {
    let taken = outbox.take(amount, Arc::default);
    let text = |item: &Item| item.stanza().map_or("", |one| one.as_str()).to_owned();
    let unseen = taken
        .unseen
        .iter()
        .flat_map(|(_, unseen, _)| &unseen.entries);
    let all = taken
        .before
        .iter()
        .map(text)
        .chain(unseen.map(|_| "unseen".to_owned()));
    all.chain(taken.after.iter().map(text)).collect()
}

fn change(outbox: &Outbox, journal: &Journal, contact: usize) {
    let update = Update {
        entry: journal.entry(presence(contact)),
        change: Change::Modified,
        index: 1,
        has_details: false,
    };
    outbox.push_update(&update, text("<presence/>"));
}

fn is_due(outbox: &Outbox) -> bool {
    outbox
        .next_turn(&ListScheduler::new(1))
        .now_or_never()
        .is_some()
}

fn stanza(bytes: usize) -> Outgoing {
    let message = Element::new("message", ns::CLIENT).with_text("x".repeat(bytes));
    Outgoing::new(Arc::new(StanzaText::new(message)))
}

async fn reason(outbox: &Outbox) -> StreamCondition {
    match outbox.ended().await {
        StreamEnd::Error(error) => error.condition,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn stanzas_come_out_in_order_and_once() {
    let outbox = Outbox::default();
    outbox.push(stanza(1));
    outbox.push(stanza(2));
    let sizes: Vec<_> = outbox
        .items()
        .await
        .iter()
        .map(|item| match item {
            Item::Stanza(one) => one.stanza.size(),
            _ => 0,
        })
        .collect();
    assert_eq!(sizes, [1, 2].map(|bytes| stanza(bytes).stanza.size()));
    assert!(outbox.lock().items.is_empty());
}

#[tokio::test]
async fn events_are_coalesced_without_delaying_other_stanzas() {
    let outbox = Outbox::default();
    let due = || {
        outbox
            .items_due()
            .now_or_never()
            .map(|()| take(&outbox, Amount::All).len())
    };
    outbox.push_event(stanza(1));
    assert_eq!(due(), Some(1), "a single event is sent immediately");
    assert!(outbox.lock().next_events.is_some());
    outbox.push_event(stanza(1));
    outbox.items_due().await;
    assert_eq!(outbox.items().await.len(), 1, "the coalescing window ends");

    type Push = fn(&Outbox);
    let ends: [(Push, usize); 3] = [
        (|outbox| outbox.push(stanza(1)), 3),
        (|outbox| outbox.push_event(stanza(EVENT_COALESCE_BYTES)), 3),
        (|outbox| outbox.push_notifications(list(0)), 2),
    ];
    for (end, items) in ends {
        outbox.lock().next_events = Some(Instant::now() + Duration::from_secs(3600));
        (0..2).for_each(|_| outbox.push_event(stanza(1)));
        assert_eq!(due(), None);
        end(&outbox);
        assert_eq!(due(), Some(items));
    }
}

#[tokio::test]
async fn a_list_is_sent_in_chunks() {
    let outbox = Outbox::default();
    outbox.push_notifications(list(CHUNK_SIZE + 1));
    for len in [CHUNK_SIZE, 1] {
        assert!(is_due(&outbox));
        assert_eq!(take(&outbox, Amount::Chunk).len(), len);
    }
    assert!(outbox.lock().lists.is_empty());
}

#[tokio::test]
async fn a_client_that_does_not_read_loses_its_session() {
    for (count, bytes) in [
        (LONG_QUEUE_ITEMS + 1, 1),
        (10, LONG_QUEUE_BYTES / 8),
        (2, LONG_QUEUE_BYTES + 1),
    ] {
        let outbox = Outbox::default();
        (0..count).for_each(|_| outbox.push(stanza(bytes)));
        let now = Instant::now();
        outbox.check_progress(now);
        outbox.note_progress();
        outbox.check_progress(now + STALL_TIMEOUT);
        assert!(
            outbox.ended().now_or_never().is_none(),
            "it has just made progress"
        );
        outbox.check_progress(now + 2 * STALL_TIMEOUT);
        assert_eq!(reason(&outbox).await, StreamCondition::ResourceConstraint);
        assert!(outbox.lock().items.is_empty());
    }
}

#[tokio::test]
async fn a_burst_of_presence_ends_no_session_and_leaves_the_newest_of_each_contact() {
    let (outbox, now) = (Outbox::default(), Instant::now());
    let presence = |contact: usize, round: usize| {
        let stanza = Element::new("presence", ns::CLIENT)
            .with_attr("from", format!("u{contact}@example.org/pc"));
        Outgoing::from(stanza.with_attr("id", round.to_string()))
    };
    for round in 0..10 {
        (0..3000).for_each(|contact| outbox.push(presence(contact, round)));
        outbox.check_progress(now + STALL_TIMEOUT * u32::try_from(round).unwrap());
    }
    let items = take(&outbox, Amount::All);
    assert_eq!(items.len(), updates::SLOW_QUEUE_ITEMS + 3000);
    assert_eq!(
        items.iter().filter(|one| one.contains("id='9'")).count(),
        3000
    );
}

#[tokio::test]
async fn a_slow_client_gets_its_queue_and_then_each_topic_once() {
    let (outbox, journal) = (Outbox::default(), Journal::default());
    (0..10_000).for_each(|n| change(&outbox, &journal, n % 3));
    let items = take(&outbox, Amount::Chunk);
    assert_eq!(
        items[updates::SLOW_QUEUE_ITEMS - 1..],
        ["<presence/>", "unseen", "unseen", "unseen"]
    );
    change(&outbox, &journal, 0);
    assert_eq!(take(&outbox, Amount::All), ["<presence/>"]);
}

#[tokio::test]
async fn an_inactive_client_catches_up_before_a_message_at_its_capacity_and_after_the_delay() {
    let (outbox, journal) = (Outbox::default(), Journal::default());
    let inactive = |max_delay| {
        outbox.set_state(ClientState::Inactive {
            capacity: 2,
            max_delay,
        })
    };
    inactive(Duration::from_secs(3600));
    (0..100).for_each(|n| change(&outbox, &journal, n % 2));
    assert!(!is_due(&outbox));
    outbox.push(text("<message/>"));
    change(&outbox, &journal, 2);
    assert_eq!(
        take(&outbox, Amount::Preceding(9)),
        ["unseen", "unseen", "<message/>", "<presence/>"]
    );
    (0..3).for_each(|n| change(&outbox, &journal, n));
    assert!(is_due(&outbox));
    assert_eq!(take(&outbox, Amount::Chunk).len(), 3);
    inactive(Duration::from_millis(1));
    change(&outbox, &journal, 0);
    outbox.next_turn(&ListScheduler::new(1)).await;
    assert_eq!(take(&outbox, Amount::Chunk), ["unseen"]);
}

#[tokio::test]
async fn only_a_presence_event_from_the_same_sender_waits_for_deferred_presence() {
    let all = [
        "<presence from='a@x/pc'/>",
        "<presence from='b@x/pc'/>",
        "<message from='b@x/pc'/>",
        "<presence from='b@x' type='unsubscribed'/>",
    ];
    let outbox = Outbox::default();
    assert!(outbox.detach([text(all[0]).into()].into()).is_empty());
    all.iter().for_each(|one| outbox.push(text(one)));
    assert_eq!(
        take(&outbox, Amount::Preceding(0)),
        [all[2], all[1], all[3]]
    );
    assert_eq!(take(&outbox, Amount::All), [all[0]]);
}

#[tokio::test]
async fn a_queue_cannot_exceed_its_share_of_the_memory_budget() {
    let outbox = Outbox::default();
    (0..100).for_each(|_| outbox.push(stanza(1 << 20)));
    assert_eq!(reason(&outbox).await, StreamCondition::ResourceConstraint);
    assert!(outbox.lock().memory.is_none());
}

#[tokio::test]
async fn the_first_end_reason_wins() {
    let outbox = Outbox::default();
    outbox.end(StreamCondition::Conflict);
    outbox.end(StreamCondition::Reset);
    assert_eq!(reason(&outbox).await, StreamCondition::Conflict);
}

#[tokio::test]
async fn a_handover_drains_everything_exactly_once() {
    let outbox = Outbox::default();
    outbox.push(stanza(1));
    outbox.push_notifications(list(CHUNK_SIZE + 1));
    outbox.stop();
    assert!(matches!(outbox.ended().await, StreamEnd::ShuttingDown));
    outbox.move_away();
    outbox.end(StreamCondition::Reset);
    assert!(matches!(outbox.ended().await, StreamEnd::Moved));
    assert!(
        outbox.try_push(stanza(1)),
        "the stanza is still included in the handover"
    );
    assert_eq!(outbox.drain().unwrap().count(), 2 + CHUNK_SIZE + 1);
    assert!(!outbox.try_push(stanza(1)));
    assert_eq!(outbox.drain().unwrap().count(), 0);
}

#[test]
fn roster_pushes_that_overtake_an_older_result_are_repeated() {
    let (outbox, journal) = (Outbox::default(), Journal::default());
    let update = |jid, index| Update {
        entry: journal.entry(Topic::RosterItem(BareJid::parse(jid).unwrap())),
        change: Change::Modified,
        index,
        has_details: false,
    };
    let index = outbox.read_roster(Arc::default).index;
    outbox.push_update(&update("included@x", index), text("<iq/>"));
    outbox.push_update(&update("newer@x", index + 1), text("<iq/>"));
    change(&outbox, &journal, 0);
    let mut regrouped = Changes::default();
    regrouped.all.insert(&update("member@x", index + 2).entry);
    outbox.miss_all(&regrouped, index + 2);
    assert_eq!(take(&outbox, Amount::All).len(), 4);

    outbox.push(text("<iq type='result'/>"));
    outbox.note_response();
    assert_eq!(
        take(&outbox, Amount::All),
        ["<iq type='result'/>", "unseen", "unseen"]
    );
    outbox.note_response();
    assert!(take(&outbox, Amount::All).is_empty());
}

#[test]
fn a_queue_that_has_discarded_something_is_not_handed_over() {
    let (ended, overflowed) = (Outbox::default(), Outbox::default());
    ended.end(StreamCondition::Reset);
    ended.move_away();
    overflowed.move_away();
    overflowed.lock().drop_client();
    assert_eq!(
        [ended, overflowed].map(|one| one.drain().err().map(|error| error.condition)),
        [StreamCondition::Reset, StreamCondition::ResourceConstraint].map(Some)
    );
}

#[tokio::test]
async fn a_client_that_acknowledges_nothing_collects_no_events() {
    let outbox = Outbox::default();
    outbox.set_window_full(true);
    let event = format!(
        "<message from='b@x'><event xmlns='{}'><items node='n'/></event></message>",
        ns::PUBSUB_EVENT
    );
    (0..3000).for_each(|_| outbox.push_event(text(&event)));
    assert_eq!(take(&outbox, Amount::All), [event]);
}

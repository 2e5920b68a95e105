//! Tests of the queue of a client.

use futures_util::FutureExt;
use hearth_xml::ns;

use super::*;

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
    let due = || outbox.due_items().now_or_never().map(|items| items.len());
    outbox.push_event(stanza(1));
    assert_eq!(due(), Some(1), "a single event is sent immediately");
    assert!(outbox.lock().next_events.is_some());
    outbox.push_event(stanza(1));
    assert_eq!(
        outbox.due_items().await.len(),
        1,
        "the coalescing window ends"
    );

    type Push = fn(&Outbox);
    let ends: [(Push, usize); 3] = [
        (|outbox| outbox.push(stanza(1)), 3),
        (|outbox| outbox.push_event(stanza(EVENT_COALESCE_BYTES)), 3),
        (|outbox| outbox.push_all(Box::new(std::iter::empty())), 2),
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
    let (outbox, turns) = (Outbox::default(), ListScheduler::new(1));
    outbox.push_all(Box::new((0..CHUNK_SIZE + 1).map(|_| stanza(1))));
    assert_eq!(outbox.next_chunk(&turns).await.len(), CHUNK_SIZE);
    assert_eq!(outbox.next_chunk(&turns).await.len(), 1);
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
    let items = outbox.items().await;
    let is_newest = |item: &&Item| item.stanza().unwrap().as_str().contains("id='9'");
    assert!(items.len() <= 2 * 3000 + 100 && items.iter().filter(is_newest).count() == 3000);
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
    outbox.push_all(Box::new((0..CHUNK_SIZE + 1).map(|_| stanza(1))));
    outbox.stop();
    assert!(matches!(outbox.ended().await, StreamEnd::ShuttingDown));
    outbox.move_away();
    outbox.end(StreamCondition::Reset);
    assert!(matches!(outbox.ended().await, StreamEnd::Moved));
    assert!(
        outbox.try_push(stanza(1)),
        "the stanza is still included in the handover"
    );
    assert_eq!(outbox.drain().count(), 2 + CHUNK_SIZE + 1);
    assert!(!outbox.try_push(stanza(1)));
    assert_eq!(outbox.drain().count(), 0);
}

//! Tombstones in the archive.

use super::*;

/// A world in which `ann` has sent three messages, and their tombstones.
fn with_messages() -> (World, u64, Vec<Tombstone>) {
    let (mut world, ann) = world();
    let messages = (1..=3).map(|number| chat(number, "bob@example.org"));
    let sent = send(&mut world, ann, messages.collect());
    let tombstone = |put: TablePut| {
        let mut archived: Archived = encoding::decode(&put.value).unwrap();
        archived.message.stanza = "<message><retracted/></message>".into();
        Tombstone {
            message: put.key,
            archived,
            index_keys: put.index_keys,
            was_subject: false,
        }
    };
    (world, ann, sent.table.into_iter().map(tombstone).collect())
}

fn retract(serial: u64, tombstones: &[Tombstone]) -> Command {
    Command::Retract(Box::new(Retraction {
        by: jid("ann@example.org/phone"),
        serial,
        tombstones: tombstones.to_vec(),
        room: None,
    }))
}

#[test]
fn a_message_is_overwritten_once_and_keeps_its_index_keys() {
    let (mut world, ann, tombstones) = with_messages();
    let applied = world.apply(retract(ann, &tombstones[1..2]));
    let [put] = &applied.table[..] else {
        panic!("{applied:?}");
    };
    let written: Archived = encoding::decode(&put.value).unwrap();
    assert_eq!((put.key, &put.index_keys), (2, &tombstones[1].index_keys));
    assert_eq!(written, tombstones[1].archived);
    assert!(
        world
            .apply(retract(ann, &tombstones[1..2]))
            .table
            .is_empty()
    );
    let messages = &world.state.messages;
    assert!(messages.retracted.iter_from(0).eq([2]));
    assert_eq!((messages.archived(), messages.offline("bob")), (1..4, 3));
}

#[test]
fn a_tombstone_does_not_bring_back_a_purged_or_erased_message() {
    let (mut world, ann, mut tombstones) = with_messages();
    world.apply(Command::Purge { before: 2 });
    world.apply(Command::Erase(vec![Erasure {
        message: 2,
        location: None,
    }]));
    tombstones[2].message = 4;
    let applied = world.apply(retract(ann, &tombstones));
    assert!(applied.outcome.is_ok() && applied.table.is_empty());
}

#[test]
fn a_retraction_needs_its_session_and_format_3() {
    let (mut world, ann, tombstones) = with_messages();
    let refused = world.apply(retract(ann + 1, &tombstones));
    assert!(matches!(refused.outcome, Err(Refusal::SessionNotFound(_))));
    assert!(refused.table.is_empty());
    assert!(encoding::encode(2, &retract(ann, &tombstones)).is_err());
}

#[test]
fn a_tombstone_is_the_same_message_as_its_original_and_no_other() {
    let (_, _, tombstones) = with_messages();
    let tombstone = &tombstones[0].archived;
    let mut original = tombstone.clone();
    original.message.stanza = "<message><body>hi</body></message>".into();
    let mut other = original.clone();
    other.at.0 += 1;
    let [tombstone, original, other] = [tombstone, &original, &other].map(encoding::record);
    assert!(is_same_message(&tombstone, &original));
    assert!(!is_same_message(&tombstone, &other) && !is_same_message(b"a", b"b"));
}

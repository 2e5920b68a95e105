//! Tests of archive indexing, erasure and import.

use super::*;

/// The index keys of each message that a command archived.
fn index_keys(applied: &Applied) -> Vec<Vec<IndexKey>> {
    applied
        .table
        .iter()
        .map(|put| put.index_keys.clone())
        .collect()
}

#[test]
fn both_users_find_a_message_and_nobody_else() {
    let (mut world, ann) = world();
    let transient = NewMessage {
        handling: Handling {
            is_transient: true,
            ..Handling::default()
        },
        ..chat(3, "bob@example.org")
    };
    let note = chat(2, "ann@example.org");
    let sent = send(
        &mut world,
        ann,
        vec![chat(1, "bob@example.org"), note, transient],
    );
    let archives = &world.state.messages.archives;
    let index_key = |user, contact: Option<&str>| {
        archives.index_key(user, contact.map(|contact| jid(contact).bare).as_ref())
    };
    let (ann, bob) = ("ann@example.org", "bob@example.org");
    let of_both = [
        ("ann", None),
        ("ann", Some(bob)),
        ("bob", None),
        ("bob", Some(ann)),
    ];
    let note = [("ann", None), ("ann", Some(ann))];
    let keys = |found: &[(&'static str, Option<&'static str>)]| {
        Vec::from_iter(found.iter().map(|(user, with)| index_key(*user, *with)))
    };
    let only_for_erasure = vec![archives.author_key("ann")];
    assert_eq!(
        index_keys(&sent),
        [keys(&of_both), keys(&note), only_for_erasure]
    );
    assert!(!index_keys(&sent).concat().contains(&index_key("cid", None)));
}

#[test]
fn an_archive_follows_a_rename_and_is_not_inherited() {
    let (mut world, ann) = world();
    let sent = send(&mut world, ann, vec![chat(1, "bob@example.org")]);
    let has_messages = |world: &World, user| {
        let own = world.state.messages.archives.index_key(user, None);
        index_keys(&sent).concat().contains(&own)
    };
    world.rename("bob", "zoe");
    assert!(has_messages(&world, "zoe") && !has_messages(&world, "bob"));
    world.apply(users::Command::Delete(name("zoe")));
    world.apply(crate::testing::arbitrary::create("zoe"));
    let ann = open(&mut world, "ann@example.org/other");
    send(&mut world, ann, vec![chat(1, "zoe@example.org")]);
    assert!(!has_messages(&world, "zoe"), "the new account has its own");
}

#[test]
fn purged_messages_leave_the_archive_and_the_offline_queue() {
    let (mut world, ann) = world();
    let chats = (1..=5).map(|number| chat(number, "bob@example.org"));
    send(&mut world, ann, chats.collect());
    world.apply(Command::Purge { before: 4 });
    world.apply(Command::Purge { before: 2 });
    assert_eq!(world.state.messages.archived(), 4..6);
    assert_eq!(log_in(&mut world, "bob@example.org/phone").1, [4, 5]);
    world.apply(Command::Purge { before: 99 });
    assert_eq!(world.state.messages.archived(), 6..6);
    let next = send(&mut world, ann, vec![chat(6, "bob@example.org")]);
    assert_eq!(next.table[0].key, 6);
}

fn erase(world: &mut World, message: u64, location: Option<MessageLocation>) {
    let erase = Command::Erase(vec![Erasure { message, location }]);
    world.apply(erase).outcome.unwrap();
}

#[test]
fn an_erased_message_is_neither_delivered_nor_unread() {
    let (mut world, ann) = world();
    let phone = "bob@example.org/phone";
    let serial = log_in(&mut world, phone).0;
    world.apply(close(phone, serial, 0));
    let chats = (1..=3).map(|number| chat(number, "bob@example.org"));
    send(&mut world, ann, chats.collect());
    let offline = || MessageLocation::Offline {
        user: name("bob"),
        has_body: true,
    };
    for _ in 0..2 {
        erase(&mut world, 2, Some(offline()));
    }
    let messages = &world.state.messages;
    assert_eq!(
        (messages.offline("bob"), messages.unread("bob")),
        (2, Some(2))
    );
    let serial = open(&mut world, phone);
    assert_eq!(available(&mut world, phone, serial, 0), [1, 3]);
    // The client has not acknowledged the remaining messages.
    erase(&mut world, 3, None);
    world.apply(close(phone, serial, 0));
    assert_eq!(log_in(&mut world, phone).1, [1]);
}

#[test]
fn a_transient_message_is_indexed_by_author_with_or_without_a_body() {
    let (mut world, ann) = world();
    let typing = NewMessage {
        handling: Handling {
            is_transient: true,
            ..Handling::default()
        },
        ..chat(1, "bob@example.org")
    };
    let hidden = NewMessage {
        handling: Handling {
            has_body: true,
            ..typing.handling
        },
        ..chat(2, "bob@example.org")
    };
    let found = index_keys(&send(&mut world, ann, vec![typing, hidden]));
    let written = world.state.messages.archives.author_key("ann");
    assert_eq!(found, [vec![written], vec![written]]);
}

/// Imports messages for Bob from another server.
fn restore(world: &mut World, source: u8, before: u64, texts: &[&str]) -> Result<Reply, Refusal> {
    let restored = |text: &&str| {
        let NewMessage {
            to,
            stanza,
            handling,
            ..
        } = chat(0, "bob@example.org");
        let from = jid("ann@example.org/old");
        let stanza = stanza.replace("hi", text).into();
        ImportedMessage {
            at: Timestamp(1_000),
            message: Message {
                from,
                to,
                stanza,
                handling,
            },
            is_offline: true,
            groupchat: None,
        }
    };
    let restoration = MessageImportBatch {
        source: [source; 32],
        offset: before,
        messages: texts.iter().map(restored).collect(),
        history: 10,
    };
    world.apply(Command::Restore(restoration)).outcome
}

#[test]
fn imported_messages_are_stored_once_and_before_all_others() {
    let (mut world, ann) = world();
    assert_eq!(restore(&mut world, 1, 0, &["a", "b"]), Ok(Reply::Count(2)));
    let repeated = restore(&mut world, 1, 0, &["a", "b", "c"]);
    assert_eq!(repeated, Ok(Reply::Count(3)));
    let gap = restore(&mut world, 1, 4, &["e"]);
    assert_eq!(gap, Err(Refusal::MessagesMissing));
    let other = restore(&mut world, 2, 0, &["x"]);
    assert_eq!(other, Err(Refusal::ArchiveInUse));
    send(&mut world, ann, vec![chat(1, "bob@example.org")]);
    assert_eq!(log_in(&mut world, "bob@example.org/phone").1, [1, 2, 3, 4]);
}

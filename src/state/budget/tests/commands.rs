//! Commands of a given size, for the property test of the budget.

use super::*;

/// The commands that send their text to a list of recipients, with `count` items and `text`.
pub(super) fn sized(round: u64, serial: u64, count: usize, text: &str) -> Vec<Command> {
    let moderate = |what: &dyn Fn(usize) -> NewRank| {
        let change = |number| Change {
            what: what(number),
            reason: (number == 0).then(|| text.into()),
        };
        Command::from(rooms::Command::Moderate {
            address: room("big"),
            by: client(0),
            serial,
            changes: (0..count).map(change).collect(),
        })
    };
    let send = |to_room: bool| {
        let first = 1000 * round + 500 * u64::from(to_room);
        let numbers = (first + 1..).take(count.min(messages::TOGETHER_MAX));
        Command::from(messages::Command::Send {
            from: client(0),
            serial,
            messages: numbers
                .map(|number| message(number, to_room, text))
                .collect(),
            history: 25,
        })
    };
    let roles = [rooms::Role::Visitor, rooms::Role::Participant];
    let affiliations = [None, Some(Affiliation::Member)];
    let publication = pubsub::Publication {
        address: node(),
        by: actor(serial),
        item: Some(pubsub::NewItem {
            id: round.to_string().into(),
            payload: text.into(),
        }),
        options: Vec::new(),
        limits: LIMITS,
    };
    let inviting = |number| rooms::Definition {
        invite: true,
        ..define(room(&format!("r{round}-{number}")), count)
    };
    let grant = rooms::Grant {
        address: room("big"),
        affiliation: Affiliation::Member,
        names: vec![UserOrGroup::Group("all".into())],
        replace: false,
        invite: true,
    };
    let block = blocks::Command::Block {
        username: name("u2"),
        jids: (ONLINE..ONLINE + count).map(client).collect(),
    };
    vec![
        invite(Some(serial), named(count), text.into()),
        invite(None, vec![UserOrGroup::Group("all".into())], text.into()),
        moderate(&|number| NewRank::Role(nick(1 + number % 7), Some(roles[number % 2]))),
        moderate(&|number| {
            NewRank::Affiliation(user(1 + number), affiliations[round as usize % 2])
        }),
        send(false),
        send(true),
        rooms::Command::DefineEach((0..count.min(20)).map(inviting).collect()).into(),
        rooms::Command::Grant(grant).into(),
        pubsub::Command::Publish(publication).into(),
        subscribe(serial, count),
        affiliate(serial, 1..1 + count),
        create_group(&format!("g{round}"), count),
        sessions::Command::Broadcast(text.into()).into(),
        block.into(),
    ]
}

/// The commands that store or remove a list, with `count` items and `text`.
pub(super) fn sized_lists(serial: u64, count: usize, text: &str) -> Vec<Command> {
    let ids = || (0..count).map(|number| Arc::<str>::from(number.to_string()));
    let bookmark = |id| pubsub::Change {
        node: pubsub::config::BOOKMARKS.into(),
        id,
        was: None,
        payload: Some(text[..text.len() / count].into()),
    };
    let revision = pubsub::Revision {
        changes: ids().map(bookmark).collect(),
        session: serial,
        settings: Vec::new(),
        limits: LIMITS,
    };
    let bookmarks = private::SplitElement {
        username: name(&format!("u{}", count % ONLINE)),
        key: "storage:bookmarks storage".into(),
        element: pubsub::Split {
            rest: None,
            was: None,
            revision: revision.into(),
        },
    };
    let retraction = pubsub::Retraction {
        address: node(),
        by: Some(actor(serial)),
        ids: ids().collect(),
        notifies: true,
    };
    let set_role = rooms::Command::SetRole {
        address: room("big"),
        nicks: (1..ONLINE.min(1 + count)).map(nick).collect(),
        role: Some(rooms::Role::Participant),
        reason: Some(text.into()),
    };
    let contact = rosters::Command::Set {
        owner: user(3),
        contact: user(4),
        nickname: Some(text.into()),
        groups: ids().map(|id| (*id).into()).collect(),
    };
    let roster = rosters::List {
        owner: name("u5"),
        contacts: (6..6 + count)
            .map(|number| (user(number), rosters::Contact::default()))
            .collect(),
        requests: vec![(user(0), text.into())],
    };
    let join = groups::Command::Join {
        jid: user(6),
        groups: ids().map(|id| id.to_string()).collect(),
    };
    let unblock = blocks::Command::Unblock {
        username: name("u2"),
        jids: (ONLINE..ONLINE + count).map(client).collect(),
    };
    let names = (0..count).map(|number| room(&format!("old{number}")));
    vec![
        Command::Private(private::Command::Split(bookmarks)),
        pubsub::Command::Retract(retraction).into(),
        set_role.into(),
        rooms::Command::Retire(names.collect()).into(),
        contact.into(),
        rosters::Command::Replace(vec![roster]).into(),
        join.into(),
        unblock.into(),
    ]
}

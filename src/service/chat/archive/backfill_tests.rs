//! Imports that are interrupted and repeated while accounts appear and live messages arrive.
#![allow(clippy::unwrap_used)]

use hearth_state::messages::{
    Command, Handling, ImportedMessage, Message, MessageImportBatch, Segment,
};
use hearth_state::testing::arbitrary::{config, create};
use hearth_state::testing::{World, name};
use hearth_state::{Collection, Context, Effect, Table};
use proptest::collection::vec;
use proptest::prelude::*;

use super::tests::MemoryArchive;
use super::timeline::Timeline;
use super::*;

const USERS: [&str; 3] = ["ann", "bob", "cid"];
const LIVE: i64 = 1_000_000_000;

fn message(from: usize, to: usize, at: i64) -> Message {
    let jid = |user: usize| Jid::parse(&format!("{}@example.org", USERS[user])).unwrap();
    Message {
        from: jid(from),
        to: jid(to),
        stanza: format!("<message id='{at}'/>").into(),
        handling: Handling::default(),
    }
}

struct Server {
    world: World,
    book: MemoryArchive,
    /// Sender, recipient and time of all messages, oldest first. The first `dumped` of them are in
    /// the dump.
    sent: Vec<(usize, usize, i64)>,
    dumped: usize,
}

impl Server {
    fn import(&mut self, position: usize) {
        let (from, to, at) = self.sent[position];
        let restored = ImportedMessage {
            at: Timestamp(at),
            message: message(from, to, at),
            is_offline: false,
            groupchat: None,
        };
        let applied = self.world.apply(Command::Restore(MessageImportBatch {
            source: [1; 32],
            offset: position as u64,
            messages: vec![restored],
            history: 10,
        }));
        applied.outcome.unwrap();
        let puts = applied.table.into_iter();
        let puts = puts.filter(|put| put.table == Table::Archive);
        self.book.0.extend(puts.map(|put| (put.key, put)));
    }

    fn send_live(&mut self, user: usize) {
        let at = LIVE + i64::try_from(self.sent.len()).unwrap();
        self.sent.push((user, user, at));
        let cx = Context::new(
            0,
            Timestamp(at),
            message(0, 0, 0).from.bare.to_domain(),
            hearth_base::formats::NEWEST,
        );
        let routed = Effect::MessageRouted {
            user: name(USERS[user]),
            message: message(user, user, at).into(),
            recipients: Vec::new(),
            copied: Vec::new(),
            author: None,
        };
        let puts = self.world.state.messages.on_effect(&cx, routed).table;
        self.book
            .0
            .extend(puts.into_iter().map(|put| (put.key, put)));
    }

    /// The times of all messages that a client gets by paging, oldest first.
    fn read(&self, user: usize, mut query: Query) -> Vec<i64> {
        let messages = &self.world.state.messages;
        let reader = Reader {
            unlisted: Default::default(),
            hidden: Default::default(),
            index: Arc::new(self.book.clone()),
            table: Arc::new(self.book.clone()),
            archived: messages.archived(),
            erased: messages.erased.clone(),
            times: messages.times.clone(),
            backfill: messages.backfill.clone(),
            archives: messages.archives.clone(),
            owner: Owner::User(name(USERS[user])),
        };
        let mut times = Vec::new();
        loop {
            let page = reader.page(&query).unwrap();
            let at = if query.from_end { 0 } else { times.len() };
            times.splice(at..at, page.messages.iter().map(|(_, one)| one.at.0));
            match (page.is_complete, query.from_end) {
                (true, _) => return times,
                (false, true) => query.before = vec![page.messages[0].0],
                (false, false) => query.after = vec![page.messages.last().unwrap().0],
            }
        }
    }
}

proptest! {
    #![proptest_config(config(300))]

    /// Each step is: 0 creates an account, 1 sends a live message, 2 restarts the import, and the rest
    /// import the next message.
    #[test]
    fn repeated_imports_give_everybody_each_message_once_and_in_order(
        dump in vec((0..3_usize, 0..3_usize), 1..12),
        steps in vec((0..8_u8, 0..3_usize), 0..50),
        limit in 1..4_usize,
        (start, end) in (0..14_i64, 0..20_i64),
    ) {
        let sent: Vec<_> = dump.into_iter().zip(1..).map(|((from, to), at)| (from, to, at)).collect();
        let (world, book) = (World::with_users(&[]), MemoryArchive::default());
        let mut server = Server { world, book, dumped: sent.len(), sent };
        server.import(0);
        let mut position = 1;
        for (step, user) in steps {
            let exists = server.world.state.users.get(&name(USERS[user])).is_some();
            match step {
                0 if !exists => drop(server.world.apply(create(USERS[user]))),
                1 if exists => server.send_live(user),
                2 => position = 0,
                3.. if position < server.dumped => {
                    server.import(position);
                    position += 1;
                }
                _ => {}
            }
        }
        for user in USERS {
            server.world.apply(create(user));
        }
        (0..server.dumped).for_each(|position| server.import(position));
        let messages = &server.world.state.messages;
        prop_assert!(messages.skipped.is_empty());

        for user in 0..USERS.len() {
            let own = server.sent.iter().filter(|(from, to, _)| [*from, *to].contains(&user));
            let all: Vec<i64> = own.map(|(.., at)| *at).collect();
            let between: Vec<i64> = all.iter().copied().filter(|at| (start..=end).contains(at)).collect();
            for from_end in [false, true] {
                let query = Query { from_end, limit, ..Query::default() };
                prop_assert_eq!(&server.read(user, query.clone()), &all);
                let query = Query { start: Some(Timestamp(start)), end: Some(Timestamp(end)), ..query };
                prop_assert_eq!(&server.read(user, query), &between);
            }
        }

        // When the imported messages expire, retention must not purge a live one.
        let timeline = Timeline { table: &server.book, times: &messages.times, backfill: &messages.backfill };
        let regular = Segment { ids: messages.archived(), is_backfill: false };
        let before = timeline.end_before(&regular, Timestamp(LIVE)).unwrap();
        for (id, put) in server.book.0.range(..before) {
            prop_assert!(record::decode(*id, &put.value).unwrap().at.0 < LIVE);
        }
    }
}

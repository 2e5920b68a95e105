#![allow(clippy::unwrap_used)]

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use hearth_base::formats;
use hearth_base::jid::Domain;
use hearth_state::messages::{Command, Erasure, Handling, Message, Messages};
use hearth_state::testing::arbitrary::config;
use hearth_state::{Collection, Context, Effect, IndexKey, State, TablePut};
use hearth_store::{FindByIndexKey, Keyspace, Order, TableReader};
use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

/// An in-memory archive table and its index.
#[derive(Clone, Default)]
pub struct MemoryArchive(pub BTreeMap<u64, TablePut>);

fn first<T>(found: impl DoubleEndedIterator<Item = T>, order: Order, limit: usize) -> Vec<T> {
    match order {
        Order::Ascending => found.take(limit).collect(),
        Order::Descending => found.rev().take(limit).collect(),
    }
}

impl TableReader for MemoryArchive {
    fn get(&self, _: Keyspace, key: u64) -> io::Result<Option<Bytes>> {
        Ok(self.0.get(&key).map(|put| put.value.clone().into()))
    }

    fn range(
        &self,
        _: Keyspace,
        keys: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<(u64, Bytes)>> {
        let found = self.0.range(keys);
        let found = found.map(|(key, put)| (*key, put.value.clone().into()));
        Ok(first(found, order, limit))
    }
}

impl FindByIndexKey for MemoryArchive {
    fn keys(&self, range: Range<IndexKey>, limit: usize) -> io::Result<BTreeSet<IndexKey>> {
        let all = self.0.values().flat_map(|put| put.index_keys.clone());
        let all: BTreeSet<_> = all.filter(|key| range.contains(key)).collect();
        Ok(all.into_iter().take(limit).collect())
    }

    fn read(&self, id: u64) -> io::Result<Option<(Bytes, Vec<IndexKey>)>> {
        let put = self.0.get(&id);
        Ok(put.map(|put| (put.value.clone().into(), put.index_keys.clone())))
    }

    fn find(
        &self,
        mark: IndexKey,
        ids: Range<u64>,
        order: Order,
        limit: usize,
    ) -> io::Result<Vec<u64>> {
        let found = self
            .0
            .range(ids)
            .filter(|(_, put)| put.index_keys.contains(&mark));
        Ok(first(found.map(|(id, _)| *id), order, limit))
    }
}

const NAMES: [&str; 3] = [
    "ann@example.org",
    "bob@example.org",
    "tea@rooms.example.org",
];

fn jid(name: usize, client: usize) -> Jid {
    let text = [NAMES[name].into(), format!("{}/{client}", NAMES[name])];
    Jid::parse(&text[client.min(1)]).unwrap()
}

fn cx(index: u64, at: i64) -> Context {
    Context::new(
        index,
        Timestamp(at),
        Domain::parse("example.org").unwrap(),
        formats::NEWEST,
    )
}

/// Archives messages given as sender, recipient and time.
fn archive(messages: &[(usize, usize, i64)]) -> (Reader, Vec<(u64, Archived)>) {
    archive_without(&[], messages)
}

/// Archives messages, and erases some by id. Every other erased message is still on disk.
fn archive_without(
    erased: &[u64],
    messages: &[(usize, usize, i64)],
) -> (Reader, Vec<(u64, Archived)>) {
    let (mut state, mut book) = (Messages::default(), MemoryArchive::default());
    for (index, (from, to, at)) in (1..).zip(messages) {
        let cx = cx(index, *at);
        let message = Message {
            from: jid(*from, 1 + index as usize % 2),
            to: jid(*to, 0),
            stanza: format!("<message id='{index}'/>").into(),
            handling: Handling::default(),
        };
        let routed = Effect::MessageRouted {
            user: Localpart::parse("any").unwrap(),
            message: message.into(),
            recipients: Vec::new(),
            copied: Vec::new(),
            author: None,
        };
        for put in state.on_effect(&cx, routed).table {
            book.0.insert(put.key, put);
        }
    }
    let erasure = |message: &u64| Erasure {
        message: *message,
        location: None,
    };
    let erase = Command::Erase(erased.iter().map(erasure).collect());
    let cx = cx(0, 0);
    state.execute(&cx, erase, &State::default()).unwrap();
    book.0.retain(|id, _| id % 2 == 0 || !erased.contains(id));
    let all = book.0.iter().filter(|(id, _)| !erased.contains(id));
    let all = all.map(|(id, put)| {
        let message: Archived = hearth_state::encoding::decode(&put.value).unwrap();
        (*id, message)
    });
    let is_of_ann = |(_, one): &(u64, Archived)| {
        let message = &one.message;
        [&message.from, &message.to]
            .iter()
            .any(|jid| jid.node() == Some("ann"))
    };
    let of_ann = all.filter(is_of_ann).collect();
    let reader = Reader {
        unlisted: Default::default(),
        hidden: Default::default(),
        index: Arc::new(book.clone()),
        table: Arc::new(book),
        archived: state.archived(),
        erased: state.erased.clone(),
        times: state.times.clone(),
        backfill: state.backfill.clone(),
        archives: state.archives.clone(),
        owner: Owner::User(Localpart::parse("ann").unwrap()),
    };
    (reader, of_ann)
}

/// The expected result of the query, computed by a linear scan.
fn expected(all: &[(u64, Archived)], query: &Query) -> (Vec<(u64, Archived)>, bool) {
    let own = |jid: &Jid| jid.node() == Some("ann");
    let is_wanted = |(id, one): &&(u64, Archived)| {
        let (from, to) = (&one.message.from, &one.message.to);
        let with = query.with.as_ref().is_none_or(|with| {
            let contact = if own(from) { to } else { from };
            let is_same = |jid: &Jid| with.resource.is_none() || jid.resource == with.resource;
            contact.bare == with.bare && (is_same(contact) || own(with) && is_same(from))
        });
        with && query.start.is_none_or(|start| one.at >= start)
            && query.end.is_none_or(|end| one.at <= end)
            && query.after.iter().all(|after| id > after)
            && query.before.iter().all(|before| id < before)
    };
    let mut found: Vec<_> = all.iter().filter(is_wanted).cloned().collect();
    let is_complete = found.len() <= query.limit;
    if query.from_end {
        found.drain(..found.len().saturating_sub(query.limit));
    } else {
        found.truncate(query.limit);
    }
    (found, is_complete)
}

fn query() -> impl Strategy<Value = Query> {
    let with = prop::option::of((0..3_usize, 0..3_usize));
    let time = || prop::option::of((0..60_i64).prop_map(Timestamp));
    let id = || vec(1..50_u64, 0..2);
    let parts = (with, time(), time(), id(), id(), any::<bool>(), 1..12_usize);
    parts.prop_map(|(with, start, end, after, before, from_end, limit)| Query {
        text: None,
        selection: Selection::All,
        with: with.map(|(name, client)| jid(name, client)),
        start,
        end,
        after,
        before,
        ids: Vec::new(),
        from_end,
        limit,
    })
}

proptest! {
    #![proptest_config(config(300))]

    #[test]
    fn a_page_has_what_a_plain_search_finds(
        messages in vec((0..3_usize, 0..3_usize, 0..60_i64), 0..50),
        erased in vec(1..50_u64, 0..20),
        queries in vec(query(), 10),
    ) {
        let (reader, all) = archive_without(&erased, &messages);
        for mut query in queries {
            let is_there = |id: &u64| reader.erased.contains(*id) || all.iter().any(|(known, _)| known == id);
            if !query.after.iter().chain(&query.before).all(is_there) {
                prop_assert!(matches!(reader.page(&query), Err(ArchiveError::Unknown)));
                (query.after, query.before) = (Vec::new(), Vec::new());
            }
            let page = reader.page(&query).unwrap();
            let (messages, is_complete) = expected(&all, &query);
            prop_assert_eq!(&page.messages, &messages, "{:?}", &query);
            // With a full JID filter, the next page may turn out to be empty.
            let has_client = query.with.is_some_and(|with| with.resource.is_some());
            prop_assert!(page.is_complete == is_complete || has_client && is_complete);
        }
    }

    #[test]
    fn pages_in_both_directions_have_every_message_once(
        messages in vec((0..3_usize, 0..3_usize, 0..60_i64), 0..50),
        limit in 1..9_usize,
    ) {
        let (reader, all) = archive(&messages);
        for from_end in [false, true] {
            let (mut found, mut query) = (Vec::new(), Query { from_end, limit, ..Query::default() });
            loop {
                let page = reader.page(&query).unwrap();
                if from_end {
                    query.before = page.messages.first().map(|(id, _)| *id).into_iter().collect();
                    found.splice(0..0, page.messages);
                } else {
                    query.after = page.messages.last().map(|(id, _)| *id).into_iter().collect();
                    found.extend(page.messages);
                }
                if page.is_complete {
                    break;
                }
            }
            prop_assert_eq!(&found, &all);
        }
    }
}

#[test]
fn single_messages_ends_and_numbers_are_found() {
    let (reader, all) = archive(&[(0, 1, 10), (1, 2, 20), (1, 0, 5), (2, 0, 40)]);
    let ids: Vec<_> = all.iter().map(|(id, _)| *id).collect();
    assert_eq!(ids, [1, 3, 4]);
    let ends = ((1, Timestamp(10)), (4, Timestamp(40)));
    assert_eq!(reader.bounds().unwrap(), Some(ends));
    let named = |ids: &[u64]| {
        let ids = ids.to_vec();
        reader.page(&Query {
            ids,
            limit: 9,
            ..Query::default()
        })
    };
    assert_eq!(
        named(&[4, 1]).unwrap().messages,
        [all[0].clone(), all[2].clone()]
    );
    assert!(matches!(named(&[1, 2]), Err(ArchiveError::Unknown)));
    let counted = reader.page(&Query::default()).unwrap();
    assert_eq!((counted.count, counted.messages.len()), (Some(3), 0));
}

#[test]
fn other_users_have_an_empty_archive() {
    let (mut reader, _) = archive(&[(0, 1, 10)]);
    reader.owner = Owner::User(Localpart::parse("cid").unwrap());
    assert_eq!(reader.bounds().unwrap(), None);
    let query = Query {
        limit: 9,
        ..Query::default()
    };
    assert!(reader.page(&query).unwrap().messages.is_empty());
}

//! Random messages. They use few names and numbers, so that commands interact.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::*;
use crate::rooms::arbitrary::address;
use crate::sessions::arbitrary::jid;

impl Messages {
    /// An archive from the time when clients identified messages by their numbers.
    pub fn with_numbers_up_to(newest: u64) -> Self {
        Self {
            last_exposed_number: Some(newest),
            ..Self::default()
        }
    }
}

impl Erased {
    pub fn of(messages: &[u64]) -> Self {
        let mut erased = Self::default();
        for message in messages {
            erased.insert(*message);
        }
        erased
    }
}

#[inline]
fn handling() -> impl Strategy<Value = Handling> {
    any::<[bool; 4]>().prop_map(|[is_chat, has_body, is_transient, is_private]| Handling {
        is_chat,
        has_body,
        is_transient,
        is_private,
        purpose: Purpose::Unknown,
    })
}

#[inline]
fn to() -> impl Strategy<Value = Jid> {
    let bare = |jid: Jid| Jid::from(jid.bare);
    prop_oneof![jid(), jid().prop_map(bare)]
}

#[inline]
fn stanza() -> impl Strategy<Value = Arc<str>> {
    "[a-z]{1,8}".prop_map(|text| format!("<message><body>{text}</body></message>").into())
}

#[inline]
pub fn message() -> impl Strategy<Value = Message> {
    (to(), to(), stanza(), handling()).prop_map(|(from, to, stanza, handling)| Message {
        from,
        to,
        stanza,
        handling,
    })
}

#[inline]
fn new_message() -> impl Strategy<Value = NewMessage> {
    (1..9_u64, to(), stanza(), handling()).prop_map(|(number, to, stanza, handling)| NewMessage {
        number,
        to,
        stanza,
        handling,
        room: None,
    })
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let send = (jid(), 1..20_u64, vec(new_message(), 1..4));
    let send = send.prop_map(|(from, serial, messages)| Command::Send {
        from,
        serial,
        messages,
        history: 10,
    });
    let purge = prop_oneof![
        (1..20_u64).prop_map(|before| Command::Purge { before }),
        (1..20_u64).prop_map(Command::UnlistBefore),
        vec(1..20_u64, 0..5).prop_map(Command::Discard),
        vec(1..20_u64, 0..5).prop_map(Command::Unlist),
    ];
    let erasure = (1..20_u64, option::of(location()));
    let erasure = erasure.prop_map(|(message, location)| Erasure { message, location });
    let erase = (vec(erasure, 0..5), 0..3).prop_map(|(erasures, kind)| match kind {
        0 => Command::Withdraw(erasures),
        _ => Command::Erase(erasures),
    });
    let restore = (0..2_u8, 0..3_u64, vec(restored(), 0..3));
    let restore = restore.prop_map(|(source, before, messages)| {
        Command::Restore(MessageImportBatch {
            source: [source; 32],
            offset: before,
            messages,
            history: 10,
        })
    });
    let retract = retraction().prop_map(|one| Command::Retract(Box::new(one)));
    let remove = retraction().prop_filter_map("in a room", |one| {
        let (tombstones, room) = (one.tombstones, one.room?);
        Some(Command::Remove(Box::new(Removal { tombstones, room })))
    });
    let post = post().prop_map(|post| Command::Post(Box::new(post)));
    let release = (0..2_u32).prop_map(|days| {
        Command::ReleaseRetention(RetentionHold {
            limits: crate::nodes::RetentionLimits {
                days,
                messages: 9,
                ..Default::default()
            },
            until: Timestamp(1_700_604_800_000),
        })
    });
    prop_oneof![4 => send, 1 => retract, 1 => purge, 1 => erase, 2 => restore, 3 => post, 1 => remove, 1 => release].boxed()
}

#[inline]
fn post() -> impl Strategy<Value = Post> {
    let domain = crate::testing::domain;
    let user = || jid().prop_filter_map("a user", move |jid| jid.bare.local_user(&domain()));
    let room = address().prop_map(|address| RoomPost {
        address,
        nick: None,
        body: "hi".into(),
        history: 10,
    });
    let to = prop_oneof![
        user().prop_map(Recipient::User),
        crate::groups::arbitrary::name().prop_map(Recipient::Group),
        room.prop_map(Recipient::Room),
        (address(), jid()).prop_filter_map("a nickname", |(address, jid)| Some(
            Recipient::Occupant((address, jid.resource?))
        )),
        self::to().prop_map(Recipient::OwnArchive),
        Just(Recipient::Nobody),
    ];
    let purpose = prop::sample::select(vec![
        Purpose::Unknown,
        Purpose::Unknown,
        Purpose::Text,
        Purpose::Correction(Reference::of("a")),
        Purpose::Reaction(Reference::of("a")),
        Purpose::Other,
    ]);
    let retraction = retraction().prop_map(
        |Retraction {
             tombstones, room, ..
         }| PostedRetraction { tombstones, room },
    );
    let parts = (
        option::of(user()),
        to,
        stanza(),
        purpose,
        option::weighted(0.2, retraction),
    );
    parts.prop_map(move |(from, to, stanza, purpose, retraction)| Post {
        purpose,
        retraction,
        corrects: matches!(purpose, Purpose::Correction(_)).then_some(3),
        occupant: None,
        from: hearth_base::jid::BareJid::new(from.as_ref(), &domain()),
        to,
        stanza,
        caller: "API key portal".into(),
    })
}

#[inline]
fn retraction() -> impl Strategy<Value = Retraction> {
    let tombstone = (1..20_u64, message(), any::<bool>());
    let tombstone = tombstone.prop_map(|(number, message, was_subject)| Tombstone {
        message: number,
        archived: Archived {
            at: Timestamp(1_700_000_000_000),
            message,
            publisher: None,
            feed: None,
            original: None,
        },
        index_keys: Vec::new(),
        was_subject,
    });
    let room = (address(), option::of(stanza())).prop_map(|(address, notice)| RoomRetraction {
        address,
        placeholder: "removed".into(),
        notice: notice.map(|stanza| ModerationNotice {
            stanza,
            text: "moderated".into(),
            history: 10,
        }),
    });
    let parts = (jid(), 1..20_u64, vec(tombstone, 0..4), option::of(room));
    parts.prop_map(|(by, serial, tombstones, room)| Retraction {
        by,
        serial,
        tombstones,
        room,
    })
}

#[inline]
fn restored() -> impl Strategy<Value = ImportedMessage> {
    let parts = (0..2_000_000_000_000_i64, message(), any::<[bool; 2]>());
    parts.prop_map(|(at, message, [waits, is_groupchat])| ImportedMessage {
        at: Timestamp(at),
        groupchat: is_groupchat.then(|| (message.from.clone(), "x".into())),
        message,
        is_offline: waits,
    })
}

#[inline]
pub(crate) fn location() -> impl Strategy<Value = MessageLocation> {
    let user = jid().prop_filter_map("a user", |jid| {
        jid.bare.local_user(&crate::testing::domain())
    });
    prop_oneof![
        (user, any::<bool>())
            .prop_map(|(user, has_body)| MessageLocation::Offline { user, has_body }),
        address().prop_map(MessageLocation::History),
        address()
            .prop_map(|address| MessageLocation::Subject(address, Timestamp(1_700_000_000_000))),
    ]
}

//! Random commands. They use few names, so that they affect the same nodes.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Jid;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::*;

/// The SHA-1 of an avatar.
const DIGEST: &str = "111f4b3c50d7b0df729d299bc6f8e9ef9066971f";

#[inline]
fn text(texts: &'static [&'static str]) -> impl Strategy<Value = Arc<str>> {
    prop::sample::select(texts).prop_map(Into::into)
}

#[inline]
fn node() -> impl Strategy<Value = Arc<str>> {
    let names = &[
        "tea",
        config::BOOKMARKS,
        config::AVATAR_DATA,
        config::AVATAR_METADATA,
        config::ROOM_VCARD,
    ];
    text(names)
}

#[inline]
fn id() -> impl Strategy<Value = Arc<str>> {
    text(&["one", "two", DIGEST])
}

#[inline]
fn payload() -> impl Strategy<Value = Arc<str>> {
    text(&[
        "",
        "<info/>",
        "<data xmlns='urn:xmpp:avatar:data'>AAAA</data>",
    ])
}

#[inline]
fn address() -> impl Strategy<Value = Address> {
    let name = |name| Localpart::parse(name).map(Host::Account);
    let hosts = [Ok(Host::Service), name("ann"), name("bob")].into_iter();
    let hosts: Vec<Host> = hosts.flatten().collect();
    (prop::sample::select(hosts), node()).prop_map(|(host, node)| Address { host, node })
}

#[inline]
fn jid() -> impl Strategy<Value = Jid> {
    let jids = vec![
        "ann@example.org",
        "bob@example.org",
        "bob@example.org/phone",
    ];
    prop::sample::select(jids).prop_filter_map("a JID", |text| Jid::parse(text).ok())
}

#[inline]
fn actor() -> impl Strategy<Value = Actor> {
    (jid(), 0..3_u64).prop_map(|(jid, session)| Actor {
        user: jid.bare,
        session,
    })
}

/// Small enough to be reached.
pub(crate) const LIMITS: Limits = Limits {
    payload: 100,
    items: 3,
    nodes: 3,
    bytes: 200,
    subscribers: 2,
};

#[inline]
fn settings() -> impl Strategy<Value = Vec<Setting>> {
    let access = prop::sample::select(vec![
        AccessModel::Open,
        AccessModel::Presence,
        AccessModel::Roster,
        AccessModel::Authorize,
        AccessModel::Whitelist,
    ]);
    let publish = prop::sample::select(vec![
        PublishModel::Publishers,
        PublishModel::Subscribers,
        PublishModel::Open,
    ]);
    let setting = prop_oneof![
        "[a-z]{0,2}".prop_map(|text| Setting::Title(text.into())),
        (0..4_u32).prop_map(Setting::MaxItems),
        access.prop_map(Setting::Access),
        publish.prop_map(Setting::Publish),
        any::<bool>().prop_map(Setting::Persists),
        any::<bool>().prop_map(Setting::IncludesPayloads),
        any::<bool>().prop_map(Setting::NotifiesConfig),
    ];
    vec(setting, 0..3)
}

#[inline]
fn subscription() -> impl Strategy<Value = Option<Subscription>> {
    option::of(prop::sample::select(vec![
        Subscription::Pending,
        Subscription::Subscribed,
    ]))
}

#[inline]
fn affiliation() -> impl Strategy<Value = Option<Affiliation>> {
    option::of(prop::sample::select(vec![
        Affiliation::Owner,
        Affiliation::Publisher,
        Affiliation::PublishOnly,
        Affiliation::Member,
        Affiliation::Outcast,
    ]))
}

#[inline]
pub(crate) fn revision() -> impl Strategy<Value = Revision> {
    let change = (node(), id(), option::of(0..5_u64), option::of(payload())).prop_map(
        |(node, id, expected, payload)| Change {
            node,
            id,
            expected,
            payload,
        },
    );
    (vec(change, 0..3), 0..3_u64).prop_map(|(changes, session)| Revision {
        changes,
        session,
        settings: vec![Setting::Access(AccessModel::Open)],
        limits: LIMITS,
    })
}

/// For the commands of other collections that store part of their data in PEP nodes.
#[inline]
pub fn split() -> impl Strategy<Value = Split> {
    let expected = prop_oneof![3 => Just(None), 1 => Just(Some(digest("A")))];
    (option::of("[A-C]"), expected, revision()).prop_map(|(rest, expected, revision)| Split {
        rest: rest.map(Into::into),
        expected,
        revision: revision.into(),
    })
}

#[inline]
fn publication() -> impl Strategy<Value = Command> {
    let item = (id(), payload()).prop_map(|(id, payload)| NewItem { id, payload });
    let options = prop_oneof![3 => Just(Vec::new()), 1 => settings()];
    (address(), actor(), option::weighted(0.9, item), options).prop_map(
        |(address, by, item, options)| {
            Command::Publish(Publication {
                address,
                by,
                item,
                options,
                limits: LIMITS,
            })
        },
    )
}

#[inline]
fn restoration() -> impl Strategy<Value = Command> {
    let item = (id(), payload(), 0..5_i64, option::of(jid()));
    let item = item.prop_map(|(id, payload, at, publisher)| ImportedItem {
        id,
        payload,
        at: Timestamp(at),
        publisher: publisher.map(|jid| jid.bare),
    });
    let participants = (
        vec((jid(), affiliation()), 0..3),
        vec((jid(), subscription()), 0..3),
    );
    (
        address(),
        settings(),
        participants,
        vec(item, 0..4),
        any::<bool>(),
    )
        .prop_map(
            |(address, settings, (affiliations, subscriptions), items, replaces)| {
                let affiliations = affiliations.into_iter();
                let subscriptions = subscriptions.into_iter();
                Command::Restore(NodeImport {
                    address,
                    created: Timestamp(1),
                    settings,
                    affiliations: affiliations
                        .filter_map(|(jid, what)| Some((jid.bare, what?)))
                        .collect(),
                    subscriptions: subscriptions
                        .filter_map(|(jid, how)| Some((jid, how?)))
                        .collect(),
                    items,
                    replaces,
                    limits: LIMITS,
                })
            },
        )
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let by = || option::weighted(0.7, actor());
    let order = || (address(), by()).prop_map(|(address, by)| OwnerRequest { address, by });
    prop_oneof![
        6 => publication(),
        2 => (address(), actor(), settings()).prop_map(|(address, by, settings)| Command::Create(Creation {
            address, by, settings, limits: LIMITS,
        })),
        2 => (address(), by(), vec(id(), 1..3), any::<bool>()).prop_map(|(address, by, ids, notifies)| Command::Retract(Retraction {
            address, by, ids, notifies,
        })),
        1 => order().prop_map(Command::Purge),
        1 => order().prop_map(Command::Delete),
        2 => (address(), by(), settings()).prop_map(|(address, by, settings)| Command::Configure(Configuration {
            address, by, settings,
        })),
        3 => (address(), actor(), jid(), any::<bool>()).prop_map(|(address, by, jid, has_roster_access)| Command::Subscribe(SubscriptionRequest {
            address, by, jid, has_roster_access, approval_request: "<message/>".into(), limits: LIMITS,
        })),
        1 => (address(), actor(), jid()).prop_map(|(address, by, jid)| Command::Unsubscribe(Unsubscription { address, by, jid })),
        2 => (address(), by(), vec((jid(), subscription()), 0..3)).prop_map(|(address, by, changes)| Command::SetSubscriptions(SubscriptionChanges {
            address, by, changes, limits: LIMITS,
        })),
        2 => (address(), by(), vec((jid(), affiliation()), 0..3)).prop_map(|(address, by, changes)| {
            let changes = changes.into_iter().map(|(jid, what)| (jid.bare, what)).collect();
            Command::SetAffiliations(AffiliationChanges { address, by, changes })
        }),
        3 => restoration(),
    ]
    .boxed()
}

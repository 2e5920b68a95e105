//! Proptest strategies for proposals. They draw from few names, so that commands interact.
//!
//! Every strategy in this crate is `#[inline]`, so that only the tests that call it generate its code.
//! Otherwise each debug build of the server would.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::secrets::{Credential, Verifier};
use proptest::prelude::*;
use uuid::Uuid;

use super::name;
use crate::audit::NewEntry;
use crate::issuer::Issuer;
use crate::permissions::arbitrary::permissions;
use crate::quotas::{Quota, QuotaLimits};
use crate::{
    Authority, Command, Effect, Item, Precondition, Proposal, RequestId, TagKey, Tags, audit,
    blocks, certificates, changes, cleanups, devices, encoding, files, groups, identities, jobs,
    keys, lockouts, logins, messages, nodes, private, properties, pubsub, rooms, rosters, services,
    sessions, users, vcards, webhooks,
};

#[inline]
fn names() -> impl Strategy<Value = Localpart> {
    prop::sample::select(vec!["ann", "bob", "cid", "dee"]).prop_map(name)
}

/// A proposal of `command`, with the request id 0.
pub fn command(command: Command) -> Proposal {
    with_id(command, 0, false)
}

/// A proposal of `command` with an audit entry.
#[cfg(test)]
pub(crate) fn audited(command: Command, id: u128) -> Proposal {
    with_id(command, id, true)
}

pub fn audit_entry(summary: String) -> NewEntry {
    NewEntry {
        username: "root".into(),
        node: "n1".into(),
        summary,
        details: None,
        changes: None,
        personal: None,
        subjects: None,
    }
}

fn with_id(command: Command, id: u128, audited: bool) -> Proposal {
    let entry = audit_entry(format!("change {id}"));
    Proposal {
        id: Some(RequestId(Uuid::from_u128(id))),
        fingerprint: None,
        at: Timestamp(1_700_000_000_000),
        domain: Domain::parse("example.org").unwrap(),
        audit: audited.then_some(entry),
        command,
        precondition: None,
        authority: Authority::Full,
        quotas: Default::default(),
        credential: None,
    }
}

#[inline]
pub(crate) fn any_command() -> BoxedStrategy<Command> {
    prop_oneof![
        4 => user().prop_map(Command::Users),
        1 => lockout().prop_map(Command::Lockouts),
        1 => admins().prop_map(Command::Properties),
        1 => properties::arbitrary::command().prop_map(Command::Properties),
        2 => groups::arbitrary::command().prop_map(Command::Groups),
        2 => rosters::arbitrary::command().prop_map(Command::Rosters),
        1 => vcards::arbitrary::command().prop_map(Command::Vcards),
        1 => services::arbitrary::command().prop_map(Command::Services),
        4 => rooms::arbitrary::command().prop_map(Command::Rooms),
        2 => sessions::arbitrary::command().prop_map(Command::Sessions),
        1 => messages::arbitrary::command().prop_map(Command::Messages),
        1 => nodes::arbitrary::command().prop_map(Command::Nodes),
        1 => private::arbitrary::command().prop_map(Command::Private),
        1 => blocks::arbitrary::command().prop_map(Command::Blocks),
        1 => keys::arbitrary::command().prop_map(Command::Keys),
        1 => identities::arbitrary::command().prop_map(Command::Identities),
        1 => logins::arbitrary::command().prop_map(Command::Logins),
        1 => audit::arbitrary::command().prop_map(Command::Audit),
        1 => import().prop_map(Command::Audit),
        3 => pubsub::arbitrary::command().prop_map(Command::PubSub),
        1 => changes::arbitrary::command().prop_map(Command::Changes),
        1 => webhooks::arbitrary::command().prop_map(Command::Webhooks),
        1 => devices::arbitrary::command().prop_map(Command::Devices),
        1 => crate::login_tokens::arbitrary::command().prop_map(Command::LoginTokens),
        1 => crate::known_networks::arbitrary::command().prop_map(Command::KnownNetworks),
        2 => crate::atomic::arbitrary::command(),
        1 => crate::components::arbitrary::command(),
        1 => crate::federation::arbitrary::command(),
        2 => job().prop_map(Command::Jobs),
        1 => cleanup().prop_map(Command::Cleanups),
        1 => files::arbitrary::command().prop_map(Command::Files),
        1 => certificate().prop_map(Command::Certificates),
        1 => crate::communication_rules::arbitrary::command().prop_map(Command::CommunicationRules),
        1 => crate::shared_bookmarks::arbitrary::command().prop_map(Command::SharedBookmarks),
        1 => crate::undeletions::arbitrary::command().prop_map(Command::Undeletions),
    ]
    .boxed()
}

/// An effect on an object that the random commands also use.
#[inline]
pub fn effect() -> impl Strategy<Value = Effect> {
    let message = || messages::arbitrary::message().prop_map(Arc::new);
    let session = || {
        (sessions::arbitrary::jid(), 1..20_u64).prop_map(|(jid, serial)| {
            Arc::new(sessions::Session {
                jid,
                serial,
                node: Uuid::from_u128(1),
                incarnation: 1,
                stream: 1,
                detached: None,
                address: None,
                secure: true,
                anonymous: false,
                opened: Timestamp(0),
                active: Timestamp(0),
                presence: sessions::Presence::default(),
                carbons: false,
                privacy_list: None,
                login_token: None,
                issuing_keys: Default::default(),
                last_message: 0,
                deliveries: sessions::Deliveries::default(),
            })
        })
    };
    let ended = session().prop_map(|session| {
        let serial = session.serial;
        let departure = sessions::Departure {
            user: session.to_username().unwrap(),
            is_offline: true,
            unconfirmed: vec![serial],
            available: Vec::new(),
        };
        Effect::SessionsEnded {
            sessions: vec![session],
            reason: sessions::EndReason::Closed,
            departures: vec![departure],
        }
    });
    let entry = with_id(create("ann"), 1, true).audit.unwrap();
    prop_oneof![
        names().prop_map(Effect::UserDeleted),
        (names(), names()).prop_map(|(from, to)| Effect::UserRenamed { from, to }),
        names().prop_map(Effect::CleanupPending),
        names().prop_map(Effect::CleanupContinued),
        names().prop_map(Effect::UserLocked),
        names().prop_map(Effect::UserLoggedOut),
        names().prop_map(Effect::KeysKept),
        (names(), any::<bool>()).prop_map(|(user, is_closed)| Effect::DirectoryLockChanged {
            user,
            is_locked: is_closed
        }),
        (names(), pubsub::arbitrary::split()).prop_map(|(user, vcard)| {
            let vcard = Arc::new(vcard);
            Effect::VcardSynced { user, vcard }
        }),
        names().prop_map(Effect::PasswordChanged),
        names().prop_map(Effect::UserUnlocked),
        names().prop_map(Effect::DelegationRevoked),
        names().prop_map(Effect::IdentityUnbound),
        names().prop_map(|user| Effect::ConsoleLoginBegun {
            token: [0; 32],
            user,
            address: std::net::Ipv4Addr::LOCALHOST.into(),
        }),
        (names(), permissions()).prop_map(|(user, permissions)| Effect::PermissionsGranted {
            user,
            permissions: Arc::new(permissions),
        }),
        Just(Effect::AdminsChanged {
            before: Vec::new(),
            after: vec![BareJid::parse("ann@example.org").unwrap()],
        }),
        ended,
        session().prop_map(Effect::SessionMoved),
        (0..2_u128, 1..12_u64).prop_map(|(node, incarnation)| Effect::NodeGone {
            node: Uuid::from_u128(node),
            incarnation
        }),
        prop::sample::select(vec!["Crew", "Drivers"]).prop_map(|name| Effect::GroupDeleted {
            name: name.into(),
            entry: None
        }),
        Just(Effect::GroupDeleted {
            name: "Crew".into(),
            entry: Some(groups::Entry {
                id: Some([1; 16]),
                ..Default::default()
            })
        }),
        Just(Effect::GroupRenamed {
            from: "Crew".into(),
            to: "Team".into(),
            members: Vec::new(),
        }),
        Just(Effect::RoomsOrphaned(Vec::new())),
        sessions::arbitrary::jid().prop_map(|user| Effect::GroupChanged {
            name: "Crew".into(),
            joined: vec![user.bare],
            left: Vec::new(),
        }),
        (1..20_u64).prop_map(|serial| Effect::SessionsRegrouped {
            group: "Crew".into(),
            joined: Vec::new(),
            left: vec![serial],
        }),
        rooms::arbitrary::address().prop_map(|address| Effect::RoomsInherited {
            rooms: vec![address],
            owner: BareJid::parse("ann@example.org").unwrap(),
        }),
        services::arbitrary::domain().prop_map(|service| Effect::ServiceNeeded {
            service,
            name: "Chat".into()
        }),
        message().prop_map(Effect::MessageOffered),
        message().prop_map(Effect::MessageSent),
        sessions::arbitrary::jid().prop_map(|jid| Effect::PrivacyListActivated {
            jid,
            name: Some("work".into())
        }),
        names().prop_map(|owner| Effect::PrivacyListRemoved {
            owner,
            name: "work".into()
        }),
        message().prop_map(Effect::MessageArrived),
        (message(), sessions::arbitrary::jid()).prop_map(|(message, client)| {
            let clients = vec![client];
            Effect::PrivateMessageSent {
                message,
                clients,
                author: None,
            }
        }),
        (names(), message()).prop_map(|(user, message)| Effect::MessageRouted {
            user,
            message,
            recipients: Vec::new(),
            copied: Vec::new(),
            author: None,
        }),
        (1..20_u64, messages::arbitrary::location())
            .prop_map(|(message, location)| Effect::RoomMessageErased { message, location }),
        (sessions::arbitrary::jid(), 1..20_u64)
            .prop_map(|(from, last)| Effect::MessagesAccepted { from, last }),
        (names(), 1..20_u64).prop_map(|(user, id)| Effect::MessagesReceived {
            user,
            messages: vec![id],
        }),
        (sessions::arbitrary::jid(), 1..20_u64).prop_map(|(to, id)| Effect::MessagesDelivered {
            to: vec![to],
            messages: vec![id]
        }),
        (names(), pubsub::arbitrary::revision(), any::<bool>()).prop_map(
            |(owner, revision, overrules)| Effect::ItemsRevised {
                host: pubsub::Host::Account(owner),
                revision: revision.into(),
                overrules,
            }
        ),
        (names(), prop::option::of(Just("1f"))).prop_map(|(user, avatar)| {
            let avatar = avatar.map(Into::into);
            Effect::AvatarChanged { user, avatar }
        }),
        (names(), devices::arbitrary::login(), 1..20_u64).prop_map(|(user, login, session)| {
            let login = Box::new(login);
            Effect::DeviceLoggedIn {
                user,
                login,
                session,
            }
        }),
        (names(), prop::option::of(1..20_u64))
            .prop_map(|(user, id)| Effect::LoginTokensRevoked { user, id }),
        (names(), 1..20_u64).prop_map(|(user, serial)| Effect::DevicesRevoked {
            user,
            sessions: vec![serial],
        }),
        Just(Effect::Audited(Box::new(entry))),
    ]
}

/// Disables failure persistence files: the failure message contains the seed.
pub fn config(cases: u32) -> ProptestConfig {
    ProptestConfig {
        failure_persistence: None,
        ..ProptestConfig::with_cases(cases)
    }
}

#[inline]
pub(crate) fn proposal() -> impl Strategy<Value = Proposal> {
    let precondition = prop::option::weighted(0.2, Just(no_such_group()));
    (any_command(), any::<u128>(), any::<bool>(), precondition).prop_map(
        |(command, id, audited, precondition)| {
            let mut proposal = with_id(command, id, audited);
            if let Some(entry) = proposal.audit.as_mut().filter(|_| id.is_multiple_of(5)) {
                entry.personal = Some(personal_details());
            }
            Proposal {
                quotas: low_quotas(id),
                precondition,
                ..proposal
            }
        },
    )
}

/// Makes the start of a summary a personal detail of Ann.
pub(crate) fn personal_details() -> audit::PersonalDetails {
    let span = audit::Span {
        accounts: vec![name("ann")],
        field: audit::Field::Summary,
        range: 0..6,
    };
    audit::PersonalDetails {
        seed: audit::KeyBytes([3; 16]),
        spans: vec![span],
    }
}

/// One proposal in four gets quotas low enough for random commands to reach.
fn low_quotas(id: u128) -> QuotaLimits {
    let limit = |quota| match quota {
        Quota::Rooms | Quota::PubSubNodes | Quota::PubSubAffiliations => (quota, 2),
        _ => (quota, 1000),
    };
    Quota::ALL
        .into_iter()
        .filter(|_| id.is_multiple_of(4))
        .map(limit)
        .collect()
}

/// A precondition that always holds.
fn no_such_group() -> Box<Precondition> {
    Box::new(Precondition {
        item: Some(Item::Group("none".into())),
        key: TagKey::new("secret"),
        if_match: None,
        if_none_match: Some(Tags::Any),
    })
}

#[inline]
pub fn proposals(max_len: usize) -> impl Strategy<Value = Vec<Proposal>> {
    prop::collection::vec(proposal(), 0..max_len)
}

#[inline]
fn text() -> impl Strategy<Value = Option<Box<str>>> {
    prop::option::of("[a-z]{0,3}".prop_map(Into::into))
}

#[inline]
fn some_properties() -> impl Strategy<Value = Vec<users::Property>> {
    prop::collection::vec(("[ab]", "[a-z]{0,2}"), 0..3)
}

/// Native SCRAM credentials, or a weak hash imported from another server.
#[inline]
fn verifier() -> impl Strategy<Value = Verifier> {
    let weak = Credential::new(&[7; 24], 4096, &[1; 20], &[2; 20]).unwrap();
    let keys = vec![Verifier::dummy(4096), Verifier::new(weak, None)];
    prop::sample::select(keys)
}

pub fn create(username: &str) -> Command {
    let new = users::NewUser {
        username: name(username),
        raw_username: username.into(),
        name: None,
        email: None,
        verifier: Verifier::dummy(4096),
        properties: Vec::new(),
    };
    Command::Users(users::Command::Create(vec![new]))
}

#[inline]
fn new_user() -> impl Strategy<Value = users::NewUser> {
    (names(), text(), text(), verifier(), some_properties()).prop_map(
        |(username, name, email, verifier, properties)| users::NewUser {
            raw_username: username.to_string(),
            username,
            name,
            email,
            verifier,
            properties,
        },
    )
}

#[inline]
fn changes() -> impl Strategy<Value = users::Changes> {
    let parts = (
        prop::option::of(verifier()),
        prop::option::of(text()),
        prop::option::of(text()),
        prop::option::of(some_properties()),
    );
    parts.prop_map(|(verifier, name, email, properties)| users::Changes {
        verifier,
        name,
        email,
        properties,
    })
}

#[inline]
fn user() -> impl Strategy<Value = users::Command> {
    prop_oneof![
        3 => prop::collection::vec(new_user(), 1..3).prop_map(|mut new| {
            new.dedup_by(|a, b| a.username == b.username);
            users::Command::Create(new)
        }),
        1 => (names(), changes()).prop_map(|(username, changes)| users::Command::Update { username, changes }),
        1 => (names(), names(), changes())
            .prop_map(|(from, to, changes)| users::Command::Rename { raw_username: to.to_string(), from, to, changes }),
        1 => names().prop_map(users::Command::Delete),
        1 => names().prop_map(users::Command::DeleteKeepingKeys),
        1 => (names(), verifier(), verifier()).prop_map(|(username, old, new)| {
            users::Command::UpgradeHash(users::HashUpgrade { username, old, new })
        }),
        1 => (prop::collection::vec(account(), 1..3), any::<bool>())
            .prop_map(|(accounts, replaces)| users::Command::Import(users::AccountImport { accounts, replaces })),
        1 => (names(), prop::option::of(permissions())).prop_map(|(username, permissions)| {
            let jid = BareJid::new(Some(&username), &Domain::parse("example.org").unwrap());
            users::Command::SetDelegation(users::Delegation { jid, permissions  })
        }),
        1 => (prop::collection::vec(directory_user(), 1..3), any::<bool>())
            .prop_map(|(users, adopts)| users::Command::SyncFromDirectory(users::SyncBatch { users , adopts_local: adopts })),
        1 => (names(), names(), 0..2_u8)
            .prop_map(|(from, to, id)| users::Command::RenameEntry(users::EntryRename { id: [id; 16], from, to })),
        1 => prop::collection::vec(names(), 1..3).prop_map(users::Command::MarkMissing),
        1 => (names(), prop::option::of(verifier())).prop_map(|(username, verifier)| {
            users::Command::CacheCredentials(users::VerifiedPassword { username, password_changed: "1".into(), verifier, outdated: None })
        }),
        1 => (names(), verifier()).prop_map(users::Command::ForgetCredentials),
    ]
}

#[inline]
fn directory_user() -> impl Strategy<Value = users::DirectoryUser> {
    let vcard = prop::option::of(pubsub::arbitrary::split().prop_map(Arc::new));
    let photo = prop::option::of(Just("two").prop_map(Into::into));
    (names(), text(), "[12]?", any::<bool>(), vcard, photo).prop_map(
        |(username, name, password, disabled, vcard, photo)| users::DirectoryUser {
            entry: users::Entry {
                dn: format!("uid={username}").into(),
                id: name.as_ref().map(|_| [u8::from(disabled); 16]),
                password_changed: password.into(),
                disabled,
                has_vcard: vcard.is_some(),
                photo: photo.filter(|_| vcard.is_some()),
                ..users::Entry::default()
            },
            username,
            name,
            email: None,
            vcard,
        },
    )
}

#[inline]
fn import() -> impl Strategy<Value = audit::Command> {
    (0..10_u8, 0..3_u8).prop_map(|(id, step)| match step {
        0 => audit::Command::BeginImport([id; 32]),
        1 => audit::Command::ExtendReceipt(vec![id.into(), u64::MAX - u64::from(id)]),
        _ => audit::Command::EndImport([id; 32]),
    })
}

/// A job's number is the log index of its `Begin` command.
#[inline]
fn job() -> impl Strategy<Value = jobs::Command> {
    let user = user().prop_filter("lines are in format 2", |command| {
        encoding::encode(2, command).is_ok()
    });
    let line = (user, 1..4_u64).prop_map(|(command, number)| jobs::Line {
        number,
        requests: Ok(vec![crate::Part {
            command: Command::Users(command),
            audit: None,
            precondition: None,
        }]),
    });
    let add = (1..9_u64, prop::collection::vec(line, 1..3)).prop_map(|(job, lines)| {
        let chunk = jobs::Chunk {
            count: lines.len() as u64,
            lines: encoding::encode(2, &lines).unwrap().into(),
        };
        jobs::Command::Add(jobs::NewChunks {
            job,
            offset: 0,
            chunks: vec![chunk],
        })
    });
    let begin = any::<bool>().prop_map(|stops_at_failure| {
        jobs::Command::Begin(jobs::NewJob {
            issuer: Issuer {
                name: "root".into(),
                authority: Authority::Full,
            },
            stops_at_failure,
        })
    });
    let expect = (1..9_u64, 1..4_u64).prop_map(|(job, line)| {
        let error = jobs::LineError {
            status: 404,
            exception: "UserNotFoundException".into(),
            message: "no such user".into(),
            resource: None,
        };
        let refusal = crate::Refusal::UserNotFound("ann".into());
        let errors = vec![(line, jobs::ExpectedError { refusal, error })];
        jobs::Command::SetExpectedErrors(jobs::ExpectedErrors { job, errors })
    });
    prop_oneof![
        1 => expect,
        3 => begin,
        3 => add,
        2 => (1..9_u64).prop_map(jobs::Command::Start),
        3 => (1..9_u64).prop_map(jobs::Command::RunNextChunk),
        1 => (1..9_u64).prop_map(jobs::Command::Stop),
        1 => (1..9_u64).prop_map(jobs::Command::Delete),
    ]
}

#[inline]
fn account() -> impl Strategy<Value = (Localpart, users::User)> {
    (names(), text(), verifier()).prop_map(|(username, name, verifier)| {
        let user = users::User {
            name,
            email: None,
            verifier,
            created: Timestamp(5),
            modified: Timestamp(6),
            properties: Box::default(),
            permissions: None,
            entry: None,
        };
        (username, user)
    })
}

#[inline]
fn certificate() -> impl Strategy<Value = certificates::Command> {
    let set = |chain: String| {
        let key = format!("key of {chain}");
        certificates::Command::Set(certificates::Pem { chain, key })
    };
    prop_oneof![
        3 => "[ab]".prop_map(set),
        1 => Just(certificates::Command::Delete),
    ]
}

#[inline]
fn cleanup() -> impl Strategy<Value = cleanups::Command> {
    let key = crate::issuer::KeyId {
        name: "portal".into(),
        created: Timestamp(1_700_000_000_000),
    };
    prop_oneof![
        names().prop_map(cleanups::Command::Continue),
        Just(cleanups::Command::ContinueRevocation(key)),
    ]
}

#[inline]
fn lockout() -> impl Strategy<Value = lockouts::Command> {
    prop_oneof![
        names().prop_map(lockouts::Command::Lock),
        names().prop_map(lockouts::Command::Unlock)
    ]
}

/// The list of administrators changes when an account is deleted or renamed.
#[inline]
pub(crate) fn admins() -> impl Strategy<Value = properties::Command> {
    let value = prop::sample::select(vec![
        "",
        "ann@example.org",
        "ann@example.org,bob@example.org",
    ]);
    value.prop_map(|value| properties::Command::Set {
        key: properties::ADMINS.into(),
        value: value.into(),
    })
}

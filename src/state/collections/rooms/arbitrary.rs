//! Random commands. They use few names, so that they affect the same rooms.

use hearth_base::jid::Resource;
use proptest::option;
use proptest::prelude::*;

use super::*;
use crate::pubsub;
use crate::services::arbitrary::name_of;
use crate::sessions::arbitrary::jid;

const USERS: [&str; 4] = ["ann", "bob", "cid", "admin"];

#[inline]
fn user() -> impl Strategy<Value = BareJid> {
    prop::sample::select(USERS.to_vec())
        .prop_map(|name| BareJid::parse(&format!("{name}@example.org")).unwrap())
}

/// Usually the serial of an early session, so that the session exists.
#[inline]
fn serial() -> impl Strategy<Value = u64> {
    prop_oneof![3 => 2..8_u64, 1 => 1..60_u64]
}

#[inline]
fn nick() -> impl Strategy<Value = Resource> {
    prop::sample::select(vec!["Ann", "Bob"]).prop_map(|nick| Resource::parse(nick).unwrap())
}

#[inline]
pub fn address() -> impl Strategy<Value = Address> {
    let room =
        prop::sample::select(vec!["tea", "mug"]).prop_map(|name| Localpart::parse(name).unwrap());
    (crate::services::arbitrary::domain(), room)
        .prop_map(|(service, room)| Address { service, room })
}

#[inline]
fn affiliation() -> impl Strategy<Value = Affiliation> {
    prop::sample::select(Affiliation::ALL.to_vec())
}

#[inline]
fn user_or_group() -> impl Strategy<Value = UserOrGroup> {
    let group = || prop::sample::select(vec!["crew", "Night Shift"]).prop_map(str::to_owned);
    prop_oneof![
        4 => user().prop_map(|jid| UserOrGroup::Jid(jid.into())),
        2 => (group(), user()).prop_map(|(group, user)| UserOrGroup::Either(group, Some(user))),
        1 => group().prop_map(|group| UserOrGroup::Either(group, None)),
        1 => group().prop_map(UserOrGroup::Group),
        1 => Just(UserOrGroup::Jid(BareJid::parse("example.org").unwrap().into())),
    ]
}

#[inline]
fn settings() -> impl Strategy<Value = Settings> {
    (any::<[bool; 5]>(), 0..4_u32, option::of("[a-z]{0,3}")).prop_map(
        |([persistent, public, members_only, moderated, log_enabled], max_users, text)| Settings {
            natural_name: text.clone().map(Into::into),
            password: text.map(Password::new),
            max_users,
            persistent,
            public,
            members_only,
            moderated,
            log_enabled,
            registration_enabled: public,
            login_restricted_to_nickname: moderated,
            can_change_nickname: persistent,
            ..Settings::default()
        },
    )
}

#[inline]
fn definition() -> impl Strategy<Value = Definition> {
    let entry =
        (affiliation(), user_or_group(), any::<bool>()).prop_map(|(affiliation, name, once)| {
            AffiliationEntry {
                affiliation,
                name,
                must_be_unique: once,
            }
        });
    let subject = option::of("[a-z]{1,3}").prop_map(|text| text.map(Into::into));
    (
        address(),
        any::<[bool; 3]>(),
        settings(),
        subject,
        prop::collection::vec(entry, 1..5),
    )
        .prop_map(
            |(address, [make, permitted, invite], settings, subject, affiliations)| Definition {
                service: make.then(|| name_of(&address.service)),
                address,
                permitted,
                settings,
                subject,
                created: None,
                modified: None,
                affiliations,
                invite,
                imported: None,
                overwrite: None,
            },
        )
}

#[inline]
fn overwriting() -> impl Strategy<Value = Definition> {
    use prop::sample::subsequence;

    let lists = Vec::from_iter(super::AffiliationList::all());
    let settings = Vec::from_iter(0..super::SETTINGS.len());
    let overwrite = (
        subsequence(settings, 0..=super::SETTINGS.len()),
        subsequence(lists, 0..=8),
        option::of(user()),
        any::<bool>(),
    )
        .prop_map(
            |(omitted_settings, omitted_lists, default_owner, is_creation)| super::Overwrite {
                omitted_settings,
                omitted_lists,
                default_owner,
                is_creation,
            },
        );

    (definition(), overwrite, user(), affiliation()).prop_map(
        |(mut definition, overwrite, user, affiliation)| {
            let domain = user.to_domain();
            let bare = user.local_user(&domain).map(|name| AffiliationEntry {
                affiliation,
                name: UserOrGroup::Bare(super::BareName::new(&name, &domain)),
                must_be_unique: true,
            });

            definition.affiliations.extend(bare);
            definition.overwrite = Some(overwrite);
            definition
        },
    )
}

#[inline]
fn patch() -> impl Strategy<Value = Patch> {
    let affiliate = prop_oneof![
        3 => user().prop_map(Affiliate::User),
        1 => crate::groups::arbitrary::name().prop_map(Affiliate::Group),
    ];
    let affiliations = prop::collection::vec((affiliate, option::of(affiliation())), 0..3);
    let subject = option::of(option::of("[a-z]{1,3}".prop_map(Box::from)));

    (
        address(),
        option::of(settings()),
        subject,
        affiliations,
        any::<bool>(),
    )
        .prop_map(|(address, settings, subject, affiliations, invite)| Patch {
            address,
            settings: settings.map(Into::into).unwrap_or_default(),
            subject,
            affiliations,
            invite,
        })
}

#[inline]
fn change() -> impl Strategy<Value = Change> {
    let role = option::of(prop::sample::select(Role::ALL.to_vec()));
    let what = prop_oneof![
        (nick(), role).prop_map(|(nick, role)| ModerationAction::Role(nick, role)),
        (user(), option::of(affiliation()))
            .prop_map(|(user, affiliation)| ModerationAction::Affiliation(user, affiliation)),
        (user(), option::of(nick()))
            .prop_map(|(user, nick)| ModerationAction::Nickname(user, nick)),
    ];
    what.prop_map(|what| Change {
        action: what,
        reason: None,
    })
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    prop_oneof![
        3 => definition().prop_map(|definition| Command::Define(Box::new(definition))),
        2 => patch().prop_map(|patch| Command::Patch(Box::new(patch))),
        1 => prop::collection::vec(definition(), 0..3).prop_map(Command::DefineEach),
        1 => (address(), prop::bool::weighted(0.1)).prop_map(|(address, retire)| Command::Destroy { address, retire, by: None, reason: None, alternative: None, password: None }),
        3 => (address(), affiliation(), prop::collection::vec(user_or_group(), 0..3), any::<[bool; 2]>()).prop_map(
            |(address, affiliation, names, [replace, invite])| Command::Grant(Grant { address, affiliation, names, replace, invite })
        ),
        2 => (address(), affiliation(), user_or_group()).prop_map(|(address, affiliation, name)| Command::Revoke { address, affiliation, name }),
        1 => (address(), prop::collection::vec(user_or_group(), 0..3)).prop_map(|(address, names)| Command::Invite { address, names, reason: None, by: None }),
        4 => (address(), jid(), serial(), nick(), prop::bool::weighted(0.1)).prop_map(|(address, session, serial, nick, is_update)| Command::Enter { address, entrant: JoinRequest { session, serial, nick, presence: "".into(), password: None, create: None, history: HistoryRequest::default(), is_update } }),
        1 => (address(), user(), jid(), serial()).prop_map(|(address, invitee, by, serial)| Command::Invite {
            address, names: vec![UserOrGroup::Jid(invitee.into())], reason: None, by: Some((by, serial)),
        }),
        1 => (address(), user(), user()).prop_map(|(address, invitee, inviter)| Command::Decline(Box::new(Decline { address, invitee, inviter }))),
        1 => (address(), serial()).prop_map(|(address, serial)| Command::Leave { address, serial, presence: "".into() }),
        2 => (address(), user(), option::of(nick())).prop_map(|(address, user, nick)| Command::Register(Registration {
            address, user, nick, approval_request: "<message/>".into(),
        })),
        2 => (address(), jid(), serial(), change()).prop_map(|(address, by, serial, change)| Command::Moderate {
            address, by, serial, changes: vec![change],
        }),
        1 => (address(), user(), settings()).prop_map(|(address, by, settings)| Command::Configure {
            address, by: Some(by), settings: Box::new(settings),
        }),
        1 => (address(), nick(), option::of(prop::sample::select(Role::ALL.to_vec()))).prop_map(|(address, nick, role)| Command::SetRole {
            address, nicks: vec![nick], role, reason: None,
        }),
        1 => (0..2_000_000_000_000_i64).prop_map(|before| Command::Expire(Timestamp(before))),
        1 => (0..2_000_000_000_000_i64).prop_map(|before| Command::ExpireLostOccupants(Timestamp(before))),
        1 => (definition(), user(), nick()).prop_map(|(definition, user, nick)| {
            let subject = Some((Timestamp(7), Some(nick.clone())));
            let past = Some(ImportedRoomState { subject, nicks: vec![(user, nick)] });
            Command::Define(Box::new(Definition { imported: past, ..definition }))
        }),
        2 => overwriting().prop_map(|definition| Command::Define(Box::new(definition))),
        1 => (address(), serial()).prop_map(Command::Evict),
        1 => address().prop_map(|address| Command::Retire(vec![address])),
        2 => (address(), user(), pubsub::arbitrary::revision()).prop_map(|(address, by, revision)| {
            Command::SetVcard(NewVcard { address, by, revision: revision.into() })
        }),
    ]
    .boxed()
}

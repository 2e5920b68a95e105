//! Random commands. They use few names, nodes and serials, so that they affect the same sessions.

use hearth_base::clock::Timestamp;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::*;
use crate::devices;

#[inline]
pub fn jid() -> impl Strategy<Value = Jid> {
    ("ann|bob|cid", "phone|desk").prop_filter_map("a JID", |(name, resource)| {
        Jid::parse(&format!("{name}@example.org/{resource}")).ok()
    })
}

#[inline]
fn serial() -> impl Strategy<Value = u64> {
    1..20_u64
}

#[inline]
fn presence() -> impl Strategy<Value = Presence> {
    let show = prop::sample::select(vec![Show::Online, Show::Away, Show::Dnd, Show::Unknown]);
    let text = || option::of("[a-z]{0,8}");
    (any::<bool>(), show, text(), any::<i8>(), text()).prop_map(
        |(available, show, status, priority, children)| Presence {
            available,
            show,
            status: status.map(Into::into),
            priority,
            children: children.map(Into::into),
        },
    )
}

#[inline]
fn new_session() -> impl Strategy<Value = NewSession> {
    let device = option::weighted(0.3, devices::arbitrary::login().prop_map(Box::new));
    let parts = (
        jid(),
        0..2_u128,
        1..12_u64,
        any::<[bool; 4]>(),
        1..3_u32,
        device,
    );
    parts.prop_map(
        |(jid, node, incarnation, [secure, anonymous, replace, carbons], limit, device)| {
            NewSession {
                jid,
                node: Uuid::from_u128(node),
                incarnation,
                stream: 1,
                address: None,
                secure,
                anonymous,
                replace,
                limit,
                carbons,
                device,
                login_token: None,
                account_created: None,
            }
        },
    )
}

#[inline]
fn kick() -> impl Strategy<Value = Command> {
    (jid(), any::<bool>()).prop_filter_map("a name", |(jid, all)| {
        Some(Command::Kick {
            username: jid.bare.local_user(&crate::testing::domain())?,
            resource: jid.resource.filter(|_| !all),
        })
    })
}

#[inline]
fn activity() -> impl Strategy<Value = Activity> {
    let parts = (jid(), serial(), 0..9_i64, 0..4_u64);
    parts.prop_map(|(jid, serial, active, confirmed)| Activity {
        jid,
        serial,
        active: Timestamp(active),
        confirmed,
    })
}

#[inline]
fn received() -> impl Strategy<Value = Received> {
    (jid(), vec(1..9_u64, 0..4)).prop_filter_map("a name", |(jid, messages)| {
        let user = jid.bare.local_user(&crate::testing::domain())?;
        Some(Received { user, messages })
    })
}

#[inline]
fn relocation() -> impl Strategy<Value = Move> {
    let parts = (jid(), serial(), 1..12_u64, 0..2_u128, 1..12_u64);
    parts.prop_map(|(jid, serial, from, node, incarnation)| Move {
        session: SessionRef { jid, serial },
        from,
        node: Uuid::from_u128(node),
        incarnation,
    })
}

#[inline]
fn seen() -> impl Strategy<Value = LastSeen> {
    (jid(), 0..9_i64).prop_filter_map("a name", |(jid, at)| {
        let user = jid.bare.local_user(&crate::testing::domain())?;
        let at = Timestamp(at);
        Some(LastSeen { user, at })
    })
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    prop_oneof![
        6 => new_session().prop_map(Command::Open),
        1 => (new_session(), 0..3_u32).prop_map(|(session, max)| Command::OpenGuest(Box::new(super::NewGuest {
            session,
            max_total: max + 1,
            max_per_address: max,
        }))),
        2 => (jid(), serial(), presence()).prop_map(|(jid, serial, presence)| Command::Presence { jid, serial, presence }),
        1 => (jid(), serial()).prop_map(|(jid, serial)| Command::Detach { jid, serial }),
        1 => (jid(), serial(), any::<bool>()).prop_map(|(jid, serial, secure)| Command::Resume { jid, serial, address: None, secure }),
        1 => (jid(), serial(), 0..4_u64).prop_map(|(jid, serial, confirmed)| Command::Close { jid, serial, confirmed }),
        1 => (jid(), serial(), any::<bool>()).prop_map(|(jid, serial, wanted)| Command::SetCarbons { jid, serial, wanted }),
        1 => kick(),
        1 => (jid(), serial()).prop_map(|(jid, serial)| Command::Replace(SessionRef { jid, serial })),
        1 => activity().prop_map(Command::CloseReplaced),
        1 => vec(activity(), 0..4).prop_map(Command::Touch),
        1 => "[a-z]{0,8}".prop_map(|body| Command::Broadcast(body.into())),
        1 => received().prop_map(Command::RecordAcks),
        3 => relocation().prop_map(Command::Move),
        1 => vec(seen(), 0..4).prop_map(Command::ImportLastSeen),
        1 => (jid(), serial()).prop_map(|(jid, serial)| Command::CloseUnreachable(SessionRef { jid, serial })),
        1 => "[a-z]{0,8}".prop_map(|text| Command::Announce(Announcement { subject: "news".into(), text: text.into() })),
    ]
    .boxed()
}

//! Random commands for federation and push, for property tests.

#![allow(clippy::unwrap_used)]

use proptest::prelude::*;

use super::*;
use crate::components::arbitrary::{NODE, jid};
use crate::messages::push::{self, PushResult, Target};
use crate::messages::{self, Handling, NewMessage, RemoteMessages};
use crate::sessions::SessionRef;
use crate::testing::name;

pub(crate) const REMOTE: &str = "ann@peer.example/desk";

pub(crate) fn link() -> LinkId {
    LinkId::between(&jid("example.org"), &jid(REMOTE))
}

pub(crate) fn chat(to: &str, text: &str) -> NewMessage {
    NewMessage {
        number: 0,
        to: jid(to),
        stanza: format!("<message type='chat'><body>{text}</body></message>").into(),
        handling: Handling::default(),
        room: None,
    }
}

pub(crate) fn from_peer(messages: Vec<(Jid, NewMessage)>) -> messages::Command {
    messages::Command::ReceiveRemote(Box::new(RemoteMessages {
        peer: jid("peer.example").bare,
        messages,
        history: 10,
    }))
}

pub(crate) fn error(to: Jid, stanza: Arc<str>) -> Option<Message> {
    Some(Message {
        from: jid(REMOTE),
        to,
        stanza,
        handling: Handling::default(),
    })
}

pub(crate) fn target(node: &str) -> Target {
    Target {
        service: jid("push.example"),
        node: node.into(),
        options: None,
    }
}

#[inline]
fn session() -> impl Strategy<Value = SessionRef> {
    (1..40_u64).prop_map(|serial| SessionRef {
        jid: jid("ann@example.org/phone"),
        serial,
    })
}

#[inline]
fn push() -> impl Strategy<Value = push::Command> {
    let result = (1..40_u64, any::<bool>()).prop_map(|(id, is_rejected)| PushResult {
        user: name("ann"),
        id,
        index: 40,
        is_rejected,
    });
    prop_oneof![
        3 => session().prop_map(|session| push::Command::Enable(session, target("token"))),
        1 => Just(push::Command::Disable(name("ann"), jid("push.example"), None)),
        1 => (1..40_u64).prop_map(|id| push::Command::Delete(name("ann"), id)),
        1 => (1..40_u64).prop_map(|serial| push::Command::Wake(name("ann"), serial)),
        1 => result.prop_map(|result| push::Command::Record(vec![result])),
    ]
}

#[inline]
pub fn command() -> BoxedStrategy<crate::Command> {
    let policy = prop::sample::select(vec![Policy::Allow, Policy::Deny, Policy::Push]);
    let rule = (policy, any::<bool>()).prop_map(|(policy, dialback)| Rule { policy, dialback });
    let directed = || {
        session().prop_map(|session| {
            Box::new(Directed {
                session,
                to: jid(REMOTE),
            })
        })
    };
    let failed = LinkState::Failed(Failure {
        step: Step::Tcp,
        message: "refused".into(),
    });
    let returned = |id| {
        vec![(
            id,
            error(jid("ann@example.org"), "<message type='error'/>".into()),
        )]
    };
    let own = prop_oneof![
        2 => rule.prop_map(|rule| Command::SetRule((link().remote, rule))),
        1 => Just(Command::DeleteRule(link().remote)),
        3 => (1..4_u64).prop_map(|incarnation| Command::AddGateway(Gateway { node: NODE, incarnation })),
        1 => Just(Command::RemoveGateway(NODE)),
        1 => (1..9_u64).prop_map(|last| Command::Confirm((link(), last))),
        1 => (1..9_u64).prop_map(move |id| Command::ReturnToSender((link(), returned(id)))),
        1 => prop::sample::select(vec![failed, LinkState::Idle]).prop_map(|state| Command::SetStatus((link(), state))),
        1 => directed().prop_map(Command::AddDirected),
        1 => directed().prop_map(Command::RemoveDirected),
        1 => Just(Command::Bounce((link(), vec!["<message type='error'/>".into()]))),
    ];
    prop_oneof![
        4 => own.prop_map(crate::Command::Federation),
        1 => Just(from_peer(vec![(jid(REMOTE), chat("ann@example.org", "hi"))]).into()),
        2 => push().prop_map(|command| messages::Command::Push(Box::new(command)).into()),
    ]
    .boxed()
}

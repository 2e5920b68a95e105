//! Random commands for components, for property tests.

#![allow(clippy::unwrap_used)]

use hearth_base::jid::{BareJid, Jid};
use proptest::prelude::*;

use super::*;
use crate::messages::{self, Handling, Inbound, NewMessage};
use crate::rosters::{self, InboundSubscription, SubscriptionStanza};

pub(crate) const NODE: Uuid = Uuid::from_u128(1);

pub(crate) fn jid(text: &str) -> Jid {
    Jid::parse(text).unwrap()
}

fn bare(text: &str) -> BareJid {
    jid(text).bare
}

pub(crate) fn domain() -> Domain {
    bare("irc.example.org").to_domain()
}

#[inline]
pub fn command() -> BoxedStrategy<crate::Command> {
    let credentials = || {
        prop::sample::select(vec!["one", "two"]).prop_map(|secret| Credentials {
            domain: domain(),
            secret: SharedSecret(secret.into()),
        })
    };
    let endpoint = (1..4_u64).prop_map(|incarnation| Endpoint {
        node: NODE,
        incarnation,
        stream: 7,
    });
    let directed = || {
        (1..40_u64).prop_map(|serial| {
            let session = crate::sessions::SessionRef {
                jid: jid("ann@example.org/phone"),
                serial,
            };
            Box::new(Directed {
                session,
                to: jid("room@irc.example.org/Ann"),
            })
        })
    };
    let own = prop_oneof![
        1 => directed().prop_map(Command::AddDirected),
        1 => directed().prop_map(Command::RemoveDirected),
        1 => (1..40_u64).prop_map(|serial| Command::EndDirected((domain(), serial))),
        3 => credentials().prop_map(Command::Create),
        1 => credentials().prop_map(Command::SetSecret),
        1 => (credentials(), any::<bool>()).prop_map(Command::Update),
        1 => Just(Command::Delete(domain())),
        1 => any::<bool>().prop_map(|may_upload| Command::AllowUpload((domain(), may_upload))),
        3 => (credentials(), endpoint).prop_map(Command::Connect),
        1 => (1..40_u64).prop_map(|serial| Command::Disconnect((domain(), serial))),
        1 => (1..9_u64).prop_map(|last| Command::Dequeue((domain(), last))),
        1 => (1..40_u64).prop_map(|index| Command::ConfirmCancellations((domain(), (index, 0)))),
    ];
    let message = (1..40_u64, 1..4_u64).prop_map(|(serial, number)| {
        let new = NewMessage {
            number,
            to: jid("ann@example.org"),
            stanza: "<message><body>hi</body></message>".into(),
            handling: Handling::default(),
            room: None,
        };
        messages::Command::Receive(Box::new(Inbound {
            component: domain(),
            serial,
            messages: vec![(jid("bob@irc.example.org"), new)],
        }))
    });
    let stanzas = vec![
        SubscriptionStanza::Subscribe,
        SubscriptionStanza::Unsubscribe,
    ];
    let subscription = prop::sample::select(stanzas).prop_map(|stanza| {
        rosters::Command::Receive(Box::new(InboundSubscription {
            owner: bare("ann@example.org"),
            contact: bare("bob@irc.example.org"),
            stanza,
            children: None,
        }))
    });
    prop_oneof![
        4 => own.prop_map(crate::Command::Components),
        1 => message.prop_map(crate::Command::Messages),
        1 => subscription.prop_map(crate::Command::Rosters),
    ]
    .boxed()
}

//! What an external component can send.

use std::sync::OnceLock;

use super::*;
use crate::components::arbitrary::{domain, jid};
use crate::components::{self, Credentials, Endpoint, SharedSecret};
use crate::rosters;

/// The serial of the connection. It is the same in every populated state.
static SERIAL: OnceLock<u64> = OnceLock::new();

pub(super) fn connect(world: &mut World) {
    let credentials = Credentials {
        domain: domain(),
        secret: SharedSecret("secret".into()),
    };
    let endpoint = Endpoint {
        node: NODE,
        incarnation: 1,
        stream: 0,
    };
    world
        .apply(components::Command::Create(credentials.clone()))
        .outcome
        .unwrap();
    world
        .apply(components::Command::Connect((credentials, endpoint)))
        .outcome
        .unwrap();
    SERIAL.get_or_init(|| world.state.index);
}

pub(super) fn builders() -> Vec<Builder> {
    vec![
        |input| {
            let (from, text): (_, String) = (jid("bob@irc.example.org"), input.share());
            Command::from(messages::Command::Receive(Box::new(messages::Inbound {
                component: domain(),
                serial: SERIAL.get().copied().unwrap_or(0),
                messages: input.list(|at| (from.clone(), message(at as u64 + 1, false, &text))),
            })))
        },
        |input| {
            Command::from(rosters::Command::Receive(Box::new(
                rosters::InboundSubscription {
                    owner: user(3),
                    contact: jid("bob@irc.example.org").bare,
                    stanza: rosters::SubscriptionStanza::Subscribe,
                    children: Some(input.text()),
                },
            )))
        },
    ]
}

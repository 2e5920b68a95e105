//! What other servers and push services can cause.

use super::*;
use crate::components::arbitrary::jid;
use crate::federation;
use crate::federation::arbitrary::{REMOTE, error, from_peer, link};
use crate::messages::push::{self, PushResult};

pub(super) fn builders() -> Vec<Builder> {
    vec![
        |input| {
            let text: String = input.share();
            from_peer(input.list(|at| (jid(REMOTE), message(at as u64 + 1, false, &text)))).into()
        },
        |input| {
            let text: String = input.share();
            let returned =
                input.list(|at| (at as u64, error(user(0).into(), text.as_str().into())));
            federation::Command::ReturnToSender((link(), returned)).into()
        },
        |input| {
            let text: String = input.share();
            federation::Command::Bounce((link(), input.list(|_| text.as_str().into()))).into()
        },
        |input| {
            let results = input.list(|at| PushResult {
                user: name("u0"),
                id: at as u64,
                index: 1,
                is_rejected: false,
            });
            messages::Command::Push(Box::new(push::Command::Record(results))).into()
        },
    ]
}

//! Moves a session to the node at which its client resumes the stream (XEP-0198).
//!
//! The index of the log entry decides which node writes to the client: the old node handles all
//! earlier events, the new one all later ones. So no stanza is lost or duplicated.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{Session, SessionRef, Sessions};
use crate::{Context, Effect, Event, Output, Refusal, State};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    pub session: SessionRef,
    /// The incarnation that currently holds the session. If the session has moved since, the
    /// command is refused.
    pub from: u64,
    /// The node that takes over the session.
    pub node: Uuid,
    /// The incarnation of that node.
    pub incarnation: u64,
}

impl Sessions {
    /// The session stays detached until its client has resumed it at the new node.
    pub(super) fn relocate(
        &mut self,
        cx: &Context,
        to: &Move,
        state: &State,
    ) -> Result<Output, Refusal> {
        let SessionRef { jid, serial } = &to.session;
        let before = Arc::clone(self.current(jid, *serial)?);
        if before.incarnation != to.from || to.from == to.incarnation {
            return Err(Refusal::SessionNotFound(jid.to_string()));
        }
        if !state.nodes.is_up(to.node, to.incarnation) {
            return Err(Refusal::NodeNotUp(to.node.to_string()));
        }

        let session = Arc::new(Session {
            node: to.node,
            incarnation: to.incarnation,
            detached: before.detached.or(Some(cx.at)),
            address: None,
            secure: false,
            ..Session::clone(&before)
        });
        self.remove(&before);
        self.put(Arc::clone(&session));

        let moved = Event::SessionMoved {
            before,
            session: Arc::clone(&session),
        };
        Ok(Output {
            events: vec![moved],
            ..Output::with_effect(Effect::SessionMoved(session))
        })
    }
}

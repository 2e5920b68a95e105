//! BOSH sessions (XEP-0124, XEP-0206), to which any node accepts requests.
//!
//! A session lives on the node that created it, and its id names that node. The other nodes forward
//! requests to it, so a load balancer needs no sticky sessions.
//!
//! ```text
//! request    a parsed request, and the responses that end a session
//! sequence   orders a session's requests, holds them and repeats responses
//! task       connects the requests of a session with its XML stream
//! ```

mod request;
mod sequence;
mod task;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

use std::collections::HashMap;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hearth_base::ids;
use hearth_base::panics::{Protocol, contain};
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_base::telemetry::metrics::xmpp as metrics;
use hearth_service::Service;
use request::{Creation, Request, SessionId};
pub(crate) use request::{MAX_BODY_BYTES, Security, Terminal};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use self::task::Input;
use crate::foundations::connection::bosh::BoshChannels;
use crate::foundations::connection::intake::Intake;
use crate::foundations::local_node::LocalNode;

/// How many requests can wait for the task of one session, which is never busy for long.
const INBOX_CAPACITY: usize = 16;
/// Longer than any request is held.
const CALL_TIMEOUT: Duration = Duration::from_secs(90);
/// The release of a request is repeated, because it may overtake the request.
const RELEASE_INTERVAL: Duration = Duration::from_millis(200);

/// The sessions of this node, by the secret part of their id.
pub(crate) struct BoshSessions {
    service: Arc<Service>,
    node: Arc<LocalNode>,
    inboxes: Mutex<HashMap<u128, mpsc::Sender<Input>>>,
}

impl BoshSessions {
    pub(crate) fn new(service: &Arc<Service>, node: &Arc<LocalNode>) -> Self {
        Self {
            service: Arc::clone(service),
            node: Arc::clone(node),
            inboxes: Mutex::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<u128, mpsc::Sender<Input>>> {
        self.inboxes.lock()
    }
}

/// What the node of a session is asked to do.
#[derive(Serialize, Deserialize)]
enum Call {
    Request(Request),
    /// Answer the request with this `rid` now and without stanzas, because they might not arrive.
    Release(u64),
}

/// Lets other nodes reach this node's sessions.
pub(crate) fn answer_calls(sessions: &Arc<BoshSessions>) {
    let weak = Arc::downgrade(sessions);
    sessions
        .service
        .messages
        .answer_calls(Box::new(move |content| {
            let sessions = weak.upgrade();
            Box::pin(async move {
                let (secret, call) = postcard::from_bytes(&content).ok()?;
                match sessions {
                    Some(sessions) => sessions.call_local(secret, call).await,
                    None => Some(Terminal::SystemShutdown.response()),
                }
            })
        }));
}

impl BoshSessions {
    /// Answers a request. `None` means that the client should repeat it.
    ///
    /// `connect` serves the stream of a new session, or returns false. `gone` completes if the client
    /// can no longer get the response.
    pub(crate) async fn handle(
        self: &Arc<Self>,
        body: Bytes,
        (address, security): (IpAddr, Security),
        connect: impl FnOnce(BoshChannels) -> bool,
        gone: impl Future<Output = ()>,
    ) -> Option<Bytes> {
        let parsed = Request::parse(&body, security);
        drop(body); // the request may be held for a minute
        let (id, request) = match parsed {
            Ok((Ok(id), request)) => (Ok(id), request),
            Ok((Err(_), _)) if self.node.is_stopping() => return None,
            Ok((Err(creation), request)) => {
                (self.create(&creation, &request, address, connect), request)
            }
            Err(terminal) => return Some(terminal.response()),
        };
        let id = match id {
            Ok(id) => id,
            Err(terminal) => return Some(terminal.response()),
        };
        let is_local = id.node == self.service.own_node();
        match is_local {
            true => metrics::BOSH_LOCAL.add(1),
            false if self.node.is_stopping() => return None,
            false => metrics::BOSH_FORWARDED.add(1),
        }
        let rid = request.rid;
        // The call is not cancelled when `gone` completes: a page that unloads may have sent a last message with it.
        let response = pin!(timeout(CALL_TIMEOUT, self.call(id, Call::Request(request))));
        let release = async {
            tokio::select! {
                () = gone => {}
                () = self.node.stopped(), if !is_local => {}
            }
            loop {
                self.call(id, Call::Release(rid)).await;
                sleep(RELEASE_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            response = response => response.ok().flatten(),
            never = release => never,
        }
    }

    fn create(
        self: &Arc<Self>,
        creation: &Creation,
        first: &Request,
        address: IpAddr,
        connect: impl FnOnce(BoshChannels) -> bool,
    ) -> Result<SessionId, Terminal> {
        let secret = ids::random_bytes().map_err(|_| Terminal::InternalServerError)?;
        let id = SessionId {
            node: self.service.own_node(),
            secret: u128::from_be_bytes(secret),
        };
        let (task, channels) = task::Task::new(
            id,
            creation,
            first,
            self.service.domain(),
            Intake::anonymous(address),
        );
        // Sessions that have ended stay for a moment, and no longer count as connections.
        let has_room = self.lock().len() < self.service.config().xmpp.connections;
        if !has_room || !connect(channels) {
            return Err(Terminal::Overloaded);
        }
        let (sender, inbox) = mpsc::channel(INBOX_CAPACITY);
        self.lock().insert(id.secret, sender);
        let sessions = Arc::clone(self);
        self.node.runtime.spawn(async move {
            let _ = contain(Protocol::Client, task.run(inbox)).await; // a panic has been recorded
            sessions.lock().remove(&id.secret);
        });
        Ok(id)
    }

    async fn call(&self, id: SessionId, call: Call) -> Option<Bytes> {
        if id.node == self.service.own_node() {
            return self.call_local(id.secret, call).await;
        }
        let content = postcard::to_allocvec(&(id.secret, call)).ok()?;
        match self
            .service
            .messages
            .call_node(id.node, content.into())
            .await
        {
            Ok(response) => Some(response),
            // A session does not outlive its node. Until the cluster has declared that node down, it may
            // only be unreachable from here.
            Err(_) => {
                let is_down = self.service.read().await.ok()?.nodes.get(id.node).is_none();
                is_down.then(|| Terminal::ItemNotFound.response())
            }
        }
    }

    async fn call_local(&self, secret: u128, call: Call) -> Option<Bytes> {
        let unknown = || Some(Terminal::ItemNotFound.response());
        let Some(inbox) = self.lock().get(&secret).cloned() else {
            return unknown();
        };
        let (reply, response) = oneshot::channel();
        let input = match call {
            Call::Request(request) => Input::Request(request, reply),
            Call::Release(rid) => {
                let _ = inbox.try_send(Input::Release(rid)); // it is repeated
                return Some(Bytes::new());
            }
        };
        match inbox.try_send(input) {
            Err(mpsc::error::TrySendError::Full(_)) => None,
            _ => response.await.ok().or_else(unknown),
        }
    }
}

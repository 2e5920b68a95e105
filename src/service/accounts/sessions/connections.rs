//! The lifecycle of XMPP client sessions in the replicated state: open, move, detach, resume and
//! close.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::{Jid, Localpart};
use hearth_state::devices::DeviceLogin;
use hearth_state::sessions::{
    self, Activity, Command as Session, Move, NewGuest, NewSession, Presence, Received, SessionRef,
};
use hearth_state::{Command, Refusal, Reply, State};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::SessionManager;
use crate::ServiceError;
use crate::accounts::auth::LoginProof;
use crate::common::backend::Request;
use crate::common::properties;

/// The value of [`properties::CONFLICT_LIMIT`] with which a resource that is in use cannot be bound.
const REFUSE_NEW_SESSION: i64 = -1;
/// How long to wait for the node that hosts a replaced session to close it.
const REPLACE_TIMEOUT: Duration = Duration::from_millis(500);
/// How often to check whether it has been closed.
const REPLACE_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A client connection on this node that is opening a session.
#[derive(Clone, Debug)]
pub struct Connection {
    /// The node-local id of the stream.
    pub stream: u64,
    pub address: IpAddr,
    /// Whether it is encrypted.
    pub is_secure: bool,
    /// Whether the client has enabled message carbons (XEP-0280).
    pub carbons: bool,
    /// The client's device, if it has identified one.
    pub device: Option<DeviceLogin>,
    pub proof: LoginProof,
}

fn keeps_old_session(state: &State) -> bool {
    properties::CONFLICT_LIMIT.get(state) == REFUSE_NEW_SESSION
}

impl SessionManager {
    /// Whether clients can log in without an account.
    pub fn admits_guests(&self, state: &State) -> bool {
        properties::GUESTS_ENABLED.get(state)
    }

    /// Opens a session and returns its serial.
    ///
    /// # Errors
    /// The command is refused, or the cluster is unavailable. In the latter case the session may
    /// exist anyway, until its node notices that it has no client.
    pub async fn open_session(
        &self,
        jid: Jid,
        connection: &Connection,
    ) -> Result<u64, ServiceError> {
        let state = self.backend.local();

        // Checked first, so that revoked credentials cannot cost anybody their session.
        self.check_proof(&jid, &connection.proof)?;

        if let Some(old) = state
            .sessions
            .get(&jid)
            .filter(|_| !keeps_old_session(&state))
        {
            self.replace_session(old).await;
        }

        let incarnation = self.backend.incarnation().await?;
        let open = self.open_command(
            &state,
            jid.clone(),
            connection,
            (self.backend.node, incarnation),
        )?;
        let request = Request::as_node(Command::Sessions(open));
        let reply = self.backend.execute_with_reply(request).await?;
        let Reply::Number(serial) = reply else {
            return Err(ServiceError::Internal(format!(
                "expected a serial number, got {reply:?}"
            )));
        };

        // The command does not check the password, and a change may precede it in the log.
        if let Err(refusal) = self.check_proof(&jid, &connection.proof) {
            let close = Session::Close {
                jid,
                serial,
                confirmed: 0,
            };
            self.execute_until_applied(close).await;
            return Err(refusal.into());
        }
        Ok(serial)
    }

    /// The command that opens a session on this incarnation of a node.
    pub(crate) fn open_command(
        &self,
        state: &State,
        jid: Jid,
        connection: &Connection,
        (node, incarnation): (Uuid, u64),
    ) -> Result<Session, Refusal> {
        let anonymous = jid.bare.is_guest();
        let account = connection.proof.account.as_ref();
        let session = NewSession {
            jid,
            node,
            incarnation,
            stream: connection.stream,
            address: Some(connection.address),
            secure: connection.is_secure,
            anonymous,
            replace: !keeps_old_session(state),
            limit: u32::try_from(self.backend.config().xmpp.sessions_per_user).unwrap_or(u32::MAX),
            carbons: connection.carbons,
            device: connection.device.clone().map(Box::new),
            login_token: connection.proof.login_token(),
            account_created: account.map(|user| user.created),
        };

        Ok(match anonymous {
            true if !self.admits_guests(state) => {
                return Err(Refusal::UserNotFound(session.jid.to_string()));
            }
            true => Session::OpenGuest(Box::new(NewGuest {
                session,
                max_total: properties::GUESTS_MAX.get(state),
                max_per_address: properties::GUESTS_PER_ADDRESS.get(state),
            })),
            false => Session::Open(session),
        })
    }

    fn check_proof(&self, jid: &Jid, proof: &LoginProof) -> Result<(), Refusal> {
        match jid.bare.local_user(self.backend.domain()) {
            Some(name) => proof.check(&self.backend.local(), &name),
            None => Ok(()),
        }
    }

    /// Moves a session from another node to this one.
    ///
    /// # Errors
    /// The session has ended or moved, or the cluster is unavailable.
    pub async fn move_session(&self, session: &sessions::Session) -> Result<(), ServiceError> {
        let incarnation = self.backend.incarnation().await?;
        let to = Move {
            session: SessionRef {
                jid: session.jid.clone(),
                serial: session.serial,
            },
            from: session.incarnation,
            node: self.backend.node,
            incarnation,
        };
        let command = Command::Sessions(Session::Move(to));
        self.backend.execute(Request::as_node(command)).await
    }

    /// Replicates a session's presence. It does not time out: clients never repeat a presence, and one that is applied
    /// after an error would make a client available without the presence of its contacts.
    ///
    /// # Errors
    /// The session has ended, or this node has stopped.
    pub async fn set_presence(
        &self,
        jid: Jid,
        serial: u64,
        presence: Presence,
    ) -> Result<(), ServiceError> {
        let command = Session::Presence {
            jid,
            serial,
            presence,
        };
        self.backend
            .execute(Request::as_node(Command::Sessions(command)).until_applied())
            .await
    }

    /// Asks the node that hosts a session to close it, because its client is starting a new one.
    /// Only that node knows which messages the client has acknowledged, and those must not be
    /// redelivered. Gives up after a short wait if the node does not respond.
    pub async fn replace_session(&self, session: &Arc<sessions::Session>) {
        let replace = Command::Sessions(Session::Replace(SessionRef {
            jid: session.jid.clone(),
            serial: session.serial,
        }));
        let asked = self.backend.execute(Request::as_node(replace)).await;
        if asked.is_err() {
            return;
        }

        let still_exists = || {
            let state = self.backend.local();
            let current = state.sessions.get(&session.jid);
            current.is_some_and(|current| current.serial == session.serial)
        };
        let deadline = Instant::now() + REPLACE_TIMEOUT;
        while still_exists() && Instant::now() < deadline {
            sleep(REPLACE_POLL_INTERVAL).await;
        }
    }

    /// Closes the session of a client that has disconnected or is replacing it. Retries until the
    /// cluster has applied the command.
    pub async fn close_session(&self, last: Activity, is_replaced: bool) {
        let command = match is_replaced {
            true => Session::CloseReplaced(last),
            false => Session::Close {
                jid: last.jid,
                serial: last.serial,
                confirmed: last.confirmed,
            },
        };
        self.execute_until_applied(command).await;
    }

    /// Ends a session that no node has enough state to resume. Its client is about to start a new
    /// one, so the occupants of its rooms are not notified yet.
    pub async fn lose_session(&self, jid: Jid, serial: u64) {
        self.execute_until_applied(Session::CloseUnreachable(SessionRef { jid, serial }))
            .await;
    }

    /// Records which messages a client had acknowledged when its session was closed from elsewhere.
    /// Only this node knows them, and they must not be redelivered. Retries until the cluster has
    /// applied the command.
    pub async fn record_acknowledged(&self, user: Localpart, messages: Vec<u64>) {
        if !messages.is_empty() {
            let received = Session::RecordAcks(Received { user, messages });
            self.execute_until_applied(received).await;
        }
    }

    async fn execute_until_applied(&self, command: Session) {
        let request = Request::as_node(Command::Sessions(command)).until_applied();
        let _ = self.backend.execute(request).await; // the session has ended, or the node stops
    }

    /// Marks a session as detached: its client has lost the connection and may resume it
    /// (XEP-0198). `last` is recorded first. It does not time out, because a stall must not cost the
    /// client its session.
    ///
    /// # Errors
    /// The session has ended, or this node has stopped.
    pub async fn detach_session(
        &self,
        jid: Jid,
        serial: u64,
        last: Option<Activity>,
    ) -> Result<(), ServiceError> {
        let touch = last.map(|last| Session::Touch(vec![last]));
        for command in touch.into_iter().chain([Session::Detach { jid, serial }]) {
            let request = Request::as_node(Command::Sessions(command)).until_applied();
            self.backend.execute(request).await?;
        }
        Ok(())
    }

    /// Resumes a session on a new connection.
    ///
    /// # Errors
    /// The session has ended, or the cluster is unavailable.
    pub async fn resume_session(
        &self,
        jid: Jid,
        serial: u64,
        address: IpAddr,
        secure: bool,
    ) -> Result<(), ServiceError> {
        let command = Session::Resume {
            jid,
            serial,
            address: Some(address),
            secure,
        };
        self.backend
            .execute(Request::as_node(Command::Sessions(command)))
            .await
    }

    /// Enables or disables message carbons (XEP-0280) for a session.
    ///
    /// # Errors
    /// As [`Self::resume_session`].
    pub async fn set_carbons(
        &self,
        jid: Jid,
        serial: u64,
        wanted: bool,
    ) -> Result<(), ServiceError> {
        let command = Session::SetCarbons {
            jid,
            serial,
            wanted,
        };
        self.backend
            .execute(Request::as_node(Command::Sessions(command)))
            .await
    }

    /// Replicates the recent activity of sessions.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn touch_sessions(&self, sessions: Vec<Activity>) -> Result<(), ServiceError> {
        self.backend
            .execute(Request::as_node(Command::Sessions(Session::Touch(
                sessions,
            ))))
            .await
    }
}

//! What becomes of a client's session while its connection lasts.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::base::jid::{Jid, Localpart};
use crate::cluster::{MajorityLease, Unavailable};
use crate::state::devices::DeviceLogin;
use crate::state::sessions::{
    self, Activity, Command as Session, Move, Named, NewSession, Presence, Received,
};
use crate::state::{Command, Reply};

use super::{Service, ServiceError, properties};

/// How long the node of an old session may take to end it,
const REPLACE_TIME: Duration = Duration::from_millis(500);
/// and how often this node looks whether it has.
const REPLACE_ROUND: Duration = Duration::from_millis(10);

/// A connection of this node that wants a session.
#[derive(Clone, Debug)]
pub struct Connection {
    /// The number that this node gave it.
    pub stream: u64,
    pub address: IpAddr,
    /// Whether it is encrypted.
    pub is_secure: bool,
    /// Whether the client wants copies of messages (XEP-0280).
    pub carbons: bool,
    /// The device of the client, if it has named one.
    pub device: Option<DeviceLogin>,
}

impl Service {
    /// Whether this node has a majority, and may serve clients.
    pub fn lease(&self) -> &MajorityLease {
        self.parts.cluster.group().lease()
    }

    /// Opens a session; its serial.
    ///
    /// # Errors
    /// The state refuses, or the cluster cannot answer. Then the session may be there: see
    /// [`Service::abandon_session`].
    pub async fn open_session(
        &self,
        jid: Jid,
        connection: &Connection,
    ) -> Result<u64, ServiceError> {
        let state = self.local();
        let keeps_old = properties::CONFLICT_LIMIT.get(&state) == -1;
        if let Some(old) = state.sessions.get(&jid).filter(|_| !keeps_old) {
            self.replace_session(old).await;
        }
        let not_up = || ServiceError::NotNow("this node takes no part in the cluster".into());
        let incarnation = self.parts.cluster.incarnation().await.ok_or_else(not_up)?;
        let session = NewSession {
            jid,
            node: self.parts.node,
            incarnation,
            stream: connection.stream,
            address: Some(connection.address),
            secure: connection.is_secure,
            anonymous: false,
            replace: !keeps_old,
            limit: u32::try_from(self.config().xmpp.sessions_per_user).unwrap_or(u32::MAX),
            carbons: connection.carbons,
            device: connection.device.clone().map(Box::new),
        };
        match self
            .act_alone(Command::Sessions(Session::Open(session)))
            .await?
        {
            Reply::Number(serial) => Ok(serial),
            other => Err(ServiceError::Internal(format!("{other:?} is no serial"))),
        }
    }

    /// Has a session of another node go on at this one.
    ///
    /// # Errors
    /// The session has ended or moved, or the cluster cannot answer.
    pub async fn move_session(&self, session: &sessions::Session) -> Result<(), ServiceError> {
        let not_up = || ServiceError::NotNow("this node takes no part in the cluster".into());
        let incarnation = self.parts.cluster.incarnation().await.ok_or_else(not_up)?;
        let to = Move {
            session: Named {
                jid: session.jid.clone(),
                serial: session.serial,
            },
            from: session.incarnation,
            node: self.parts.node,
            incarnation,
        };
        let command = Command::Sessions(Session::Move(to));
        self.act_alone(command).await.map(drop)
    }

    /// Tells the others how available a client is.
    ///
    /// # Errors
    /// The session has ended, or the cluster cannot answer.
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
        self.act_alone(Command::Sessions(command)).await.map(drop)
    }

    /// Has the node of a session end it, whose client begins anew. Only that node knows what the
    /// client has confirmed, which must not come again. A node that does not answer is not waited
    /// for.
    pub async fn replace_session(&self, session: &Arc<sessions::Session>) {
        let (jid, serial) = (session.jid.clone(), session.serial);
        let named = Named {
            jid: jid.clone(),
            serial,
        };
        let is_there = || {
            let state = self.local();
            let now = state.sessions.get(&jid);
            now.is_some_and(|now| now.serial == serial)
        };
        let replace = Command::Sessions(Session::Replace(named));
        if self.act_alone(replace).await.is_ok() {
            let deadline = Instant::now() + REPLACE_TIME;
            while is_there() && Instant::now() < deadline {
                sleep(REPLACE_ROUND).await;
            }
        }
    }

    /// Ends the session of a client that has left, perhaps to begin anew. It is tried until the
    /// cluster has done it.
    pub async fn close_session(&self, last: Activity, is_replaced: bool) {
        let command = match is_replaced {
            true => Session::Replaced(last),
            false => Session::Close {
                jid: last.jid,
                serial: last.serial,
                confirmed: last.confirmed,
            },
        };
        self.act_until_done(command).await;
    }

    /// Ends a session of which no node knows enough to go on. Its client is about to begin anew, so
    /// those in its rooms are not told yet.
    pub async fn lose_session(&self, jid: Jid, serial: u64) {
        self.act_until_done(Session::Lost(Named { jid, serial }))
            .await;
    }

    /// Notes which messages a client had confirmed when others ended its session. They must not come
    /// again, and only this node knows of them. It is tried until the cluster has done it.
    pub async fn note_received(&self, user: Localpart, messages: Vec<u64>) {
        if !messages.is_empty() {
            let received = Session::Received(Received { user, messages });
            self.act_until_done(received).await;
        }
    }

    async fn act_until_done(&self, command: Session) {
        while let Err(ServiceError::Unavailable(Unavailable::NoMajority | Unavailable::TooSlow)) =
            self.act_alone(Command::Sessions(command.clone())).await
        {
            self.lease().acquired().await;
        }
    }

    /// Ends the session of a connection that never learned whether it has one.
    pub async fn abandon_session(&self, jid: Jid, stream: u64) {
        let state = loop {
            match self.read().await {
                Ok(state) => break state,
                Err(ServiceError::Unavailable(Unavailable::NoMajority | Unavailable::TooSlow)) => {
                    self.lease().acquired().await;
                }
                Err(_) => return,
            }
        };
        let is_ours = |session: &&Arc<sessions::Session>| {
            session.node == self.parts.node && session.stream == stream
        };
        if let Some(session) = state.sessions.get(&jid).filter(is_ours) {
            let last = Activity {
                jid,
                serial: session.serial,
                active: session.active,
                confirmed: 0,
            };
            self.close_session(last, false).await;
        }
    }

    /// The client has lost its connection, and may come back.
    ///
    /// # Errors
    /// The session has ended, or the cluster cannot answer.
    pub async fn detach_session(&self, jid: Jid, serial: u64) -> Result<(), ServiceError> {
        let command = Session::Detach { jid, serial };
        self.act_alone(Command::Sessions(command)).await.map(drop)
    }

    /// The client has come back over another connection.
    ///
    /// # Errors
    /// As [`Service::detach_session`].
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
        self.act_alone(Command::Sessions(command)).await.map(drop)
    }

    /// Says whether the client gets copies of messages (XEP-0280).
    ///
    /// # Errors
    /// As [`Service::detach_session`].
    pub async fn set_carbons(
        &self,
        jid: Jid,
        serial: u64,
        wanted: bool,
    ) -> Result<(), ServiceError> {
        let command = Session::Carbons {
            jid,
            serial,
            wanted,
        };
        self.act_alone(Command::Sessions(command)).await.map(drop)
    }

    /// Tells the others what clients have done of late.
    ///
    /// # Errors
    /// The cluster cannot answer.
    pub async fn touch_sessions(&self, sessions: Vec<Activity>) -> Result<(), ServiceError> {
        self.act_alone(Command::Sessions(Session::Touch(sessions)))
            .await
            .map(drop)
    }
}

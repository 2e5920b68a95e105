//! Opens a session: admission checks, limits, and conflicts with an older session of the same JID.

use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::Since;
use hearth_base::jid::{Jid, Localpart};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{Deliveries, EndReason, Presence, Session, Sessions};
use crate::devices::DeviceLogin;
use crate::users::User;
use crate::{Context, Effect, Event, Output, Refusal, Reply, State};

/// The hard limit on sessions per user, regardless of the limit in the command.
pub(crate) const PER_USER_MAX: usize = 100;
/// The maximum number of sessions in the cluster.
pub(crate) const SESSIONS_MAX: usize = 1_000_000;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewSession {
    /// A full JID of this server's domain.
    pub jid: Jid,
    /// See [`Session::node`].
    pub node: Uuid,
    /// See [`Session::incarnation`].
    pub incarnation: u64,
    /// See [`Session::stream`].
    pub stream: u64,
    /// See [`Session::address`].
    pub address: Option<IpAddr>,
    /// See [`Session::secure`].
    pub secure: bool,
    /// See [`Session::anonymous`].
    pub anonymous: bool,
    /// Whether an existing session with the same JID is closed. Otherwise the new one is refused.
    pub replace: bool,
    /// The maximum number of sessions of the user. It comes from a system property, and is part of
    /// the command so that all nodes apply the same value.
    pub limit: u32,
    /// See [`Session::carbons`].
    #[serde(with = "Since::<2>")]
    pub carbons: bool,
    /// The device that logged in, if the client identified it.
    #[serde(with = "Since::<2>")]
    pub device: Option<Box<DeviceLogin>>,
    /// See [`Session::login_token`].
    #[serde(with = "Since::<3>")]
    pub login_token: Option<u64>,
    /// When the account that the client authenticated as was created. By now, another account may
    /// have its name.
    #[serde(with = "Since::<4>")]
    pub account_created: Option<Timestamp>,
}

impl NewSession {
    /// Checks that the user may log in, and returns the username.
    fn authorized_user(&self, cx: &Context, state: &State) -> Result<Localpart, Refusal> {
        let name = self.jid.bare.local_user(&cx.domain);
        let Some(name) = name.filter(|_| self.jid.resource.is_some()) else {
            return Err(Refusal::NotASession(self.jid.to_string()));
        };
        if !state.nodes.is_up(self.node, self.incarnation) {
            return Err(Refusal::NodeNotUp(self.node.to_string()));
        }

        let is_authenticated =
            |user: &Arc<User>| self.account_created.is_none_or(|at| at == user.created);
        if !self.anonymous && !state.users.get(&name).is_some_and(is_authenticated) {
            return Err(Refusal::UserNotFound(name.to_string()));
        }
        if !self.anonymous && state.lockouts.contains(&name) {
            return Err(Refusal::UserLocked(name.to_string()));
        }

        // The token may have been revoked since the client authenticated with it.
        let is_token_valid = match self.login_token {
            Some(id) => state.login_tokens.issuing_keys(&name, id).is_some(),
            None => self.device.as_ref().is_none_or(|login| {
                let presented = login.presented.as_ref();
                presented.is_none_or(|token| state.devices.is_token_valid(&name, login.id, token))
            }),
        };
        if !is_token_valid {
            return Err(Refusal::TokenEnded);
        }
        Ok(name)
    }

    /// The index of the log entry becomes the serial number of the session.
    fn into_session(self, cx: &Context, name: &Localpart, state: &State) -> Session {
        let issuing_keys = self
            .login_token
            .and_then(|id| state.login_tokens.issuing_keys(name, id));
        Session {
            jid: self.jid,
            serial: cx.index,
            node: self.node,
            incarnation: self.incarnation,
            stream: self.stream,
            address: self.address,
            secure: self.secure,
            anonymous: self.anonymous,
            opened: cx.at,
            active: cx.at,
            detached: None,
            presence: Presence::default(),
            carbons: self.carbons,
            last_message: 0,
            deliveries: Deliveries::default(),
            privacy_list: None,
            login_token: self.login_token,
            issuing_keys: issuing_keys.unwrap_or_default(),
        }
    }
}

impl Sessions {
    /// The detached sessions that must end so that `user` can open another one, longest detached
    /// first. Connected sessions are never evicted.
    fn to_evict(
        &self,
        cx: &Context,
        user: &Localpart,
        limit: usize,
    ) -> Result<Vec<Arc<Session>>, Refusal> {
        let over_user_limit = (self.of(user).count() + 1).saturating_sub(limit);
        let excess = over_user_limit.max((self.len() + 1).saturating_sub(SESSIONS_MAX));

        let is_evictable = |session: &&Arc<Session>| {
            cx.rules().evicts_detached_sessions() && session.detached.is_some()
        };
        let mut detached: Vec<_> = self.of(user).filter(is_evictable).cloned().collect();
        if detached.len() < excess {
            return Err(Refusal::TooManySessions(user.to_string()));
        }

        detached.sort_by_key(|session| (session.detached, session.serial));
        detached.truncate(excess);
        Ok(detached)
    }

    pub(super) fn open(
        &mut self,
        cx: &Context,
        mut new: NewSession,
        state: &State,
    ) -> Result<Output, Refusal> {
        let name = new.authorized_user(cx, state)?;
        let exists = self.get(&new.jid).is_some();
        if exists && !new.replace {
            return Err(Refusal::SessionExists(new.jid.to_string()));
        }

        // A session that replaces another adds nothing to the count.
        let limit = PER_USER_MAX.min(new.limit as usize);
        let evicted = match exists {
            true => Vec::new(),
            false => self.to_evict(cx, &name, limit)?,
        };

        // A hidden session of a dead node may still hold this JID.
        let old = self.stored(&new.jid).cloned().into_iter().collect();
        let reason = if exists {
            EndReason::Conflict
        } else {
            EndReason::NodeGone
        };

        // Evicted sessions go first, so that they inherit no unacknowledged messages from the old
        // one.
        let mut output = self.evict(evicted);
        output.append(self.end(old, reason));

        let device = new.device.take();
        let session = Arc::new(new.into_session(cx, &name, state));
        self.put(Arc::clone(&session));
        if !session.anonymous {
            self.record_login(cx, &name);
        }

        let device_login = device.map(|login| Effect::DeviceLoggedIn {
            user: name,
            login,
            session: cx.index,
        });
        output.effects.extend(device_login);
        output.events.push(Event::SessionOpened(session));
        output.reply = Some(Reply::Number(cx.index));
        Ok(output)
    }
}

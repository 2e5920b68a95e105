//! Whether a user can log in.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use hearth_base::jid::{Jid, Localpart, Resource};
use hearth_cluster::ThrottleStatus;
use hearth_state::{Command, Refusal, Reply, State};
use uuid::Uuid;

use super::{Cause, Decision, Explainer};
use crate::accounts::auth::LoginProof;
use crate::common::backend::Request;
use crate::operations::cluster::NodeId;
use crate::{Caller, Connection, ServiceError};

impl Explainer {
    /// The decision, and the number of failed logins that count towards the throttle.
    pub(super) async fn login(
        &self,
        caller: &Caller,
        state: &State,
        name: &Localpart,
        address: Option<IpAddr>,
    ) -> Result<(Decision, u32), ServiceError> {
        let throttles = self.backend.cluster.login_throttles(name, address).await;
        let counts = throttles.values().flatten().map(|status| status.failures);
        let failures = counts.fold(0, u32::saturating_add);

        let opened = self.open_session(&caller.previewing(state), name).await?;
        let mut decision = match (opened, self.throttled(&throttles, address)) {
            (Err(refusal), _) => refused(state, name, refusal)?,
            (Ok(_), Some(throttled)) => throttled,
            (Ok(_), None) => admitted(state, name, address),
        };

        let silent = self.nodes(&throttles, |status| status.is_none());
        if !silent.is_empty() {
            decision.add_note(&format!("The throttle of {silent} could not be read."));
        }
        Ok((decision, failures))
    }

    /// Opens a session in the caller's dry run, and returns its JID and its serial.
    pub(super) async fn open_session(
        &self,
        dry_run: &Caller,
        name: &Localpart,
    ) -> Result<Result<(Jid, u64), Refusal>, ServiceError> {
        let state = self.backend.local_for(dry_run);
        let member = state.nodes.iter().next();
        let member = member.ok_or_else(|| ServiceError::Temporary("no node is up".into()))?;

        let jid = Jid::new(self.backend.jid(name), Some(unused_name()?));
        let connection = Connection {
            stream: 0,
            address: Ipv4Addr::UNSPECIFIED.into(),
            is_secure: true,
            carbons: false,
            device: None,
            proof: LoginProof::default(),
        };
        let open = self.sessions.open_command(
            &state,
            jid.clone(),
            &connection,
            (member.node, member.incarnation),
        )?;

        match self
            .backend
            .execute_with_reply(Request::privileged(dry_run, Command::Sessions(open)))
            .await
        {
            Ok(Reply::Number(serial)) => Ok(Ok((jid, serial))),
            Ok(_) => Err(ServiceError::internal("the session has no serial")),
            Err(ServiceError::Refused(refusal)) => Ok(Err(refusal)),
            Err(error) => Err(error),
        }
    }

    fn throttled(
        &self,
        throttles: &BTreeMap<NodeId, Option<ThrottleStatus>>,
        address: Option<IpAddr>,
    ) -> Option<Decision> {
        let waits = throttles
            .values()
            .flatten()
            .map(|status| status.retry_after);
        let seconds = waits.max().filter(|seconds| *seconds > 0)?;

        let nodes = self.nodes(throttles, |status| {
            status.is_some_and(|status| status.retry_after > 0)
        });
        let scope = match address {
            Some(address) => format!("from {address}"),
            None => "except from networks that have logged in with the current password".to_owned(),
        };
        let reason = format!(
            "Too many logins have failed. For up to {seconds} s, passwords are refused on {nodes}, {scope}. A new password or an unlock resets the account's count."
        );
        Some(Decision::deny(Cause::Throttle, reason))
    }

    fn nodes(
        &self,
        throttles: &BTreeMap<NodeId, Option<ThrottleStatus>>,
        is_named: impl Fn(Option<ThrottleStatus>) -> bool,
    ) -> String {
        let named = throttles.iter().filter(|(_, status)| is_named(**status));
        Vec::from_iter(named.map(|(node, _)| self.backend.cluster.name_of(*node))).join(", ")
    }
}

/// A resource or a nickname that nobody has.
pub(super) fn unused_name() -> Result<Resource, ServiceError> {
    Resource::parse(&Uuid::new_v4().to_string()).map_err(ServiceError::internal)
}

fn admitted(state: &State, name: &Localpart, address: Option<IpAddr>) -> Decision {
    let origin = address
        .map(|address| format!(" from {address}"))
        .unwrap_or_default();
    let is_from_directory = state
        .users
        .get(name)
        .is_some_and(|user| user.entry.is_some());

    let reason = match is_from_directory && state.properties.has_directory() {
        true => {
            format!("The account can log in{origin} if the LDAP directory accepts the password.")
        }
        false => format!("The account can log in{origin} with its password."),
    };
    Decision::allow(Cause::Default, reason)
}

/// Words the refusal of a new session.
pub(super) fn refused(
    state: &State,
    name: &Localpart,
    refusal: Refusal,
) -> Result<Decision, ServiceError> {
    match refusal {
        Refusal::UserLocked(_) => {
            let reason = format!("The account is locked ({}).", lock_reason(state, name));
            Ok(Decision::deny(Cause::Lock, reason))
        }
        Refusal::TooManySessions(_) => {
            let count = state.sessions.of(name).count();
            let reason = format!(
                "The account has {count} open sessions, and the limit allows no more. Close one of them."
            );
            Ok(Decision::deny(Cause::SessionLimit, reason))
        }
        refusal => Err(refusal.into()),
    }
}

/// Why an account is locked. Empty if it is not.
pub fn lock_reason(state: &State, name: &str) -> String {
    let lockouts = &state.lockouts;
    let entry = state.users.get(name).and_then(|user| user.entry.as_ref());
    let entry = entry.filter(|entry| entry.is_locked() && lockouts.contains(name));

    let by_directory = entry.map(|entry| match entry.missing_since {
        Some(_) => "removed from the directory",
        None => "disabled or expired in the directory",
    });
    let by_administrator = lockouts
        .is_by_administrator(name)
        .then_some("by an administrator");
    Vec::from_iter(by_administrator.into_iter().chain(by_directory)).join(", and ")
}

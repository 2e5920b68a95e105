//! Writes failed logins to the log and the audit log.
//!
//! Only the name of an existing account or component is written. Any other may be a password or a secret that was typed
//! into the wrong field.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::jid::Localpart;
use hearth_base::sync::Mutex;
use hearth_state::audit::{Command as Audit, Entry};
use hearth_state::{Command, State};

use super::{Claim, LoginRequest, Principal};
use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, ServiceError};

/// The name of callers with the shared secret in the audit log.
pub const SECRET_HOLDER: &str = "REST API";
/// The name in the audit log if a login has named no account. It is no valid username.
const UNIDENTIFIED: &str = "unknown user";

/// How many failed logins this node audits per minute. Audit entries are long-lived, so guessing
/// from many addresses must not be able to fill the disks.
const MAX_AUDITED_PER_MINUTE: u32 = 60;
const MINUTE: Duration = Duration::from_secs(60);
/// For how many names the omitted failures are counted. Beyond that, the counts start again.
const MAX_OMITTED_NAMES: usize = 4096;

pub(super) struct Failure<'f> {
    pub(super) request: &'f LoginRequest<'f>,
    /// Why something other than a password was refused.
    pub(super) reason: Option<&'f str>,
    /// Repeated failures of one client are audited once per window.
    pub(super) is_first_in_window: bool,
}

/// Whether an audit entry records a failed login.
pub(crate) fn is_failed_login(entry: &Entry) -> bool {
    let summary = &entry.text.summary;
    summary.starts_with("Failed ") && summary.ends_with(" login attempt")
}

/// Limits the rate at which failed logins are written to the audit log.
#[derive(Debug)]
struct AuditLimiter {
    since: Instant,
    /// How many were written in the current window.
    count: u32,
    /// For each name, how many were omitted since its last one that was written.
    omitted: HashMap<String, u32>,
    /// The accounts and keys that were refused in the current window, although their credentials were right.
    refused: HashSet<String>,
}

impl AuditLimiter {
    fn new() -> Self {
        Self {
            since: Instant::now(),
            count: 0,
            omitted: HashMap::new(),
            refused: HashSet::new(),
        }
    }

    fn renew_window(&mut self) {
        if self.since.elapsed() >= MINUTE {
            self.since = Instant::now();
            self.count = 0;
            self.refused.clear();
        }
    }

    fn is_first_refusal(&mut self, name: &str) -> bool {
        self.renew_window();
        self.count < MAX_AUDITED_PER_MINUTE && self.refused.insert(name.to_owned())
    }

    /// If this failure should be written, returns how many with the same name were omitted before it.
    fn next(&mut self, name: &str, is_first_in_window: bool) -> Option<u32> {
        self.renew_window();

        if is_first_in_window && self.count < MAX_AUDITED_PER_MINUTE {
            self.count += 1;
            return Some(self.omitted.remove(name).unwrap_or_default());
        }

        if self.omitted.len() >= MAX_OMITTED_NAMES && !self.omitted.contains_key(name) {
            self.omitted.clear();
        }
        let omitted = self.omitted.entry(name.to_owned()).or_default();
        *omitted = omitted.saturating_add(1);
        None
    }
}

pub(super) struct FailureLog {
    backend: Arc<Backend>,
    limiter: Mutex<AuditLimiter>,
}

impl FailureLog {
    pub(super) fn new(backend: &Arc<Backend>) -> Self {
        Self {
            backend: Arc::clone(backend),
            limiter: Mutex::new(AuditLimiter::new()),
        }
    }

    /// Whether no other refusal of the right credentials of this account or key was recorded within a minute.
    pub(super) fn is_first_refusal(&self, name: &str) -> bool {
        self.limiter.lock().is_first_refusal(name)
    }

    pub(super) async fn record(&self, failure: Failure<'_>) {
        let LoginRequest { address, via, .. } = *failure.request;
        let claim = &failure.request.claim;
        let user = existing_name(&self.backend.local(), claim);

        let (name, cause) = match (user, claim) {
            (Some(user), _) => (user, "the credentials were not accepted"),
            (None, Claim::Principal(Principal::SharedSecret)) => {
                (SECRET_HOLDER, "wrong secret or key")
            }
            (None, _) => (UNIDENTIFIED, "no such account"),
        };

        // The reason for a refusal can quote the name.
        let may_quote = user.is_some() || matches!(claim, Claim::Nobody);
        let reason = failure.reason.filter(|_| may_quote);
        tracing::warn!(%address, via, user, reason = reason.unwrap_or(cause), "a login failed");

        let Some(omitted) = self.limiter.lock().next(name, failure.is_first_in_window) else {
            return;
        };
        let omitted = (omitted > 0).then(|| format!("{omitted} more before it are not listed"));
        let details = reason.map(str::to_owned).into_iter().chain(omitted);

        // Without a quorum, the warning above is the only record.
        let caller = Caller::new(name, address, via);
        if let Err(error) = self
            .audit(&caller, claim.username(), details.collect())
            .await
        {
            tracing::warn!(%error, "a failed login is not in the audit log");
        }
    }

    pub(super) async fn audit(
        &self,
        caller: &Caller,
        account: Option<&Localpart>,
        details: Vec<String>,
    ) -> Result<(), ServiceError> {
        let summary = format!("Failed {} login attempt", caller.via);
        let text = match details.is_empty() {
            true => AuditText::new(summary),
            false => AuditText::with_details(summary, details),
        };

        // The name of a missing account must not reach the log.
        let account = account.filter(|name| name.as_str() == caller.name);
        let text = account.into_iter().fold(text, AuditText::about_user);

        let command = Command::Audit(Audit::WriteEntry);
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }
}

fn existing_name<'c>(state: &State, claim: &'c Claim) -> Option<&'c str> {
    match claim.principal()? {
        Principal::SharedSecret => None,
        Principal::Account(name) => state.users.contains(name).then_some(name.as_str()),
        Principal::Component(domain) => state.components.get(domain).map(|_| domain.as_str()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_does_not_fill_the_audit_log() {
        let mut limiter = AuditLimiter::new();
        assert_eq!(limiter.next("kim", true), Some(0));
        for _ in 0..20 {
            assert_eq!(limiter.next("kim", false), None);
        }
        assert_eq!(limiter.next("jon", true), Some(0));
        assert_eq!(limiter.next("kim", true), Some(20));

        let audited = (0..250).filter_map(|_| limiter.next("kim", true));
        assert_eq!(audited.count(), MAX_AUDITED_PER_MINUTE as usize - 3);
    }
}

//! Failed logins on any protocol: they are counted, audited and, after too many, throttled.

mod throttle;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::config;
use hearth_base::single_line::one_line;
use hearth_base::sync::Mutex;
use hearth_base::telemetry::metrics::Bound;
use hearth_state::Command;
use hearth_state::audit::Command as Audit;

use self::throttle::Throttle;
use crate::Backend;
use crate::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// The name of callers with the shared secret in the audit log.
pub const SECRET_HOLDER: &str = "REST API";
/// The name in the audit log if a login was refused before it named a user. It is no valid username.
const UNIDENTIFIED: &str = "unknown user";

/// The maximum length of the name in the audit entry, in characters.
const NAME_MAX: usize = 64;
/// How many failed logins this node audits per minute. Audit entries are long-lived, so guessing
/// from many addresses must not be able to fill the disks.
const MAX_AUDITED_PER_MINUTE: u32 = 60;
const MINUTE: Duration = Duration::from_secs(60);

/// The failed logins of this node.
#[derive(Debug)]
pub(crate) struct FailedLogins {
    throttle: Throttle,
    audit_limiter: Mutex<AuditLimiter>,
}

/// Limits the rate at which failed logins are written to the audit log.
#[derive(Debug)]
struct AuditLimiter {
    since: Instant,
    /// How many were written in the current window.
    count: u32,
    /// How many were omitted since the last one that was written.
    omitted: u32,
}

impl AuditLimiter {
    /// If this failure should be written, returns how many were omitted before it.
    fn next(&mut self, is_first_in_window: bool) -> Option<u32> {
        if self.since.elapsed() >= MINUTE {
            self.since = Instant::now();
            self.count = 0;
        }

        if !is_first_in_window || self.count == MAX_AUDITED_PER_MINUTE {
            self.omitted = self.omitted.saturating_add(1);
            return None;
        }

        self.count += 1;
        Some(std::mem::take(&mut self.omitted))
    }
}

impl FailedLogins {
    pub(crate) fn new(config: &config::Throttle) -> Self {
        let audit_limiter = AuditLimiter {
            since: Instant::now(),
            count: 0,
            omitted: 0,
        };
        Self {
            throttle: Throttle::new(config),
            audit_limiter: Mutex::new(audit_limiter),
        }
    }

    /// Counts a failure. Repeated failures of one client are audited once per window.
    fn count(&self, address: IpAddr, name: Option<&str>) -> Option<u32> {
        let is_first_in_window = self.throttle.record_failure(address, name);
        let mut limiter = self.audit_limiter.lock();
        limiter.next(is_first_in_window)
    }
}

/// Counts, audits and throttles failed logins.
pub struct LoginThrottle {
    backend: Arc<Backend>,
    failed_logins: FailedLogins,
}

impl LoginThrottle {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            failed_logins: FailedLogins::new(&backend.config.throttle),
        })
    }

    /// How many seconds a client must wait because too many logins from its address or for this
    /// name have failed.
    pub fn retry_after(&self, address: IpAddr, name: Option<&str>) -> Option<u32> {
        self.failed_logins.throttle.retry_after(address, name)
    }

    /// Counts a failed login and writes it to the audit log. If the client is already throttled, it
    /// does neither and returns the seconds to wait. `name` is `None` for a wrong shared secret.
    /// `via` is the protocol.
    pub async fn record_failure(
        &self,
        address: IpAddr,
        name: Option<&str>,
        via: &'static str,
    ) -> Option<u32> {
        self.record(address, name, via, None).await
    }

    /// Like [`Self::record_failure`], for a login without a password. The audit entry has the reason.
    pub(crate) async fn record_refusal(
        &self,
        address: IpAddr,
        name: Option<&str>,
        via: &'static str,
        reason: &str,
    ) {
        self.record(address, name, via, Some(reason)).await;
    }

    async fn record(
        &self,
        address: IpAddr,
        name: Option<&str>,
        via: &'static str,
        reason: Option<&str>,
    ) -> Option<u32> {
        if let Some(seconds) = self.retry_after(address, name) {
            Bound::Logins.hit();
            return Some(seconds);
        }

        // The warning omits an unknown name, which may be a password typed into the wrong field.
        let user = name.filter(|name| self.backend.local().users.contains(name));
        let cause = reason.unwrap_or(match (name, user) {
            (None, _) => "wrong secret or key",
            (_, None) => "no such account",
            _ => "the credentials were not accepted",
        });
        tracing::warn!(%address, via, user, reason = cause, "a login failed");

        if let Some(omitted) = self.failed_logins.count(address, name) {
            let name = name.unwrap_or(reason.map_or(SECRET_HOLDER, |_| UNIDENTIFIED));
            let audited = self.audit(name, address, via, omitted, reason).await;
            // Without a quorum, the warning above is the only record.
            if let Err(error) = audited {
                tracing::warn!(%error, "a failed login is not in the audit log");
            }
        }
        None
    }

    /// Audits a failed login, with the number of earlier ones that were omitted.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn audit_failed_login(
        &self,
        name: &str,
        address: IpAddr,
        via: &'static str,
        omitted: u32,
    ) -> Result<(), ServiceError> {
        self.audit(name, address, via, omitted, None).await
    }

    async fn audit(
        &self,
        name: &str,
        address: IpAddr,
        via: &'static str,
        omitted: u32,
        reason: Option<&str>,
    ) -> Result<(), ServiceError> {
        let name = one_line(name.chars().take(NAME_MAX).collect());
        let caller = Caller::new(&name, address, via);

        let summary = format!("Failed {via} login attempt");
        let omitted = (omitted > 0).then(|| format!("{omitted} more before it are not listed"));
        let details: Vec<String> = reason
            .map(str::to_owned)
            .into_iter()
            .chain(omitted)
            .collect();
        let text = match details.is_empty() {
            true => AuditText::new(summary),
            false => AuditText::with_details(summary, details),
        };

        let command = Command::Audit(Audit::WriteEntry);
        self.backend
            .execute(Request::audited(&caller, text, command))
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_does_not_fill_the_audit_log() {
        let failed = FailedLogins::new(&config::Throttle::default());
        let from = |last: u8| IpAddr::from([192, 0, 2, last]);
        assert_eq!(failed.count(from(0), Some("ann")), Some(0));
        for _ in 0..20 {
            assert_eq!(failed.count(from(0), Some("ann")), None);
        }
        assert_eq!(failed.count(from(1), Some("ann")), Some(20));
        let noted = (2..=255).filter_map(|last| failed.count(from(last), None));
        assert_eq!(noted.count(), MAX_AUDITED_PER_MINUTE as usize - 2);
    }
}

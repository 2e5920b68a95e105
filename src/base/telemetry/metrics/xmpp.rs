//! Metrics of XMPP clients.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use super::{Counter, Page, catalog};
use crate::clock::Timestamp;

/// Stanzas from clients with a session.
pub static STANZAS_IN: Counter = Counter::new();
/// Stanzas to clients with a session.
pub static STANZAS_OUT: Counter = Counter::new();
/// Sessions that ended because the client did not read.
pub static OUTBOXES_DROPPED: Counter = Counter::new();
/// Sessions that ended because their handover failed.
pub static HANDOVERS_LOST: Counter = Counter::new();
/// Connections that were closed at once because of a limit.
pub static REFUSED: Counter = Counter::new();
/// BOSH requests that this node received for its own sessions, and for those of other nodes.
pub static BOSH_LOCAL: Counter = Counter::new();
pub static BOSH_FORWARDED: Counter = Counter::new();
/// Stanzas from other servers, and stanzas that they have confirmed.
pub static FEDERATION_RECEIVED: Counter = Counter::new();
pub static FEDERATION_SENT: Counter = Counter::new();
/// Queued stanzas for other servers that were given up.
pub static FEDERATION_RETURNED: Counter = Counter::new();
/// Push notifications that their service has accepted or rejected, and attempts that will be repeated.
pub static PUSH_ACCEPTED: Counter = Counter::new();
pub static PUSH_REJECTED: Counter = Counter::new();
pub static PUSH_FAILED: Counter = Counter::new();
/// Bytes of files uploaded by clients.
pub static FILES_RECEIVED: Counter = Counter::new();
/// Bytes of files downloaded by clients.
pub static FILES_SENT: Counter = Counter::new();
/// When the certificate presented to clients expires.
pub static CERTIFICATE_EXPIRY: ExpiryGauge = ExpiryGauge(AtomicI64::new(0));
pub static LOGINS: Logins = Logins([const { Counter::new() }; RESULTS.len()]);

/// The results of logins. The last one stands for all others.
const RESULTS: [&str; 5] = [
    "success",
    "not-authorized",
    "account-disabled",
    "temporary-auth-failure",
    "other",
];

/// An optional expiry time.
#[derive(Debug)]
pub struct ExpiryGauge(AtomicI64);

impl ExpiryGauge {
    pub fn set(&self, end: Option<Timestamp>) {
        self.0.store(end.unwrap_or_default().0, Ordering::Relaxed);
    }

    pub fn get(&self) -> Option<Timestamp> {
        Some(Timestamp(self.0.load(Ordering::Relaxed))).filter(|end| *end != Timestamp::default())
    }
}

#[derive(Debug)]
pub struct Logins([Counter; RESULTS.len()]);

impl Logins {
    /// Counts a login: `success`, or the error condition.
    pub fn count(&self, result: &str) {
        let other = RESULTS.len() - 1;
        let at = RESULTS.iter().position(|one| *one == result);
        self.0[at.unwrap_or(other)].add(1);
    }
}

/// The transport that a client is connected over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientTransport {
    StartTls,
    Tls,
    WebSocket,
    Bosh,
}

impl ClientTransport {
    const ALL: [Self; 4] = [Self::StartTls, Self::Tls, Self::WebSocket, Self::Bosh];

    pub fn name(self) -> &'static str {
        match self {
            Self::StartTls => "starttls",
            Self::Tls => "tls",
            Self::WebSocket => "websocket",
            Self::Bosh => "bosh",
        }
    }

    /// Counts a session until the guard is dropped.
    pub fn count(self) -> SessionGaugeGuard {
        SESSIONS[self as usize].fetch_add(1, Ordering::Relaxed);
        SessionGaugeGuard(self)
    }
}

static SESSIONS: [AtomicU64; ClientTransport::ALL.len()] =
    [const { AtomicU64::new(0) }; ClientTransport::ALL.len()];

#[derive(Debug)]
pub struct SessionGaugeGuard(ClientTransport);

impl Drop for SessionGaugeGuard {
    fn drop(&mut self) {
        SESSIONS[self.0 as usize].fetch_sub(1, Ordering::Relaxed);
    }
}

pub(super) fn write(page: &mut Page) {
    for transport in ClientTransport::ALL {
        let sessions = SESSIONS[transport as usize].load(Ordering::Relaxed);
        page.count(catalog::XMPP_SESSIONS, [transport.name()], sessions);
    }
    for (session, count) in [("local", &BOSH_LOCAL), ("remote", &BOSH_FORWARDED)] {
        page.count(catalog::XMPP_BOSH_REQUESTS_TOTAL, [session], count.get());
    }
    for (result, count) in RESULTS.iter().zip(&LOGINS.0) {
        page.count(catalog::XMPP_LOGINS_TOTAL, [result], count.get());
    }
    page.count(catalog::XMPP_STANZAS_RECEIVED_TOTAL, [], STANZAS_IN.get());
    page.count(catalog::XMPP_STANZAS_SENT_TOTAL, [], STANZAS_OUT.get());
    page.count(
        catalog::XMPP_OUTBOXES_DROPPED_TOTAL,
        [],
        OUTBOXES_DROPPED.get(),
    );
    page.count(catalog::XMPP_HANDOVERS_LOST_TOTAL, [], HANDOVERS_LOST.get());
    page.count(catalog::XMPP_CONNECTIONS_REFUSED_TOTAL, [], REFUSED.get());
    let stanzas = [
        ("received", &FEDERATION_RECEIVED),
        ("sent", &FEDERATION_SENT),
        ("returned", &FEDERATION_RETURNED),
    ];
    for (result, count) in stanzas {
        page.count(catalog::FEDERATION_STANZAS_TOTAL, [result], count.get());
    }
    let pushes = [
        ("accepted", &PUSH_ACCEPTED),
        ("rejected", &PUSH_REJECTED),
        ("failed", &PUSH_FAILED),
    ];
    for (result, count) in pushes {
        page.count(catalog::PUSH_NOTIFICATIONS_TOTAL, [result], count.get());
    }
    let files = [("received", &FILES_RECEIVED), ("sent", &FILES_SENT)];
    for (direction, bytes) in files {
        page.count(catalog::FILE_BYTES_TOTAL, [direction], bytes.get());
    }
    if let Some(end) = CERTIFICATE_EXPIRY.get() {
        let seconds = u64::try_from(end.seconds()).unwrap_or_default();
        page.count(catalog::XMPP_CERTIFICATE_END_TIME_SECONDS, [], seconds);
    }
}

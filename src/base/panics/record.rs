//! Logs and counts the panics that have ended a connection, and keeps the last one for the health check.

use std::panic::PanicHookInfo;

use crate::clock::Timestamp;
use crate::sync::Mutex;
use crate::telemetry::LogRateLimit;
use crate::telemetry::metrics::Counter;

static COUNTS: [Counter; Protocol::ALL.len()] = [const { Counter::new() }; Protocol::ALL.len()];
static LAST: Mutex<Option<LastPanic>> = Mutex::new(None);

/// What a connection speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Http,
    /// An XMPP client, over any transport.
    Client,
    Component,
    /// Another XMPP server, in either direction.
    Server,
}

impl Protocol {
    pub(crate) const ALL: [Self; 4] = [Self::Http, Self::Client, Self::Component, Self::Server];

    /// The label of the metric.
    pub fn name(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Client => "c2s",
            Self::Component => "component",
            Self::Server => "s2s",
        }
    }

    pub(crate) fn panics(self) -> u64 {
        COUNTS[self as usize].get()
    }
}

/// The most recent panic that has ended a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastPanic {
    pub at: Timestamp,
    pub protocol: Protocol,
    pub description: String,
}

pub fn last() -> Option<LastPanic> {
    LAST.lock().clone()
}

#[cold]
pub(super) fn record(protocol: Protocol, description: String) {
    static LIMIT: LogRateLimit = LogRateLimit::new();

    COUNTS[protocol as usize].add(1);

    if let Some(suppressed) = LIMIT.due() {
        tracing::error!(
            protocol = protocol.name(),
            panic = description,
            suppressed,
            "closed a connection after an internal error; please report this bug"
        );
    }

    *LAST.lock() = Some(LastPanic {
        at: Timestamp::now(),
        protocol,
        description,
    });
}

/// A formatted message is left out, because it can quote the input, and so a password.
pub(super) fn describe(info: &PanicHookInfo<'_>) -> String {
    let literal = info.payload().downcast_ref::<&str>();
    let message = literal.copied().unwrap_or("a panic");

    match info.location() {
        Some(at) => format!("{message} at {}:{}", source_path(at.file()), at.line()),
        None => message.to_owned(),
    }
}

/// Shortens the path of a dependency's file, so that it begins with the crate.
pub(super) fn source_path(path: &str) -> &str {
    let Some((package, _)) = path.rsplit_once("/src/") else {
        return path;
    };

    package.rfind('/').map_or(path, |slash| &path[slash + 1..])
}

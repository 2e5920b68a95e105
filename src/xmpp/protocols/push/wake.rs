//! The reasons to wake a device that only its session's node sees: a connection that has gone silent,
//! text from a room at another domain, and a queue that is filling up.

use std::time::Duration;

use hearth_base::stanza::is_urgent;
use hearth_xml::StanzaClass;
use tokio::time::Instant;

use crate::foundations::delivery::outbox::Outgoing;
use crate::foundations::session::Session;
use crate::foundations::session::progress::InFlight;

/// A client that acknowledges nothing for this long counts as asleep. A phone suspends an app without
/// closing its connection.
const ACK_TIMEOUT: Duration = Duration::from_secs(5);

/// Which unacknowledged stanzas are a reason.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Missed {
    /// All messages: the log has taken the client to be connected.
    WhileConnected,
    /// Only those that are not in the log, which decides about the others.
    WhileDetached,
}

impl Missed {
    fn includes(self, outgoing: &Outgoing) -> bool {
        let is_groupchat = !outgoing.is_archived
            && outgoing.stanza.name() == "message"
            && *outgoing.stanza.class() == StanzaClass::Groupchat;
        let is_logged = outgoing.is_archived || is_groupchat && outgoing.is_addressed;
        let counts = match is_logged {
            true => self == Self::WhileConnected,
            false => is_groupchat,
        };
        counts && is_urgent(outgoing.stanza.as_str())
    }
}

impl Session {
    pub(crate) fn has_push(&self) -> bool {
        self.service()
            .local()
            .messages
            .push
            .is_enabled(&self.user, self.serial)
    }

    /// When a connected client counts as asleep.
    pub(crate) fn sleeps_at(&self, progress: &InFlight) -> Option<Instant> {
        let since = progress.management.as_ref()?.unexamined_since()?;
        self.has_push().then(|| since + ACK_TIMEOUT)
    }

    /// Wakes the device if the stanzas since the last call are a reason.
    pub(crate) async fn wake_if_missed(&self, progress: &mut InFlight, missed: Missed) {
        let Some(management) = progress.management.as_mut().filter(|_| self.has_push()) else {
            return;
        };
        let is_filling_up = management.unexamined_since().is_some() && !management.has_room();
        if management.examine().any(|one| missed.includes(one)) || is_filling_up {
            let woken = self.service().push.wake(self.user.clone(), self.serial);
            let _ = woken.await; // without a quorum the session is about to end
        }
    }
}

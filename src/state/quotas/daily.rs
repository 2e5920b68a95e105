//! The daily quota for messages.

use hearth_base::clock::{DAY_MS, Timestamp};
use hearth_base::jid::{Jid, Localpart};
use serde::{Deserialize, Serialize};

use super::{Quota, text_bytes};
use crate::messages::Message;
use crate::{Context, Effect, Output, Refusal, State};

/// Bytes charged for each message in addition to its text, for its keys in the archive.
const MESSAGE_OVERHEAD: u64 = 128;

/// The message bytes that an account sent on its most recent day (UTC).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DailyUsage {
    /// Days since the Unix epoch.
    day: i64,
    bytes: u64,
}

impl DailyUsage {
    /// Around midnight a node with a slow clock still proposes entries of the previous day, and
    /// these must not reset the counter. Any other day does, so a clock that was far ahead cannot
    /// lock an account out.
    fn at(self, time: Timestamp) -> Self {
        let day = time.0.div_euclid(DAY_MS);
        match self.day == day || self.day == day + 1 {
            true => self,
            false => Self { day, bytes: 0 },
        }
    }

    pub(crate) fn bytes_at(self, time: Timestamp) -> u64 {
        self.at(time).bytes
    }

    pub(crate) fn add(&mut self, time: Timestamp, bytes: u64) {
        *self = self.at(time);
        self.bytes = self.bytes.saturating_add(bytes);
    }
}

/// What a message counts towards [`Quota::MessageBytes`].
pub(crate) fn message_cost(message: &Message) -> u64 {
    let jid = |jid: &Jid| text_bytes([&*jid.bare, jid.resource.as_deref().unwrap_or_default()]);
    MESSAGE_OVERHEAD + jid(&message.from) + jid(&message.to) + message.stanza.len() as u64
}

/// Charges `user` for the messages that a room or node sends on their behalf: invitations and
/// approval requests.
pub(crate) fn charge_notifications(
    cx: &Context,
    state: &State,
    user: &Localpart,
    output: &mut Output,
) -> Result<(), Refusal> {
    let cost = |effect: &Effect| match effect {
        Effect::MessageOffered(message) | Effect::MessageLeaving(message) => message_cost(message),
        _ => 0,
    };
    let bytes: u64 = output.effects.iter().map(cost).sum();
    if bytes > 0 {
        let used = state.messages.daily_usage(user).bytes_at(cx.at);
        cx.quotas
            .check(Quota::MessageBytes, used, used.saturating_add(bytes))?;
        if cx.rules().tracks_all_authors() {
            output
                .effects
                .insert(0, Effect::SendingOnBehalf(user.clone()));
        }
        let user = user.clone();
        output.effects.push(Effect::MessagesCharged { user, bytes });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(day: i64) -> Timestamp {
        Timestamp(day * DAY_MS + 1)
    }

    #[test]
    fn the_counter_resets_at_midnight_and_tolerates_clock_skew() {
        let mut usage = DailyUsage::default();
        usage.add(on(100), 5);
        assert_eq!((usage.bytes_at(on(100)), usage.bytes_at(on(101))), (5, 0));
        usage.add(on(101), 7);
        usage.add(on(100), 1);
        assert_eq!(usage.bytes_at(on(101)), 8, "a slow clock resets nothing");
        usage.add(on(9000), 50);
        assert_eq!(usage.bytes_at(on(101)), 0, "a wrong clock locks nobody out");
    }
}

//! Quota accounting for messages: the bytes that each account has sent today.

use hearth_base::jid::Localpart;

use super::Messages;
use crate::Context;
use crate::quotas::DailyUsage;
use crate::util::map::update;

impl Messages {
    pub(crate) fn daily_usage(&self, username: &str) -> DailyUsage {
        self.sent.get(username).copied().unwrap_or_default()
    }

    pub(super) fn charge(&mut self, cx: &Context, user: Localpart, bytes: u64) {
        if cx.rules().enforces_quotas() && bytes > 0 {
            update(&mut self.sent, &user, |usage| usage.add(cx.at, bytes));
        }
    }
}

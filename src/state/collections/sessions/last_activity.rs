//! Last activity (XEP-0012): when each user was last online, updated when a session opens or ends.

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use serde::{Deserialize, Serialize};

use super::Sessions;
use crate::{Context, Effect, Output, State};

/// When a user was last online, here or on another server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastSeen {
    pub user: Localpart,
    pub at: Timestamp,
}

impl Sessions {
    /// When a user last opened or ended a session. A user with an open session is still online.
    pub fn last_seen(&self, username: &str) -> Option<Timestamp> {
        self.last_seen_at.get(username).copied()
    }

    /// Whether a client of the user is connected and available.
    pub fn is_online(&self, user: &Localpart) -> bool {
        let mut sessions = self.of(user);
        sessions.any(|one| one.presence.available && one.detached.is_none())
    }

    /// Like [`Sessions::last_seen`], but includes the activity of open sessions.
    pub fn last_active(&self, user: &Localpart) -> Option<Timestamp> {
        let active = self.of(user).map(|one| one.active).max();
        active.max(self.last_seen(user))
    }

    pub(super) fn record_login(&mut self, cx: &Context, user: &Localpart) {
        if cx.rules().records_last_seen() {
            self.last_seen_at.insert(user.clone(), cx.at);
        }
    }

    /// Updates the last-seen times for the sessions that a change has ended. Users without an entry
    /// no longer have an account.
    pub(super) fn record_logouts(&mut self, cx: &Context, output: &Output) {
        let departures = output.effects.iter().filter_map(|effect| match effect {
            Effect::SessionsEnded { departures, .. } => Some(departures),
            _ => None,
        });
        for one in departures.flatten() {
            if let Some(at) = self.last_seen_at.get_mut(&one.user) {
                *at = cx.at;
            }
        }
    }

    /// Imports last-seen times from another server. A later local time is kept.
    pub(super) fn import_last_seen(&mut self, others: Vec<LastSeen>, state: &State) {
        for LastSeen { user, at } in others {
            if state.users.contains(&user) && self.last_seen(&user).is_none_or(|own| own < at) {
                self.last_seen_at.insert(user, at);
            }
        }
    }

    pub(super) fn follow_rename(&mut self, from: &Localpart, to: &Localpart) {
        if let Some(at) = self.last_seen_at.remove(from) {
            self.last_seen_at.insert(to.clone(), at);
        }
    }
}

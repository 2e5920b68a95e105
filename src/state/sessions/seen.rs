//! When people were here last (XEP-0012): noted when a session of theirs begins, and when one ends.

use serde::{Deserialize, Serialize};

use super::Sessions;
use crate::base::clock::Timestamp;
use crate::base::jid::Localpart;
use crate::state::{Context, Effect, Facts, Output};

/// When a user was somewhere last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    pub user: Localpart,
    pub at: Timestamp,
}

impl Sessions {
    /// When a user was here last. Whoever has a session still is.
    pub fn last_seen(&self, username: &str) -> Option<Timestamp> {
        self.seen.get(username).copied()
    }

    pub(super) fn note_begin(&mut self, cx: &Context, user: &Localpart) {
        if cx.format >= 2 {
            self.seen.insert(user.clone(), cx.at);
        }
    }

    /// Notes the ends that follow from a change. Whoever is not known has no account any more.
    pub(super) fn note_ends(&mut self, cx: &Context, output: &Output) {
        let departures = output.effects.iter().filter_map(|effect| match effect {
            Effect::SessionsEnded { departures, .. } => Some(departures),
            _ => None,
        });
        for one in departures.flatten() {
            if let Some(at) = self.seen.get_mut(&one.user) {
                *at = cx.at;
            }
        }
    }

    /// Takes over what another server knew. Who was here since stays as he is.
    pub(super) fn take_over(&mut self, others: Vec<Seen>, facts: &Facts) {
        for Seen { user, at } in others {
            if facts.user(&user).is_some() && self.last_seen(&user).is_none_or(|own| own < at) {
                self.seen.insert(user, at);
            }
        }
    }

    pub(super) fn follow_rename(&mut self, from: &Localpart, to: &Localpart) {
        if let Some(at) = self.seen.remove(from) {
            self.seen.insert(to.clone(), at);
        }
    }
}

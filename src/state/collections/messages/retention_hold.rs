//! Delays every shorter retention, so that one mistyped command deletes no messages, files or audit entries.
//!
//! The retention follows from the system properties and the limits that the members have agreed on. Each of those
//! collections reports a change to the other, which completes it to an [`Effect::RetentionChanged`](crate::Effect).

use std::time::Duration;

use hearth_base::clock::Timestamp;
use serde::{Deserialize, Serialize};

use super::Messages;
use crate::nodes::RetentionLimits;
use crate::{Context, Output, Refusal};

const RETENTION_DELAY_DAYS: u64 = 7;

/// Limits that still apply although shorter ones are set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetentionHold {
    pub limits: RetentionLimits,
    /// When the leader releases it without a confirmation.
    pub until: Timestamp,
}

impl Messages {
    pub fn retention_hold(&self) -> Option<RetentionHold> {
        self.retention_hold
    }

    pub(super) fn follow_retention(
        &mut self,
        cx: &Context,
        limits: [RetentionLimits; 2],
    ) -> Output {
        let [old, new] = match cx.rules().delays_every_shortening() {
            true => limits,
            false => limits.map(|limits| self.limits_of_record(limits)),
        };

        let in_force = self
            .retention_hold
            .map_or(old, |hold| hold.limits.longest(old));
        if new.covers(in_force) {
            self.retention_hold = None;
            return Output::default();
        }

        // Each further shortening gets the whole delay.
        let restarted = cx
            .at
            .later(Duration::from_secs(RETENTION_DELAY_DAYS * 86_400));
        let running = self.retention_hold.filter(|_| new.covers(old));
        let until = running.map_or(restarted, |hold| hold.until);
        self.retention_hold = Some(RetentionHold {
            limits: in_force,
            until,
        });

        let note = format!(
            "the shorter retention applies at {}, or once it is confirmed",
            until.to_stamp()
        );
        Output {
            note: Some(note),
            ..Output::default()
        }
    }

    pub(super) fn release_retention(&mut self, hold: RetentionHold) -> Result<Output, Refusal> {
        match self.retention_hold.take_if(|own| *own == hold) {
            Some(_) => Ok(Output::default()),
            None => Err(Refusal::PreconditionFailed),
        }
    }
}

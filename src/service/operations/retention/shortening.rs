//! What shorter limits delete, for whoever has to confirm them.

use std::fmt;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_state::State;
use hearth_state::nodes::RetentionLimits;

use super::RetentionManager;
use crate::ServiceError;
use crate::chat::files;

/// How much data shorter limits delete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deletions {
    pub messages: u64,
    pub files: u64,
    pub audit_entries: u64,
}

impl Deletions {
    pub fn is_empty(self) -> bool {
        self == Self::default()
    }
}

/// Such as `12 messages, 1 file and 0 audit entries`.
impl fmt::Display for Deletions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}, {} and {}",
            amount(self.messages, "message", "messages"),
            amount(self.files, "file", "files"),
            amount(self.audit_entries, "audit entry", "audit entries")
        )
    }
}

/// A change from the limits in force to shorter ones.
#[derive(Clone, Copy, Debug)]
pub struct Shortening {
    pub old: RetentionLimits,
    pub new: RetentionLimits,
    pub deletes: Deletions,
}

impl Shortening {
    /// One phrase for each shorter limit, such as `files for 30 days instead of forever`.
    pub fn changes(&self) -> Vec<String> {
        let (old, new) = (self.old, self.new);

        // The limit for undelivered messages is worth naming only where it differs from that of the archives.
        let undelivered = (new.undelivered_days != new.days || new.days == old.days).then_some((
            "undelivered messages",
            old.undelivered_days,
            new.undelivered_days,
        ));
        let ages = [
            Some(("messages", old.days, new.days)),
            undelivered,
            Some(("files", old.file_days, new.file_days)),
            Some(("audit entries", old.audit_days, new.audit_days)),
        ];

        let shorter = ages
            .into_iter()
            .flatten()
            .filter(|(_, old, new)| old != new);
        let mut changes =
            Vec::from_iter(shorter.map(|(data, old, new)| {
                format!("{data} {} instead of {}", period(new), period(old))
            }));

        if new.messages != old.messages {
            let old = match old.messages {
                0 => "all".to_owned(),
                limit => limit.to_string(),
            };
            changes.push(format!(
                "{} instead of {old}",
                amount(new.messages, "message", "messages")
            ));
        }
        changes
    }
}

/// Such as `for 30 days`, or `forever` for 0.
pub fn period(days: u32) -> String {
    match days {
        0 => "forever".to_owned(),
        days => format!("for {}", amount(days.into(), "day", "days")),
    }
}

fn amount(number: u64, singular: &str, plural: &str) -> String {
    format!("{number} {}", if number == 1 { singular } else { plural })
}

impl RetentionManager {
    /// What the `new` limits delete at the time `at`, beyond what the `old` ones do. `None` if none of them is shorter.
    ///
    /// `at` is the real time. The expiry's own time can lag, after an import or a jump of the clock, but that only postpones a deletion.
    pub(super) async fn shortening(
        &self,
        state: &Arc<State>,
        [old, new]: [RetentionLimits; 2],
        at: Timestamp,
    ) -> Result<Option<Shortening>, ServiceError> {
        let old = old.longest(new);
        if old == new {
            return Ok(None);
        }

        let expired_files = |limits| files::expired(state, limits, at).count() as u64;
        let files = expired_files(new).saturating_sub(expired_files(old));

        let audit_days = [old.audit_days, new.audit_days];
        let deletes = Deletions {
            messages: self.archive.count_shortened(state, [old, new], at).await?,
            files,
            audit_entries: self.audit.count_shortened(state, audit_days, at).await?,
        };
        Ok(Some(Shortening { old, new, deletes }))
    }
}

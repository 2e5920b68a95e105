//! Has a damaged log rewritten, and tells operators about it.

use std::io;

use hearth_base::telemetry::health::{Check, Severity};

use crate::Cluster;

impl Cluster {
    /// A step of the repair task, which clears the finding once this has succeeded.
    pub(super) async fn repair_log(&self) -> io::Result<()> {
        let node = self.group.node();
        for text in node.take_repairs() {
            self.record_repair(text);
        }
        if !node.has_damaged_log() {
            return Ok(());
        }

        let severity = match node.is_only_voter() {
            true => Severity::Critical,
            false => Severity::Degraded,
        };
        let report = |message: &str| self.findings().report(Check::Damage, severity, message);
        report("the log is damaged on disk, and is being rewritten");

        node.repair_log().await.inspect_err(|error| {
            report(&format!(
                "the log is damaged on disk, and cannot be rewritten: {error}"
            ));
        })?;
        self.record_repair("Rewrote the damaged log from memory".to_owned());
        Ok(())
    }
}

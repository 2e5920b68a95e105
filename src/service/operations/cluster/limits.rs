//! The health checks for limits that an installation reaches with age, and for risky settings.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::memory;
use hearth_base::telemetry::health::Check;
use hearth_base::telemetry::metrics::process;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_state::State;

use super::ClusterManager;
use crate::Backend;
use crate::accounts::ldap;
use crate::chat::{communication_rules, files};
use crate::common::group_names;
use crate::common::properties::UPLOAD_MAX_TOTAL;

/// A limit is reported from this percentage on.
const WARNING_PERCENT: u64 = 80;
/// A burst fills the memory budget briefly, so it has to be that full at this many consecutive checks.
const MAX_FULL_CHECKS: u32 = 3;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);

impl ClusterManager {
    pub(super) fn start_limit_checks(&self) {
        let workers = self.backend.workers();

        let memory = MemoryCheck {
            backend: Arc::clone(&self.backend),
            full_checks: 0,
        };
        workers.spawn(Worker::per_node("limits").every(CHECK_INTERVAL), memory);

        let worker = Worker::leader_only("state-checks").checks(StateChecks::CHECKS);
        workers.spawn(
            worker.every(CHECK_INTERVAL),
            StateChecks(Arc::clone(&self.backend)),
        );
    }
}

struct MemoryCheck {
    backend: Arc<Backend>,
    full_checks: u32,
}

/// The percentage, if it calls for a warning. A limit of 0 is none.
fn nearly_full(used: u64, limit: u64) -> Option<u64> {
    let percent = used.saturating_mul(100).checked_div(limit)?;
    (percent >= WARNING_PERCENT).then_some(percent)
}

fn archive_size(backend: &Backend, state: &State) -> Option<String> {
    let archived = state.messages.archived();
    let limit = backend.cluster.archive_limits(state).messages;
    let percent = nearly_full(archived.end - archived.start, limit)?;
    Some(format!(
        "the archive has {percent}% of the {limit} messages that xmpp.archive_messages allows; beyond that, the oldest are deleted early"
    ))
}

impl MemoryCheck {
    fn memory(&mut self) -> Option<String> {
        let budget = nearly_full(memory::used_percent() as u64, 100);
        self.full_checks = budget.map_or(0, |_| self.full_checks.saturating_add(1));

        let limit = memory::available().unwrap_or(0) as u64;
        if let Some(percent) = nearly_full(process::memory().unwrap_or(0), limit) {
            return Some(format!(
                "the process uses {percent}% of the {} MiB of memory that it may have",
                limit >> 20
            ));
        }
        let percent = budget.filter(|_| self.full_checks >= MAX_FULL_CHECKS)?;
        Some(format!(
            "a part of the memory budget (limits.memory_bytes) is {percent}% full, so requests or stanzas may have to wait"
        ))
    }
}

fn upload_space(state: &State) -> Option<String> {
    let limit = UPLOAD_MAX_TOTAL.get(state);
    let percent = nearly_full(state.files.bytes(), limit)?;
    Some(format!(
        "uploaded files take {percent}% of the {limit} bytes that {} allows; beyond that, uploads are refused",
        UPLOAD_MAX_TOTAL.key
    ))
}

impl Task for MemoryCheck {
    fn run(&mut self) -> impl Future<Output = RunResult> + Send {
        let warning = self.memory();
        self.backend.findings().set_warning(Check::Memory, warning);
        std::future::ready(Ok(Next::Idle))
    }
}

/// The checks of the replicated state, for which one node is enough.
struct StateChecks(Arc<Backend>);

impl StateChecks {
    /// In the order of the warnings in `run`.
    const CHECKS: &[Check; 7] = &[
        Check::LdapTls,
        Check::LdapKeys,
        Check::CommunicationRules,
        Check::GroupNames,
        Check::AttachmentRetention,
        Check::UploadSpace,
        Check::ArchiveSize,
    ];
}

impl Task for StateChecks {
    fn run(&mut self) -> impl Future<Output = RunResult> + Send {
        let backend = &self.0;
        let state = backend.local();
        let warnings: [_; Self::CHECKS.len()] = [
            ldap::plaintext_warning(&state),
            ldap::keys_warning(&state),
            communication_rules::warning(&state),
            group_names::warning(&state),
            files::retention_warning(backend, &state),
            upload_space(&state),
            archive_size(backend, &state),
        ];

        for (check, warning) in Self::CHECKS.iter().zip(warnings) {
            backend.findings().set_warning(*check, warning);
        }
        std::future::ready(Ok(Next::Idle))
    }
}

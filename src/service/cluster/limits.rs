//! The health checks for limits that an installation reaches with age, and for risky settings.

use hearth_base::memory;
use hearth_base::telemetry::health::Check;
use hearth_base::telemetry::metrics::process;
use hearth_base::worker::{Next, RunResult, Task};
use hearth_cluster::raft_group::RaftClient;
use hearth_state::State;

use super::ClusterManager;
use crate::properties::UPLOAD_MAX_TOTAL;
use crate::{Backend, communication_rules, files, group_names, ldap};

/// A limit is reported from this percentage on.
const WARNING_PERCENT: u64 = 80;
/// A burst fills the memory budget briefly, so it has to be that full at this many consecutive checks.
const MAX_FULL_CHECKS: u32 = 3;

pub(super) struct LimitChecks {
    backend: std::sync::Arc<Backend>,
    available_memory: u64,
    full_checks: u32,
}

/// The percentage, if it calls for a warning. A limit of 0 is none.
fn nearly_full(used: u64, limit: u64) -> Option<u64> {
    let percent = used.saturating_mul(100).checked_div(limit)?;
    (percent >= WARNING_PERCENT).then_some(percent)
}

impl LimitChecks {
    pub(super) fn new(manager: &ClusterManager) -> Self {
        Self {
            backend: std::sync::Arc::clone(&manager.backend),
            available_memory: memory::available().unwrap_or(0) as u64,
            full_checks: 0,
        }
    }

    fn archive_size(&self, state: &State) -> Option<String> {
        let (archived, limit) = (
            state.messages.archived(),
            self.backend.cluster.archive_limits(state).messages,
        );
        let percent = nearly_full(archived.end - archived.start, limit)?;
        Some(format!(
            "the archive has {percent}% of the {limit} messages that xmpp.archive_messages allows; beyond that, the oldest are deleted early"
        ))
    }

    fn memory(&mut self) -> Option<String> {
        let budget = nearly_full(memory::used_percent() as u64, 100);
        self.full_checks = budget.map_or(0, |_| self.full_checks.saturating_add(1));
        if let Some(percent) = nearly_full(process::memory().unwrap_or(0), self.available_memory) {
            return Some(format!(
                "the process uses {percent}% of the {} MiB of memory that it may have",
                self.available_memory >> 20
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

impl Task for LimitChecks {
    fn run(&mut self) -> impl Future<Output = RunResult> + Send {
        let memory = self.memory();
        let (findings, group) = (self.backend.findings(), self.backend.cluster.group());
        // These checks concern the whole cluster, so one report is enough.
        let state = (group.leader() == Some(group.me())).then(|| self.backend.local());
        findings.set_warning(Check::Memory, memory);
        findings.set_warning(
            Check::LdapTls,
            state.as_deref().and_then(ldap::plaintext_warning),
        );
        findings.set_warning(
            Check::CommunicationRules,
            state.as_deref().and_then(communication_rules::warning),
        );
        findings.set_warning(
            Check::GroupNames,
            state.as_deref().and_then(group_names::warning),
        );
        findings.set_warning(
            Check::AttachmentRetention,
            state
                .as_deref()
                .and_then(|state| files::retention_warning(&self.backend, state)),
        );
        findings.set_warning(Check::UploadSpace, state.as_deref().and_then(upload_space));
        findings.set_warning(
            Check::ArchiveSize,
            state.and_then(|state| self.archive_size(&state)),
        );
        std::future::ready(Ok(Next::Idle))
    }
}

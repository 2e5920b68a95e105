//! The time and result of the last directory sync that this node knows of.

use hearth_base::telemetry::health::{Check, Finding};
use hearth_service::ldap::{SYNC_IS_HELD, SYNC_WORKER, SyncAttempt};
use maud::{Markup, html};

use super::wording::for_form;
use crate::context::call::Call;
use crate::ui::format::time;

/// Every node reports its scheduled syncs. A manual sync is known only to the node that ran it.
pub(super) async fn status(call: &Call) -> Markup {
    let overview = call.console.overview().await;
    let mut attempts: Vec<SyncAttempt> = Vec::new();
    let mut held: Vec<&Finding> = Vec::new();
    for report in overview.members.iter().flat_map(|member| &member.report) {
        let mut workers = report.workers.iter();
        let Some(worker) = workers.find(|worker| worker.name == SYNC_WORKER) else {
            continue;
        };
        let failure = worker.failing_since.and(worker.last_error.as_ref());
        let error = failure.map(|(_, error)| error.clone());
        if error.is_none() {
            let findings = report.findings.iter();
            held.extend(findings.filter(|finding| {
                finding.is(Check::LdapSync) && finding.message.starts_with(SYNC_IS_HELD)
            }));
        }
        attempts.extend(worker.last_run.map(|at| SyncAttempt { at, error }));
    }
    attempts.extend(call.service().ldap.last_attempt());
    let last = attempts.into_iter().max_by_key(|attempt| attempt.at.0);
    html! {
        @if let Some(last) = &last {
            @if let Some(error) = &last.error {
                p.notice.bad { span { "The last sync failed (" (time(last.at)) "): " (for_form(error)) "." } }
            } @else {
                p { "Last sync: " (time(last.at)) "." }
            }
        } @else {
            p { "No sync has finished since the reachable nodes started." }
        }
        @for finding in &held { p.notice { span { (for_form(&finding.message)) "." } } }
    }
}

//! Reloads certificate files, and reports the problems of the certificates in use.

use std::cmp::Reverse;

use std::sync::Arc;
use std::time::{Duration, Instant};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::telemetry::health::Check;
use hearth_base::telemetry::metrics::xmpp::CERTIFICATE_EXPIRY;
use hearth_base::worker::{Next, RunResult, Task, Worker};
use hearth_http::tls::{Certificate, CertificateProblem, Purpose};
use hearth_state::State;
use hearth_state::certificates::Installed;
use tokio::task::spawn_blocking;

use super::{CertificateManager, details};

/// How often the certificate files are checked for changes.
const RELOAD_INTERVAL: Duration = Duration::from_secs(10);
/// How often a busy node looks for a new cluster certificate, for the health check. Connections do
/// not wait for this.
const STATE_POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) fn start_upkeep(manager: &Arc<CertificateManager>) {
    let worker = Worker::per_node("certificate-reload").every(RELOAD_INTERVAL);
    let upkeep = Upkeep {
        manager: Arc::clone(manager),
        seen: None,
        is_saved: false,
        logged: None,
    };
    manager.backend.workers().spawn(worker, upkeep);
}

#[derive(Clone)]
struct Upkeep {
    manager: Arc<CertificateManager>,
    /// The cluster certificate at the last run.
    seen: Option<Arc<Installed>>,
    /// Whether the node's copy on disk matches it.
    is_saved: bool,
    /// The last warning, which is repeated once a day.
    logged: Option<(String, Instant)>,
}

impl Task for Upkeep {
    /// The files may be on a disk that hangs.
    async fn run(&mut self) -> RunResult {
        let mut copy = self.clone();
        let (checked, result) = spawn_blocking(move || {
            let result = copy.check();
            (copy, result)
        })
        .await?;
        *self = checked;
        result
    }

    async fn woken(&mut self) {
        loop {
            let state = self.manager.backend.local();
            if !self.is_current(&state) {
                return;
            }
            let next = state.index + 1;
            drop(state);
            tokio::time::sleep(STATE_POLL_INTERVAL).await;
            self.manager.backend.wait_applied(next).await;
        }
    }
}

impl Upkeep {
    fn is_current(&self, state: &State) -> bool {
        state.certificates.installed() == self.seen.as_ref()
    }

    fn check(&mut self) -> RunResult {
        let state = self.manager.backend.local();
        if !self.is_current(&state) {
            self.seen = state.certificates.installed().cloned();
            self.is_saved = false;
        }
        let reloaded = self.manager.files.reload();
        self.report_problems();
        let pem = self.seen.as_ref().map(|installed| &installed.pem);
        let texts = pem.map(|pem| (pem.chain.as_str(), pem.key.as_str()));
        if !self.is_saved && self.manager.newer_than(&state).is_none() {
            self.manager.files.save_cluster_copy(state.index, texts)?;
            self.is_saved = true;
        }
        reloaded.map_err(|error| format!("{error}; the previous certificate stays in use"))?;
        if let Some(Err(error)) = pem.map(details::parse) {
            return Err(format!("cannot use the cluster certificate: {error}").into());
        }
        Ok(Next::Idle)
    }

    fn report_problems(&mut self) {
        let problems = problems(&self.manager);
        let findings = self.manager.backend.findings();
        let Some(worst) = problems.first() else {
            findings.clear(Check::Certificate);
            self.logged = None;
            return;
        };
        let messages: Vec<String> = problems.iter().map(ToString::to_string).collect();
        let message = messages.join("; also, ");
        findings.report(Check::Certificate, worst.severity(), &message);
        let logged = self.logged.as_ref();
        if logged.is_none_or(|(old, at)| *old != message || at.elapsed() >= DAY) {
            tracing::warn!("{message}");
            self.logged = Some((message, Instant::now()));
        }
    }
}

/// The problems of the certificates in use, the most severe first. Also updates the expiry metric.
fn problems(manager: &CertificateManager) -> Vec<CertificateProblem> {
    let (config, now) = (manager.backend.config(), Timestamp::now());
    let mut problems: Vec<CertificateProblem> = Vec::new();
    let xmpp = manager.current(Purpose::Xmpp);
    if let Some(certificate) = xmpp.filter(|_| config.xmpp.enabled) {
        CERTIFICATE_EXPIRY.set(certificate.not_after());
        problems.extend(certificate.problem(Some(manager.backend.domain()), now));
        problems.extend(serious_defects(&certificate, now));
        if config.federation.listen.is_some() {
            problems.extend(certificate.federation_problem(manager.backend.domain()));
        }
    }
    // The API can have any host name, so its certificate need not cover the domain.
    let https = manager.current(Purpose::Https);
    if let Some(certificate) = https.filter(|_| config.rest.tls_listen.is_some()) {
        let own = certificate.problem(None, now).into_iter();
        for problem in own.chain(serious_defects(&certificate, now)) {
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
    }
    problems.sort_by_key(|problem| Reverse(problem.severity()));
    problems
}

fn serious_defects(certificate: &Certificate, now: Timestamp) -> Vec<CertificateProblem> {
    let defects = certificate.defects(now).into_iter();
    let serious = defects.filter(|defect| defect.is_serious());
    serious
        .map(|defect| certificate.defect_problem(defect))
        .collect()
}

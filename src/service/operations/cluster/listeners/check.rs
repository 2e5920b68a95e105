//! The health check `listeners`: probes each port, and reports those that clients cannot use.
//!
//! Durations are counted in rounds, so that a process that was suspended does not blame its ports.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hearth_base::port_probe::Probe;
use hearth_base::telemetry::health::{Check, Severity};
use hearth_base::worker::{Next, RunResult, Task, Worker};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::{ListenerKind, ListenerStatus, Port, lacks_descriptors};
use crate::operations::cluster::ClusterManager;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A burst fills a port briefly, so it has to be full or closed in this many consecutive rounds.
const UNAVAILABLE_ROUNDS: u32 = 3;
/// A port is unresponsive after this many rounds without an answer.
const UNANSWERED_ROUNDS: u32 = 5;
/// A probe is not repeated before this. The next one might reach another thread of the server, and hide the one that hangs.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(300);

impl ClusterManager {
    pub(in crate::operations::cluster) fn start_port_checks(self: &Arc<Self>) {
        let worker = Worker::per_node("listeners").checks(&[Check::Listeners]);
        let check = PortCheck {
            manager: Arc::clone(self),
            ports: Vec::new(),
        };
        self.backend
            .workers()
            .spawn(worker.every(CHECK_INTERVAL), check);
    }
}

struct PortCheck {
    manager: Arc<ClusterManager>,
    ports: Vec<ProbedPort>,
}

impl Task for PortCheck {
    fn run(&mut self) -> impl Future<Output = RunResult> + Send {
        let findings = self.manager.backend.findings().clone();
        match self.round() {
            Some((severity, message)) => findings.report(Check::Listeners, severity, message),
            None => findings.clear(Check::Listeners),
        }

        std::future::ready(Ok(Next::Idle))
    }
}

impl PortCheck {
    fn round(&mut self) -> Option<(Severity, String)> {
        let listeners = self.manager.listeners();
        if listeners.is_stopping.load(Ordering::Relaxed) {
            return None;
        }

        // Servers start after this worker.
        let new = listeners.ports.lock().clone().split_off(self.ports.len());
        self.ports.extend(new.into_iter().map(ProbedPort::new));

        let has_quorum = self.manager.backend.lease().is_valid();
        let problems = self
            .ports
            .iter_mut()
            .filter_map(|port| port.round(has_quorum));
        let (severities, messages): (Vec<_>, Vec<_>) = problems.unzip();
        let severity = severities.into_iter().max()?;

        let message = match lacks_descriptors() {
            true => "no port accepts connections: raise the limit on open files".to_owned(),
            false => messages.join("; "),
        };
        Some((severity, message))
    }
}

enum ProbeError {
    NotConnected(io::Error),
    NotAnswered,
}

struct ProbedPort {
    port: Arc<Port>,
    /// The probe in progress.
    probe: JoinSet<Result<(), ProbeError>>,
    /// Why the last probe could not connect.
    connect_error: Option<io::Error>,
    has_ever_answered: bool,
    unanswered_rounds: u32,
    unavailable_rounds: u32,
}

impl ProbedPort {
    fn new(port: Arc<Port>) -> Self {
        Self {
            port,
            probe: JoinSet::new(),
            connect_error: None,
            has_ever_answered: false,
            unanswered_rounds: 0,
            unavailable_rounds: 0,
        }
    }

    fn round(&mut self, has_quorum: bool) -> Option<(Severity, String)> {
        let key = self.port.listener.key;

        let (severity, cause) = match self.port.status() {
            ListenerStatus::Accepting | ListenerStatus::Unresponsive => {
                self.unavailable_rounds = 0;
                return self.probe();
            }
            ListenerStatus::Full => (Severity::Degraded, "it has reached its limit"),
            ListenerStatus::Failed => (Severity::Critical, "its address is not available"),
        };

        // Such a port need not answer.
        self.unanswered_rounds = 0;
        self.port.is_unresponsive.store(false, Ordering::Relaxed);

        // A federation port is closed without a quorum, which has its own check.
        if self.port.listener.kind == ListenerKind::Servers && !has_quorum {
            self.unavailable_rounds = 0;
            return None;
        }

        self.unavailable_rounds = self.unavailable_rounds.saturating_add(1);
        (self.unavailable_rounds >= UNAVAILABLE_ROUNDS)
            .then(|| (severity, format!("{key} accepts no connections: {cause}")))
    }

    /// Takes the result of the last probe, and starts the next.
    fn probe(&mut self) -> Option<(Severity, String)> {
        match self.probe.try_join_next() {
            Some(Ok(Ok(()))) => {
                self.has_ever_answered = true;
                self.unanswered_rounds = 0;
                self.connect_error = None;
            }
            Some(Ok(Err(ProbeError::NotConnected(error)))) => self.connect_error = Some(error),
            Some(_) => self.connect_error = None,
            None => {}
        }

        if self.probe.is_empty() {
            let address = self.port.listener.address;
            self.probe.spawn(async move {
                let probe = Probe::connect(address).await;
                let answer = probe.map_err(ProbeError::NotConnected)?.answered();
                match timeout(ANSWER_TIMEOUT, answer).await {
                    Ok(Ok(())) => Ok(()),
                    _ => Err(ProbeError::NotAnswered),
                }
            });
        }

        let problem =
            (self.unanswered_rounds >= UNANSWERED_ROUNDS).then(|| self.describe_silence());
        self.unanswered_rounds = self.unanswered_rounds.saturating_add(1);

        let is_unresponsive = matches!(problem, Some((Severity::Critical, _)));
        self.port
            .is_unresponsive
            .store(is_unresponsive, Ordering::Relaxed);
        problem
    }

    fn describe_silence(&self) -> (Severity, String) {
        let key = self.port.listener.key;

        match &self.connect_error {
            // A firewall may forbid local connections, and still let the clients in.
            Some(error) if !self.has_ever_answered => {
                (Severity::Warning, format!("cannot probe {key}: {error}"))
            }
            Some(error) => (
                Severity::Critical,
                format!("{key} accepts no connections: {error}"),
            ),
            None => (Severity::Critical, format!("{key} does not answer")),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::net::TcpListener;

    use super::*;
    use crate::operations::cluster::listeners::{WatchedListener, WatchedListeners};

    fn watch(socket: &TcpListener, status: ListenerStatus) -> (WatchedListeners, ProbedPort) {
        let listeners = WatchedListeners::default();
        listeners.watch(WatchedListener {
            key: "xmpp.listen",
            address: socket.local_addr().unwrap(),
            kind: ListenerKind::Clients,
            is_encrypted: false,
            status: Box::new(move || status),
        });

        let port = Arc::clone(&listeners.ports.lock()[0]);
        (listeners, ProbedPort::new(port))
    }

    /// Runs rounds until the result is the expected one.
    async fn expect(port: &mut ProbedPort, expected: Option<(Severity, &str)>) {
        let wait = async {
            loop {
                let found = port.round(true);
                match (found, expected) {
                    (None, None) => return,
                    (Some(found), Some((severity, text)))
                        if found.0 == severity && found.1.starts_with(text) =>
                    {
                        return;
                    }
                    _ => tokio::time::sleep(Duration::from_millis(2)).await,
                }
            }
        };
        timeout(Duration::from_secs(60), wait).await.unwrap();
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_port_whose_server_hangs_is_critical_until_it_answers() {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let (listeners, mut port) = watch(&socket, ListenerStatus::Accepting);

        expect(
            &mut port,
            Some((Severity::Critical, "xmpp.listen does not answer")),
        )
        .await;
        let unresponsive = ("xmpp.listen", ListenerStatus::Unresponsive);
        assert_eq!(listeners.problem(None, None), Some(unresponsive));

        drop(socket.accept().unwrap());
        expect(&mut port, None).await;
        assert_eq!(listeners.problem(None, None), None);

        drop(socket);
        let refused = "xmpp.listen accepts no connections: Connection refused";
        expect(&mut port, Some((Severity::Critical, refused))).await;
    }

    #[tokio::test]
    async fn a_port_that_the_node_has_never_reached_is_only_a_warning() {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let (listeners, mut port) = watch(&socket, ListenerStatus::Accepting);
        drop(socket);

        expect(
            &mut port,
            Some((Severity::Warning, "cannot probe xmpp.listen")),
        )
        .await;
        assert_eq!(listeners.problem(None, None), None);
    }

    #[test]
    fn a_full_port_is_degraded_once_it_is_more_than_a_burst() {
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let (_, mut port) = watch(&socket, ListenerStatus::Full);

        let severities = [(); 3].map(|()| port.round(true).map(|(severity, _)| severity));
        assert_eq!(severities, [None, None, Some(Severity::Degraded)]);
    }
}

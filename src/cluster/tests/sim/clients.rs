//! Clients that read and write at random nodes. On a timeout they retry with the same request id.

use std::sync::Arc;
use std::time::Duration;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{Domain, Jid, Localpart};
use hearth_base::secrets::Verifier;
use hearth_state::sessions::NewSession;
use hearth_state::users::NewUser;
use hearth_state::{
    Authority, Command, Outcome, Proposal, Refusal, RequestId, State, nodes, properties, sessions,
    users,
};
use openraft::AsyncRuntime;

use super::checker::Checker;
use super::net::Net;
use super::rng::Rng;
use super::runtime::SimRuntime;
use super::server::Server;
use super::types::now;
use crate::Unavailable;
use crate::raft_group::RaftMember;

/// How long a client waits for one response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long it retries.
const RETRY_TIMEOUT: Duration = Duration::from_secs(40);
/// How many different properties are written.
const KEYS: u64 = 3;

/// A client. The users and sessions that it creates have unique names.
#[derive(Clone)]
pub(crate) struct Client {
    pub net: Net,
    pub checker: Checker,
    pub rng: Rng,
    /// When it stops sending new requests.
    pub stop: Duration,
}

impl Client {
    /// Sends random requests.
    pub(crate) async fn run(self, pause: std::ops::Range<u64>) {
        while now() < self.stop && !self.checker.has_violations() {
            SimRuntime::sleep(self.rng.time(pause.clone())).await;
            let Some(server) = self.random_server() else {
                continue;
            };
            match self.rng.within(0..20) {
                0..=7 => self.put().await,
                8..=9 => self.create().await,
                10..=11 => self.connect(&server).await,
                12 => self.repeat_down().await,
                _ => drop(self.read(&server).await),
            }
        }
    }

    fn random_server(&self) -> Option<Arc<Server>> {
        let mut all = self.net.all();
        all.retain(|server| server.process.staying.is_on());
        (!all.is_empty()).then(|| Arc::clone(self.rng.pick(&all)))
    }

    async fn put(&self) {
        let (key, value) = (
            format!("k{}", self.rng.within(0..KEYS)),
            self.rng.uuid().to_string(),
        );
        self.write(Command::Properties(properties::Command::Set { key, value }))
            .await;
    }

    /// Creates a user. The name is unique, so any outcome other than success is a violation.
    async fn create(&self) {
        let raw_username = format!("u{}", self.rng.draw());
        let username = Localpart::parse(&raw_username).unwrap();
        let user = NewUser {
            username,
            raw_username,
            name: None,
            email: None,
            verifier: Verifier::dummy(4096),
            properties: Vec::new(),
        };
        self.write(Command::Users(users::Command::Create(vec![user])))
            .await;
    }

    /// Opens a session at this node, in its current incarnation.
    async fn connect(&self, server: &Server) {
        let (process, incarnation) = (&server.process, *server.process.incarnation.borrow());
        let Some(incarnation) = incarnation.filter(|_| process.serves()) else {
            return;
        };
        let jid = Jid::parse(&format!("a{}@localhost/r", self.rng.draw())).unwrap();
        let new = NewSession {
            jid,
            node: process.own.uuid,
            incarnation,
            stream: 1,
            limit: 1,
            carbons: false,
            device: None,
            login_token: None,
            account_created: None,
            address: None,
            secure: true,
            anonymous: true,
            replace: false,
        };
        self.write(Command::Sessions(sessions::Command::Open(new)))
            .await;
    }

    /// Declares an incarnation down that has already ended, as a node that stops slowly may do.
    async fn repeat_down(&self) {
        if let Some((node, incarnation)) = self.checker.ended() {
            self.write(Command::Nodes(nodes::Command::Down { node, incarnation }))
                .await;
        }
    }

    /// Writes at random nodes until one responds. `None` if none does in time.
    pub(crate) async fn write(&self, command: Command) -> Option<Outcome> {
        let (min_index, until, id) = (
            self.checker.min_index(),
            now() + RETRY_TIMEOUT,
            RequestId(self.rng.uuid()),
        );
        let fingerprint = self.rng.one_in(2).then_some([7; 16]);
        let at = Timestamp(i64::try_from(now().as_millis()).unwrap());
        let proposal = Proposal {
            id: Some(id),
            fingerprint,
            at,
            domain: Domain::localhost(),
            audit: None,
            command,
            precondition: None,
            authority: Authority::Full,
            quotas: Default::default(),
            credential: None,
        };
        while now() < until {
            if let Some(server) = self.random_server() {
                if self.rng.one_in(8) {
                    // A duplicate, as the network could make it.
                    let other = self.random_server().unwrap_or_else(|| Arc::clone(&server));
                    drop(SimRuntime::spawn(propose(other, proposal.clone())));
                }
                if let Some(Ok(outcome)) = propose(server, proposal.clone()).await {
                    self.checker.write_completed(id, min_index, &outcome);
                    self.check_outcome(&proposal.command, &outcome);
                    return Some(outcome);
                }
            }
            self.checker.count("writes asked again");
            SimRuntime::sleep(self.rng.time(20..300)).await;
        }
        self.checker.count("writes given up");
        None
    }

    fn check_outcome(&self, command: &Command, outcome: &Outcome) {
        let fine = match (command, outcome) {
            (_, Ok(_)) => true,
            (Command::Sessions(_), Err(Refusal::NodeNotUp(_))) => true,
            (
                Command::Nodes(nodes::Command::BeginMaintenance(_)),
                Err(Refusal::PreconditionFailed),
            ) => {
                self.checker.count("turns refused");
                true
            }
            (_, Err(_)) => false,
        };
        if !fine {
            self.checker.report(format!(
                "{:?} is refused: {outcome:?}",
                std::mem::discriminant(command)
            ));
        }
    }

    /// Reads at this node. Returns whether the read succeeded.
    pub(crate) async fn read(&self, server: &Arc<Server>) -> bool {
        let min_index = self.checker.min_index();
        match linearizable(Arc::clone(server)).await {
            Some(Ok(state)) => {
                self.checker.read(min_index, &state);
                true
            }
            _ => {
                self.checker.count("reads refused");
                false
            }
        }
    }
}

/// Proposes at a server that may die or be paused meanwhile.
async fn propose(server: Arc<Server>, proposal: Proposal) -> Option<Result<Outcome, Unavailable>> {
    run_on_server(&server, server.proposer.propose(proposal)).await
}

async fn linearizable(server: Arc<Server>) -> Option<Result<Arc<State>, Unavailable>> {
    run_on_server(&server, server.reads.linearizable()).await
}

async fn run_on_server<T: Send>(
    server: &Server,
    work: impl Future<Output = T> + Send,
) -> Option<T> {
    let process = &server.process;
    let served = async {
        process.running.until(true).await;
        let done = work.await;
        process.sleep_until(process.now()).await; // if paused meanwhile, it responds after resuming
        done
    };
    let served = SimRuntime::timeout(REQUEST_TIMEOUT, served);
    tokio::select! {
        biased;
        () = process.alive.until(false) => None,
        done = served => done.ok(),
    }
}

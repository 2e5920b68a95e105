//! A cluster of real processes, connected through fault-injecting proxies.

mod status;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use tempfile::TempDir;

use crate::node::{Launched, Node, SECRET, serve_at};
use crate::ports::free_port;
use crate::proxy::{Network, ip};
use crate::rest::Client;
use crate::rng::SeededRng;

/// The cluster secret of every test.
pub const CLUSTER_SECRET: &str = "test-cluster-secret-0123";

/// How long a test waits for the cluster to reach a state.
pub const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// A busy machine neither fences a node nor has it declared down. Both still happen within
/// [`WAIT_TIMEOUT`]. `clients/harness/config.py` has the same values.
const LONG_TIMERS: &str =
    "fence_after_ms = 35000\ndown_after_ms = 40000\ntransfer_after_ms = 3600000\n";

/// The nodes of one cluster. Those that run are killed when this is dropped.
pub struct Cluster {
    /// The proxies between the nodes.
    pub network: Network,
    members: Vec<Member>,
    /// The configuration file of all nodes. It is written once, because a node may be reading it.
    config: PathBuf,
    seeds: String,
    expect: usize,
    dir: TempDir,
}

/// One node: the settings that persist across restarts, and its process.
struct Member {
    /// Where it listens for other nodes, behind its proxy.
    listens: SocketAddr,
    /// The address of its proxy.
    advertised: SocketAddr,
    /// The address of its REST API.
    rest: SocketAddr,
    data: PathBuf,
    process: Process,
    /// The logs of its earlier processes.
    past_logs: String,
}

enum Process {
    None,
    Launched(Launched),
    Serving(Node),
}

impl Cluster {
    /// Prepares a cluster of `nodes` seed nodes with this configuration, without starting it.
    /// The failure timers are long unless `config` sets one, which only a timing test may do.
    pub fn planned(nodes: usize, config: &str, rng: SeededRng) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let file = dir.path().join("hearth.toml");
        std::fs::write(&file, with_timers(config)).expect("a configuration file");
        let mut cluster = Self {
            network: Network::new(rng),
            members: Vec::new(),
            config: file,
            seeds: String::new(),
            expect: nodes,
            dir,
        };
        for _ in 0..nodes {
            cluster.add();
        }
        cluster.seeds = cluster
            .members
            .iter()
            .map(|member| member.advertised.to_string())
            .collect::<Vec<_>>()
            .join(",");
        cluster
    }

    /// Starts a cluster and waits until all nodes serve and agree.
    pub fn start(nodes: usize, config: &str, rng: SeededRng) -> Self {
        let mut cluster = Self::planned(nodes, config, rng);
        cluster.start_all();
        cluster
    }

    /// Starts every node that does not run, and waits until all serve and agree.
    pub fn start_all(&mut self) {
        (0..self.members.len()).for_each(|node| self.launch(node));
        (0..self.members.len()).for_each(|node| self.wait_until_serving(node));
        self.wait_until_settled();
    }

    /// Prepares one more node. Returns its number.
    pub fn add(&mut self) -> usize {
        let node = self.members.len();
        let listens = SocketAddr::new(ip(node), free_port());
        let rest = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), free_port());
        let advertised = self.network.add(listens);
        let data = self.dir.path().join(node.to_string());
        self.members.push(Member {
            listens,
            advertised,
            rest,
            data,
            process: Process::None,
            past_logs: String::new(),
        });
        node
    }

    /// The command that starts a node, the same at every start.
    pub fn command(&self, node: usize) -> Command {
        let member = &self.members[node];
        let mut command = serve_at(&member.data, &member.rest.to_string());
        command.arg("--config").arg(&self.config);
        command.args([
            "--cluster-listen",
            &member.listens.to_string(),
            "--cluster-advertise",
            &member.advertised.to_string(),
        ]);
        command.args([
            "--cluster-seeds",
            &self.seeds,
            "--cluster-bootstrap-expect",
            &self.expect.to_string(),
        ]);
        command.env("HEARTH_CLUSTER_SECRET", CLUSTER_SECRET);
        command
    }

    /// Starts a node without waiting for it.
    pub fn launch(&mut self, node: usize) {
        if matches!(self.members[node].process, Process::None) {
            let command = self.command(node);
            let member = &mut self.members[node];
            member.process = Process::Launched(Launched::new(command, &member.data));
        }
    }

    /// Waits until a started node serves.
    pub fn wait_until_serving(&mut self, node: usize) {
        let process = std::mem::replace(&mut self.members[node].process, Process::None);
        self.members[node].process = match process {
            Process::Launched(launched) => Process::Serving(launched.wait_until_serving()),
            other => other,
        };
    }

    /// Starts a node and waits until it serves.
    pub fn restart(&mut self, node: usize) {
        self.launch(node);
        self.wait_until_serving(node);
    }

    /// Kills a node.
    pub fn kill(&mut self, node: usize) {
        drop(self.take(node));
    }

    /// Stops a node with SIGTERM and waits for it to exit.
    pub fn stop(&mut self, node: usize) -> ExitStatus {
        match std::mem::replace(&mut self.members[node].process, Process::None) {
            Process::Serving(running) => {
                let (status, log) = running.stop_with_log();
                self.members[node].past_logs.push_str(&log);
                status
            }
            _ => panic!("node {node} does not serve"),
        }
    }

    /// Takes the process of a node, and keeps its log.
    fn take(&mut self, node: usize) -> Process {
        let log = self.log(node);
        let member = &mut self.members[node];
        member.past_logs = log;
        std::mem::replace(&mut member.process, Process::None)
    }

    /// Pauses a node (SIGSTOP).
    pub fn pause(&self, node: usize) {
        self.node(node).pause();
    }

    /// Resumes a node (SIGCONT).
    pub fn resume(&self, node: usize) {
        self.node(node).resume();
    }

    /// Deletes the data of a node that does not run.
    pub fn wipe(&mut self, node: usize) {
        assert!(!self.runs(node), "node {node} still runs");
        std::fs::remove_dir_all(self.data(node)).expect("a data directory");
    }

    /// The data directory of a node.
    pub fn data(&self, node: usize) -> PathBuf {
        self.members[node].data.clone()
    }

    /// Whether the test has started this node and not stopped it.
    pub fn runs(&self, node: usize) -> bool {
        !matches!(self.members[node].process, Process::None)
    }

    /// A node that runs.
    pub fn node(&self, node: usize) -> &Node {
        match &self.members[node].process {
            Process::Serving(running) => running,
            _ => panic!("node {node} does not serve"),
        }
    }

    /// The logs of all processes of a node.
    pub fn log(&self, node: usize) -> String {
        let member = &self.members[node];
        let now = match &member.process {
            Process::Serving(running) => running.log(),
            Process::Launched(launched) => launched.log(),
            Process::None => String::new(),
        };
        format!("{}{now}", member.past_logs)
    }

    /// Nodes that exited unexpectedly, with their logs.
    pub fn crashed(&mut self) -> Vec<(usize, String)> {
        let ended = self
            .members
            .iter_mut()
            .enumerate()
            .filter_map(|(node, member)| match &mut member.process {
                Process::Serving(running) => running
                    .exit_status()
                    .map(|status| (node, format!("{status}\n{}", running.log()))),
                _ => None,
            });
        ended.collect()
    }

    /// How many nodes there are, running or not.
    pub fn size(&self) -> usize {
        self.members.len()
    }

    /// The REST address of each node. It is the same at every start.
    pub fn addresses(&self) -> Vec<String> {
        self.members
            .iter()
            .map(|member| member.rest.to_string())
            .collect()
    }

    /// The address at which other nodes reach this one.
    pub fn advertised(&self, node: usize) -> String {
        self.members[node].advertised.to_string()
    }

    /// The node that creates the cluster.
    pub fn founder(&self) -> usize {
        (0..self.expect)
            .min_by_key(|node| self.advertised(*node))
            .expect("a cluster has seeds")
    }

    /// A client with the API secret, whether the node runs or not.
    pub fn client(&self, node: usize) -> Client {
        Client::new(&self.members[node].rest.to_string())
            .header("Authorization", SECRET)
            .json()
    }
}

/// Adds [`LONG_TIMERS`] to a configuration that sets none of them.
fn with_timers(config: &str) -> String {
    if config.contains("_after_ms") {
        return config.to_owned();
    }
    let (before, after) = config.split_once("[cluster]\n").unwrap_or((config, ""));
    format!("{before}\n[cluster]\n{LONG_TIMERS}{after}")
}

/// How many lines of each log are shown when a test fails.
const LOG_TAIL_LINES: usize = 60;

impl Drop for Cluster {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        for node in 0..self.members.len() {
            let log = self.log(node);
            let lines: Vec<_> = log.lines().collect();
            eprintln!(
                "--- the end of the log of node {node} at {}",
                self.members[node].listens
            );
            lines
                .iter()
                .skip(lines.len().saturating_sub(LOG_TAIL_LINES))
                .for_each(|line| eprintln!("{line}"));
        }
    }
}

//! A cluster on one machine.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use cluster_tests::node::{Node, binary, serve_with_binary};
use cluster_tests::ports::free_address;
use cluster_tests::rest::Client;
use measurement::usage::Usage;
use serde_json::Value;

use super::latency::Latency;

/// How long the nodes may take to become a cluster.
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);
/// The cluster secret.
const CLUSTER_SECRET: &str = "the secret of a benchmark";
/// Further nodes stay learners.
const VOTERS_MAX: usize = 5;

/// The nodes of a Hearth cluster.
pub(crate) struct BenchCluster {
    program: PathBuf,
    addresses: Vec<String>,
    /// Where the peers reach each node.
    advertised: Vec<String>,
    config: PathBuf,
    data: Vec<PathBuf>,
    /// The nodes; `None` where one has been killed.
    pub nodes: Vec<Option<Node>>,
}

/// Polls until `poll` returns a value.
pub(crate) fn wait_for<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let since = Instant::now();
    loop {
        if let Some(answer) = poll() {
            return answer;
        }
        assert!(
            since.elapsed() < WAIT_TIMEOUT,
            "timed out waiting for {what}"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
}

impl BenchCluster {
    /// Starts three nodes with their data in `dir`.
    pub(crate) fn start(dir: &Path) -> Self {
        Self::with_size(dir, 3)
    }

    /// Starts `size` nodes with their data in `dir`. Leadership moves to the senior member quickly.
    pub(crate) fn with_size(dir: &Path, size: usize) -> Self {
        Self::with_binary(&binary(), dir, size)
    }

    /// Like [`BenchCluster::with_size`], with this binary.
    pub(crate) fn with_binary(program: &Path, dir: &Path, size: usize) -> Self {
        Self::with_latency(program, dir, size, Latency::Local)
    }

    /// Like [`BenchCluster::with_binary`], with this latency of the network and the disks.
    pub(crate) fn with_latency(program: &Path, dir: &Path, size: usize, latency: Latency) -> Self {
        let addresses: Vec<String> = (0..size).map(|_| free_address()).collect();
        let advertised = addresses
            .iter()
            .map(|one| latency.advertised(one))
            .collect();
        let config = dir.join("cluster.toml");
        std::fs::write(
            &config,
            "[cluster]\ntransfer_after_ms = 500\n[xmpp]\nstanzas_per_s = 0\nbytes_per_s = 0\n",
        )
        .expect("a configuration file");
        let data = (0..size).map(|n| dir.join(format!("node{n}"))).collect();
        let mut cluster = Self {
            program: latency.program(program, dir),
            addresses,
            advertised,
            config,
            data,
            nodes: Vec::new(),
        };
        // Each waits for the others, so they are started concurrently.
        cluster.nodes = std::thread::scope(|scope| {
            let started: Vec<_> = (0..size)
                .map(|n| (cluster.command(n), &cluster.data[n]))
                .collect();
            let started: Vec<_> = started
                .into_iter()
                .map(|(command, data)| scope.spawn(move || Node::spawn(command, data)))
                .collect();
            started
                .into_iter()
                .map(|node| Some(node.join().expect("it starts")))
                .collect()
        });
        wait_for("all voters", || {
            cluster.overview().filter(|all| {
                all["voters"]
                    .as_array()
                    .is_some_and(|voters| voters.len() == cluster.seeds().len())
            })
        });
        cluster
    }

    /// There are as many seeds as voters.
    fn seeds(&self) -> &[String] {
        &self.advertised[..self.addresses.len().min(VOTERS_MAX)]
    }

    fn command(&self, n: usize) -> Command {
        let mut command = serve_with_binary(&self.program, &self.data[n], &free_address());
        command.args([
            "--files-listen",
            &free_address(),
            "--cluster-listen",
            &self.addresses[n],
            "--cluster-advertise",
            &self.advertised[n],
            "--cluster-seeds",
            &self.seeds().join(","),
            "--cluster-bootstrap-expect",
            &self.seeds().len().to_string(),
        ]);
        command
            .arg("--config")
            .arg(&self.config)
            .env("HEARTH_CLUSTER_SECRET", CLUSTER_SECRET);
        command
    }

    /// The nodes that have not been killed.
    pub(crate) fn running(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().flatten()
    }

    /// The cluster status from the first running node.
    pub(crate) fn overview(&self) -> Option<Value> {
        let node = self.running().next()?;
        let answer = node.client().absolute("GET", "/hearth/v1/cluster", None);
        (answer.status == 200).then(|| answer.value())
    }

    /// The numbers of the leader and of a follower.
    pub(crate) fn leader_and_follower(&self) -> (usize, usize) {
        let leader = wait_for("a leader", || self.index_of("leader"));
        let follower =
            (0..self.nodes.len()).find(|index| *index != leader && self.nodes[*index].is_some());
        (leader, follower.expect("a node that follows"))
    }

    /// Waits until the senior member leads, after which leadership stays put. Returns its number.
    pub(crate) fn await_senior_leader(&self) -> usize {
        wait_for("a senior that leads", || {
            let senior = self.index_of("senior")?;
            (self.index_of("leader") == Some(senior)).then_some(senior)
        })
    }

    /// The numbers of the running nodes that are voters.
    pub(crate) fn voters(&self) -> Vec<usize> {
        let all = wait_for("the cluster status", || self.overview());
        let voters = all["voters"].as_array().expect("a list of voters");
        let is_voter = |index: &usize| {
            let id = self.nodes[*index].as_ref().and_then(own_id);
            id.is_some_and(|id| voters.contains(&Value::from(id)))
        };
        (0..self.nodes.len()).filter(is_voter).collect()
    }

    /// The number of the node for which this field of the status is true.
    pub(crate) fn index_of(&self, what: &str) -> Option<usize> {
        let all = self.overview()?;
        let node = all["nodes"]
            .as_array()?
            .iter()
            .find(|node| node[what] == true)?;
        let id = node["id"].as_u64()?;
        (0..self.nodes.len()).find(|index| self.nodes[*index].as_ref().and_then(own_id) == Some(id))
    }

    pub(crate) fn client(&self, index: usize) -> Client {
        self.node(index).client()
    }

    pub(crate) fn node(&self, index: usize) -> &Node {
        self.nodes[index].as_ref().expect("a node that runs")
    }

    /// The sum over the running nodes.
    pub(crate) fn usage(&self) -> Usage {
        self.running().map(|node| Usage::of(node.pid())).sum()
    }

    /// Waits until the nodes have finished their background work, such as compaction.
    pub(crate) fn await_idle(&self) {
        let cpu = || Duration::from_micros(self.usage().cpu);
        wait_for("idle nodes", || {
            let (before, interval) = (cpu(), Duration::from_secs(1));
            std::thread::sleep(interval);
            (cpu().saturating_sub(before) < interval / 10).then_some(())
        });
    }

    /// Evicts the nodes' files from the operating system's page cache.
    pub(crate) fn evict_page_cache(&self) {
        let evict = "-type f -exec dd if={} iflag=nocache count=0 status=none ;";
        let status = Command::new("find")
            .args(&self.data)
            .args(evict.split(' '))
            .status();
        assert!(
            status.is_ok_and(|status| status.success()),
            "cannot evict the page cache"
        );
    }

    /// Kills a node.
    pub(crate) fn kill(&mut self, index: usize) {
        if let Some(node) = self.nodes[index].take() {
            node.kill();
        }
    }

    /// Starts a node again, and waits until it has caught up.
    pub(crate) fn restart(&mut self, index: usize) {
        self.nodes[index] = Some(Node::spawn(self.command(index), &self.data[index]));
        self.await_all();
    }

    /// Waits until all nodes are up and have caught up.
    pub(crate) fn await_all(&self) {
        wait_for("all nodes to be up", || {
            let all = self.overview()?;
            let up = all["nodes"]
                .as_array()?
                .iter()
                .filter(|node| {
                    node["up"] == true && node["lag"].as_u64().is_some_and(|lag| lag < 100)
                })
                .count();
            (up == self.nodes.len()).then_some(())
        });
    }
}

fn own_id(node: &Node) -> Option<u64> {
    let answer = node.client().absolute("GET", "/hearth/v1/cluster", None);
    (answer.status == 200).then(|| answer.value()["nodeId"].as_u64())?
}

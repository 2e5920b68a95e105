//! Tests the load balancer configuration in Debian's HAProxy with real nodes. Without HAProxy these
//! tests are skipped.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use cluster_tests::node::SECRET;
use cluster_tests::ports::free_address;
use cluster_tests::{Client, Cluster, Node, SeededRng, wait_for};

use crate::{file, program, text};

/// How long the balancer may take to serve, or to notice a change.
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause between two attempts.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

fn config() -> PathBuf {
    file("deploy/haproxy.cfg")
}

/// The program, if it is installed.
fn haproxy() -> Option<PathBuf> {
    program("haproxy", "haproxy")
}

/// A running balancer. It is killed when dropped.
struct Balancer {
    process: Child,
    address: String,
}

impl Balancer {
    fn start(program: &Path, nodes: [&str; 3]) -> Self {
        Self::configured(program, &config(), nodes)
    }

    fn configured(program: &Path, config: &Path, nodes: [&str; 3]) -> Self {
        let address = free_address();
        let mut command = Command::new(program);
        command
            .arg("-f")
            .arg(config)
            .env("HEARTH_LISTEN", &address)
            .env("HEARTH_STATS", free_address())
            .env("HEARTH_XMPP", free_address())
            .env("HEARTH_XMPPS", free_address())
            .env("HEARTH_FILES", free_address());
        for (n, node) in nodes.iter().enumerate() {
            command.env(format!("HEARTH_NODE_{}", n + 1), node);
        }
        let process = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        Self { process, address }
    }

    fn client(&self) -> Client {
        Client::new(&self.address)
            .header("Authorization", SECRET)
            .json()
    }

    /// Waits until the response status satisfies a condition.
    fn until(&self, path: &str, good: impl Fn(u16) -> bool) {
        let since = Instant::now();
        while !self
            .client()
            .try_absolute("GET", path, None)
            .is_ok_and(|response| good(response.status))
        {
            assert!(
                since.elapsed() < WAIT_TIMEOUT,
                "the balancer does not serve {path}"
            );
            thread::sleep(POLL_INTERVAL);
        }
    }
}

impl Drop for Balancer {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
#[ignore = "needs HAProxy"]
fn haproxy_accepts_the_configuration() {
    let Some(program) = haproxy() else { return };
    let mut command = Command::new(program);
    for port in ["NODE", "XMPP", "XMPPS", "FILES"] {
        for n in 1..=3 {
            command.env(format!("HEARTH_{port}_{n}"), "127.0.0.1:9090");
        }
    }
    let output = command.arg("-c").arg("-f").arg(config()).output().unwrap();
    let output_text = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        output.status.success()
            && !output_text.contains("WARNING")
            && !output_text.contains("ALERT"),
        "{output_text}"
    );
}

/// The names are in `/etc/hosts` alone, or all name servers have failed.
#[test]
#[ignore = "needs HAProxy"]
fn backends_stay_up_when_dns_does_not_resolve_them() {
    let Some(program) = haproxy() else { return };
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    let server = format!(
        "nameserver silent {}\n    resolve_retries 1\n    timeout resolve 100ms\n    timeout retry 100ms\n    hold timeout 500ms",
        silent.local_addr().unwrap()
    );
    let dir = tempfile::tempdir().unwrap();
    let config = dir.path().join("haproxy.cfg");
    let shipped = text("deploy/haproxy.cfg");
    assert!(shipped.contains("parse-resolv-conf"));
    std::fs::write(&config, shipped.replace("parse-resolv-conf", &server)).unwrap();
    let node = FakeNode::start(Some(200));
    let port = node.address.rsplit(':').next().unwrap();
    let name = format!("localhost:{port}");
    let balancer = Balancer::configured(&program, &config, [&name; 3]);
    balancer.until("/", |status| status == 200);
    // Waits until HAProxy's DNS queries have gone unanswered for longer than it keeps an address.
    silent.set_read_timeout(Some(WAIT_TIMEOUT)).unwrap();
    let asked = Instant::now();
    while asked.elapsed() < Duration::from_secs(3) {
        silent.recv(&mut [0; 512]).unwrap();
    }
    for _ in 0..10 {
        assert_eq!(balancer.client().absolute("GET", "/", None).status, 200);
    }
}

#[test]
#[ignore = "needs HAProxy"]
fn killing_a_node_fails_no_read() {
    let Some(program) = haproxy() else { return };
    let mut nodes = [Node::start(), Node::start(), Node::start()].map(Some);
    let addresses = nodes
        .each_ref()
        .map(|node| node.as_ref().unwrap().address.clone());
    let balancer = Balancer::start(&program, addresses.each_ref().map(String::as_str));
    let users = "/plugins/restapi/v1/users";
    balancer.until(users, |status| status == 200);
    let (stop, answered) = (AtomicBool::new(false), AtomicUsize::new(0));
    let failed = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                while !stop.load(Ordering::Relaxed) {
                    match balancer.client().try_absolute("GET", users, None) {
                        Ok(response) if response.status == 200 => {
                            answered.fetch_add(1, Ordering::Relaxed);
                        }
                        other => failed.lock().unwrap().push(format!("{other:?}")),
                    }
                }
            });
        }
        let more = |count: usize| {
            let (since, from) = (Instant::now(), answered.load(Ordering::Relaxed));
            while answered.load(Ordering::Relaxed) < from + count && since.elapsed() < WAIT_TIMEOUT
            {
                thread::sleep(POLL_INTERVAL);
            }
        };
        more(100);
        for node in &mut nodes[..2] {
            node.take().unwrap().kill();
            more(500);
        }
        stop.store(true, Ordering::Relaxed);
    });
    let failed = failed.into_inner().unwrap();
    assert!(
        failed.is_empty(),
        "{} of {} reads failed: {}",
        failed.len(),
        answered.load(Ordering::Relaxed) + failed.len(),
        failed[0]
    );
    assert!(answered.load(Ordering::Relaxed) >= 1100);
    drop(nodes);
    balancer.until(users, |status| status == 503);
    let refused = balancer.client().absolute("GET", users, None);
    refused.assert_error(
        503,
        "ServiceUnavailableException",
        "No node is available",
        "",
    );
    assert_eq!(refused.header("retry-after"), Some("1"));
}

/// Writes and reads a property in a loop. Returns everything unexpected.
fn write_and_read(
    client: &Client,
    key: &str,
    stop: &AtomicBool,
    answered: &AtomicUsize,
) -> Vec<String> {
    let path = format!("/plugins/restapi/v1/system/properties/{key}");
    let body = |value: usize| format!(r#"{{"key":"{key}","value":"{value}"}}"#);
    let mut failed = Vec::new();
    for value in 0.. {
        let text = body(value);
        let json = Some(("application/json", text.as_bytes()));
        let written = match value {
            0 => client.try_absolute("POST", "/plugins/restapi/v1/system/properties", json),
            _ => client.try_absolute("PUT", &path, json),
        };
        let read = client.try_absolute("GET", &path, None);
        let good = written.as_ref().is_ok_and(|response| response.status < 300)
            && read.as_ref().is_ok_and(|response| response.text() == text);
        if !good {
            failed.push(format!("{written:?} {read:?}"));
        }
        answered.fetch_add(1, Ordering::Relaxed);
        if stop.load(Ordering::Relaxed) {
            break;
        }
    }
    failed
}

#[test]
#[ignore = "needs HAProxy"]
fn a_rolling_restart_fails_no_request_and_no_read_is_stale() {
    let Some(program) = haproxy() else { return };
    // The default, for which the balancer's timeouts are chosen.
    let timers = "[cluster]\nfence_after_ms = 3000\n";
    let mut cluster = Cluster::start(3, timers, SeededRng::new("balancer"));
    let addresses = cluster.addresses();
    let balancer = Balancer::start(&program, [&addresses[0], &addresses[1], &addresses[2]]);
    balancer.until("/plugins/restapi/v1/users", |status| status == 200);
    let (stop, answered) = (AtomicBool::new(false), AtomicUsize::new(0));
    let failed: Vec<String> = thread::scope(|scope| {
        let (stop, answered, balancer) = (&stop, &answered, &balancer);
        let clients = [0; 4].map(|_| balancer.client());
        let run = |(n, client): (usize, Client)| {
            scope.spawn(move || write_and_read(&client, &format!("key{n}"), stop, answered))
        };
        let running: Vec<_> = clients.into_iter().enumerate().map(run).collect();
        for n in 0..3 {
            let (since, from) = (Instant::now(), answered.load(Ordering::Relaxed));
            while answered.load(Ordering::Relaxed) < from + 50 && since.elapsed() < WAIT_TIMEOUT {
                thread::sleep(POLL_INTERVAL);
            }
            assert!(cluster.stop(n).success());
            cluster.restart(n);
            let ready = || {
                cluster
                    .node(n)
                    .anonymous_client()
                    .get("/system/readiness")
                    .status
            };
            wait_for("the node is ready", WAIT_TIMEOUT, || {
                (ready() == 200).then_some(()).ok_or_else(String::new)
            });
        }
        stop.store(true, Ordering::Relaxed);
        running
            .into_iter()
            .flat_map(|client| client.join().unwrap())
            .collect()
    });
    assert!(
        failed.is_empty(),
        "{} of {} failed: {}",
        failed.len(),
        answered.load(Ordering::Relaxed),
        failed[0]
    );
    assert!(answered.load(Ordering::Relaxed) >= 150);
}

#[test]
#[ignore = "needs HAProxy"]
fn clients_of_the_balancer_cannot_read_metrics() {
    let Some(program) = haproxy() else { return };
    let node = Node::start();
    let balancer = Balancer::start(&program, [&node.address; 3]);
    balancer.until("/plugins/restapi/v1/users", |status| status == 200);
    assert_eq!(
        balancer.client().absolute("GET", "/metrics", None).status,
        404
    );
    assert_eq!(
        node.anonymous_client()
            .absolute("GET", "/metrics", None)
            .status,
        200
    );
}

/// A fake node that is always ready. It responds to all other requests with a fixed status, or
/// closes the connection.
struct FakeNode {
    address: String,
    /// The `Idempotency-Key` of each request except probes; empty if there was none.
    keys: Arc<Mutex<Vec<String>>>,
}

impl FakeNode {
    fn start(response: Option<u16>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let keys = Arc::<Mutex<Vec<String>>>::default();
        let seen = Arc::clone(&keys);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let seen = Arc::clone(&seen);
                thread::spawn(move || serve_connection(BufReader::new(stream), response, &seen));
            }
        });
        Self { address, keys }
    }
}

fn serve_connection(
    mut stream: BufReader<std::net::TcpStream>,
    response: Option<u16>,
    keys: &Mutex<Vec<String>>,
) -> Option<()> {
    loop {
        let mut head = Vec::new();
        loop {
            let mut line = String::new();
            stream.read_line(&mut line).ok().filter(|read| *read > 0)?;
            match line.trim_end() {
                "" => break,
                line => head.push(line.to_ascii_lowercase()),
            }
        }
        let header = |name: &str| {
            head.iter()
                .find_map(|line| line.strip_prefix(name))
                .unwrap_or_default()
                .trim()
                .to_owned()
        };
        let mut body = vec![0; header("content-length:").parse().unwrap_or(0)];
        stream.read_exact(&mut body).ok()?;
        let probe = head[0].contains("/system/readiness");
        if !probe {
            keys.lock().unwrap().push(header("idempotency-key:"));
        }
        let status = if probe { 200 } else { response? };
        stream
            .get_mut()
            .write_all(format!("HTTP/1.1 {status} X\r\nContent-Length: 0\r\n\r\n").as_bytes())
            .ok()?;
    }
}

/// The status of a write whose body comes some time after its head.
fn delayed_body_status(balancer: &Balancer, bad: &FakeNode) -> u16 {
    let mut stream = std::net::TcpStream::connect(&balancer.address).unwrap();
    let seen = bad.keys.lock().unwrap().len();
    write!(stream, "POST /plugins/restapi/v1/users HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\nConnection: close\r\n\r\n").unwrap();
    // Long enough for the balancer to forward the head. It must not do so, or it could not repeat
    // the request.
    for _ in 0..10 {
        thread::sleep(POLL_INTERVAL);
        assert_eq!(bad.keys.lock().unwrap().len(), seen);
    }
    stream.write_all(b"{}").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
        .split(' ')
        .nth(1)
        .and_then(|status| status.parse().ok())
        .unwrap()
}

#[test]
#[ignore = "needs HAProxy"]
fn a_write_without_a_response_is_retried_at_another_node_with_the_same_key() {
    let Some(program) = haproxy() else { return };
    for bad in [Some(503), None] {
        let (bad, good) = (FakeNode::start(bad), FakeNode::start(Some(201)));
        let balancer = Balancer::start(&program, [&bad.address, &good.address, &bad.address]);
        balancer.until("/plugins/restapi/v1/users", |status| status == 201);
        bad.keys.lock().unwrap().clear();
        good.keys.lock().unwrap().clear();
        for _ in 0..6 {
            assert_eq!(balancer.client().body("POST", "/users", "{}").status, 201);
        }
        assert_eq!(delayed_body_status(&balancer, &bad), 201);
        assert_eq!(
            balancer
                .client()
                .header("Idempotency-Key", "mine")
                .body("PUT", "/users/ann", "{}")
                .status,
            201
        );
        let (tried, done) = (
            bad.keys.lock().unwrap().clone(),
            good.keys.lock().unwrap().clone(),
        );
        assert_eq!((done.len(), done[7].as_str()), (8, "mine"));
        assert!(
            !tried.is_empty() && tried.iter().all(|key| done.contains(key)),
            "{tried:?} {done:?}"
        );
        assert!(
            done.iter().all(|key| !key.is_empty())
                && done.iter().collect::<std::collections::BTreeSet<_>>().len() == 8,
            "{done:?}"
        );
    }
}

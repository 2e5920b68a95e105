//! A large directory of users: memory, writes, restart, and listing.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster_tests::browser::Browser;
use cluster_tests::node::{DOMAIN, Node};
use cluster_tests::rest::BASE;
use hearth_actors::Actors;
use hearth_base::clock::Timestamp;
use hearth_base::config::Store;
use hearth_base::jid::{Domain, Localpart};
use hearth_base::secrets::{Credential, Verifier};
use hearth_cluster::{OpenraftGroup, Proposer};
use hearth_raft as raft;
use hearth_state::budget::Budget;
use hearth_state::users::{Command as User, NewUser};
use hearth_state::{Authority, Command, Proposal, Reply, RequestId};
use measurement::load::{Load, interleave};
use measurement::table::{Table, Target};
use uuid::Uuid;

use super::reads::basic;
use super::writes;
use crate::plan::Plan;
use crate::support::scratch_dir;

const FEW: usize = 1000;
const LISTED: usize = 100_000;
/// Users per log entry while filling.
const BATCH: usize = 1000;

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let (few, many) = (scratch.path().join("few"), scratch.path().join("many"));
    fill(&few, FEW);
    list(&scratch.path().join("listed"), table);
    let begin = Instant::now();
    fill(&many, plan.users);
    eprintln!(
        "filled with {} users in {:.1} s",
        plan.users,
        begin.elapsed().as_secs_f64()
    );
    let begin = Instant::now();
    let large = Node::start_on(&many);
    let users = plan.users;
    table.figure(
        &format!("{users} users: restart to ready"),
        begin.elapsed().as_secs_f64(),
        " s",
        Target::AtMost(10.0),
    );
    table.figure(
        &format!("{users} users: resident memory"),
        mebibytes(large.pid(), "VmRSS"),
        " MiB",
        Target::None,
    );
    console(&large, users, table);
    let small = Node::start_on(&few);
    writes::prepare(&small);
    writes::prepare(&large);
    let loads = [&large, &small].map(|node| Load::open(node.server(), 64, writes::property(0)));
    let [a, b] = interleave(loads, plan.rounds);
    table.versus(
        &format!("{users} users: p50 of a write, 64 connections"),
        a,
        (&format!("{FEW} users"), b),
        f64::from(a.p50) / f64::from(b.p50),
        Target::AtMost(1.2),
    );
}

/// Pages of the console.
fn console(node: &Node, users: usize, table: &mut Table) {
    let mut browser = Browser::logged_in(node);
    for (what, page) in [
        ("first page", "users"),
        ("a search by name prefix", "users?find=user04"),
    ] {
        browser.page(page);
        let begin = Instant::now();
        browser.page(page);
        let what = format!("{users} users in the console: {what}");
        table.figure(&what, ms(begin.elapsed()), " ms", Target::AtMost(50.0));
    }
}

/// Measures listing users: time to first byte and additional memory.
fn list(dir: &Path, table: &mut Table) {
    fill(dir, LISTED);
    let node = Node::start_on(dir);
    let _ = node.client().get("/users/admin");
    let before = mebibytes(node.pid(), "VmRSS");
    // Resets the peak resident set size.
    let _ = fs::write(format!("/proc/{}/clear_refs", node.pid()), "5");
    let mut stream = TcpStream::connect(&node.address).expect("it listens");
    let begin = Instant::now();
    write!(stream, "GET {BASE}/users HTTP/1.1\r\nHost: bench\r\nConnection: close\r\nAccept: application/json\r\nAuthorization: {}\r\n\r\n", basic())
        .expect("it reads");
    let mut buffer = vec![0; 64 * 1024];
    let mut total = stream.read(&mut buffer).expect("an answer");
    let first = begin.elapsed();
    assert!(buffer.starts_with(b"HTTP/1.1 200"), "the list was refused");
    loop {
        match stream.read(&mut buffer).expect("an answer") {
            0 => break,
            n => total += n,
        }
    }
    let all = begin.elapsed();
    let extra = mebibytes(node.pid(), "VmHWM") - before;
    table.figure(
        &format!("GET /users over {LISTED}: first byte (with the one slow login)"),
        ms(first),
        " ms",
        Target::AtMost(50.0),
    );
    table.figure(
        &format!(
            "GET /users over {LISTED}: all {:.1} MiB",
            total as f64 / 1048576.0
        ),
        ms(all),
        " ms",
        Target::None,
    );
    table.figure(
        &format!("GET /users over {LISTED}: extra memory"),
        extra,
        " MiB",
        Target::AtMost(64.0),
    );
}

fn ms(span: Duration) -> f64 {
    span.as_secs_f64() * 1000.0
}

/// A line of `/proc/PID/status`.
pub(crate) fn mebibytes(pid: u32, what: &str) -> f64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("a status");
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix(what))
        .expect("such a line");
    let digits: String = line.chars().filter(char::is_ascii_digit).collect();
    digits.parse::<f64>().expect("a number") / 1024.0
}

/// Creates a data directory with this many users. They are written through the Raft log, but with
/// fake verifiers to avoid hashing.
pub(crate) fn fill(dir: &Path, users: usize) {
    with_log(dir, async |log| {
        for first in (0..users).step_by(BATCH) {
            let batch = (first..users.min(first + BATCH)).map(user).collect();
            log.write(Command::Users(User::Create(batch))).await;
        }
    });
}

/// The log of a node that does not serve.
pub(crate) struct Log {
    proposer: Proposer,
    domain: Domain,
}

impl Log {
    /// Writes a command that must be accepted, and waits until it is applied.
    pub(crate) async fn write(&self, command: Command) -> Reply {
        let proposal = Proposal {
            id: Some(RequestId(Uuid::new_v4())),
            fingerprint: None,
            at: Timestamp::now(),
            domain: self.domain.clone(),
            audit: None,
            command,
            precondition: None,
            authority: Authority::Full,
            quotas: Default::default(),
            credential: None,
        };
        self.proposer
            .propose_within(Budget::ADMINISTRATIVE, proposal)
            .await
            .expect("the log takes it")
            .expect("the state takes it")
    }
}

/// Writes to the log of a data directory, creating the directory if necessary.
pub(crate) fn with_log(dir: &Path, write: impl AsyncFnOnce(&Log)) {
    if !dir.exists() {
        // A real first start sets up the administrator, the secret and the domain.
        assert!(Node::start_on(dir).stop().success());
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        let actors = Arc::new(Actors::start().expect("actors"));
        let store = Store::default();
        let views = actors.views();
        let node = raft::open(dir, None, &store, actors, raft::StartMode::Standalone)
            .await
            .expect("the directory opens");
        let log = Log {
            proposer: Proposer::new(OpenraftGroup::standalone(node.clone()), views),
            domain: Domain::parse(DOMAIN).expect("a domain"),
        };
        write(&log).await;
        node.close().await.expect("it closes");
    });
}

fn user(n: usize) -> NewUser {
    let given = format!("user{n:07}");
    let bytes = |salt: usize| (n ^ salt).wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes();
    let some = |first: usize, size: usize| {
        (first..first + 4)
            .flat_map(bytes)
            .take(size)
            .collect::<Vec<u8>>()
    };
    let credential = |first, size| {
        Credential::new(
            &some(first, 16),
            4096,
            &some(first + 4, size),
            &some(first + 8, size),
        )
    };
    let verifier = Verifier::new(
        credential(1, 20).expect("a credential"),
        credential(13, 32).ok(),
    );
    NewUser {
        username: Localpart::parse(&given).expect("a name"),
        name: Some(format!("User Number {n}").into()),
        email: Some(format!("{given}@example.org").into()),
        verifier,
        properties: vec![
            ("team".into(), format!("team {}", n % 100)),
            ("site".into(), format!("site {}", n % 7)),
        ],
        raw_username: given,
    }
}

//! Benchmarks backups of a large node: time, memory, and the effect on concurrent writes.

use std::path::Path;
use std::process::{Child, Command as Process, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster_tests::node::{DOMAIN, Node, binary};
use hearth_base::clock::Timestamp;
use hearth_base::jid::Jid;
use hearth_state::messages::{Command as Messages, Handling, NewMessage};
use hearth_state::nodes::Command as Nodes;
use hearth_state::sessions::{Activity, Command as Sessions, NewSession, Presence};
use hearth_state::{Command, Reply};
use measurement::load::{Load, SLICE, WARM_UP};
use measurement::stats::Summary;
use measurement::table::{Table, Target};
use measurement::usage;
use uuid::Uuid;

use super::million_users::{Log, fill, mebibytes, with_log};
use super::writes;
use crate::plan::Plan;
use crate::support::scratch_dir;

/// Messages in one log entry.
const BATCH_SIZE: usize = 256;
const CONNECTIONS: usize = 64;

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let (data, file) = (scratch.path().join("data"), scratch.path().join("backup"));
    fill(&data, plan.users);
    with_log(&data, async |log| write_messages(log, plan.messages).await);
    let size = format!("{} users, {} messages", plan.users, plan.messages);
    let node = Node::start_on(&data);
    let before = mebibytes(node.pid(), "VmRSS");
    // Resets the peak resident set size.
    let _ = std::fs::write(format!("/proc/{}/clear_refs", node.pid()), "5");
    let (time, memory) = measure_process(back_up(&data, &file));
    let extra = mebibytes(node.pid(), "VmHWM") - before;
    let mut row = |what: &str, figure, unit, target| {
        table.figure(&format!("{size}: {what}"), figure, unit, target);
    };
    row("backup", time, " s", Target::None);
    row(
        "backup: extra memory of the node",
        extra,
        " MiB",
        Target::AtMost(64.0),
    );
    row(
        "backup: memory of the command",
        memory,
        " MiB",
        Target::AtMost(64.0),
    );
    let length = std::fs::metadata(&file).expect("a backup").len();
    row(
        "backup: size",
        length as f64 / 1048576.0,
        " MiB",
        Target::None,
    );
    let restored = scratch.path().join("restored");
    let (time, memory) = measure_process(hearth(&["restore", "--data-dir"], &restored, &file));
    row("restore", time, " s", Target::None);
    row("restore: memory", memory, " MiB", Target::None);
    measure_concurrent_writes(plan, &node, table);
}

/// Alternately measures writes with and without a running backup.
fn measure_concurrent_writes(plan: &Plan, node: &Node, table: &mut Table) {
    writes::prepare(node);
    let mut load = Load::open(node.server(), CONNECTIONS, writes::property(0));
    load.run(WARM_UP);
    let (mut without, mut with) = (Vec::new(), Vec::new());
    for _ in 0..plan.rounds {
        without.push(load.run(SLICE));
        let mut backup = back_up(node.data(), Path::new("/dev/null"));
        load.run(WARM_UP);
        with.push(load.run(SLICE));
        let is_running = backup.try_wait().expect("a status").is_none();
        assert!(is_running, "the backup is too short to be measured");
        backup.kill().expect("it runs");
        backup.wait().expect("it ends");
    }
    let (without, with) = (Summary::of(&without), Summary::of(&with));
    table.versus(
        &format!("property PUT, {CONNECTIONS} connections, while a backup is made"),
        with,
        ("without", without),
        with.rate / without.rate,
        Target::AtLeast(0.9),
    );
}

pub(crate) fn hearth(words: &[&str], data: &Path, file: &Path) -> Child {
    let mut command = Process::new(binary());
    command.args(words).arg(data).arg(file);
    let process = command.stdout(Stdio::null()).spawn();
    process.expect("hearth starts")
}

fn back_up(data: &Path, file: &Path) -> Child {
    hearth(&["backup", "--data-dir"], data, file)
}

/// Waits for a process. Returns its run time in seconds and its peak memory in MiB.
pub(crate) fn measure_process(mut process: Child) -> (f64, f64) {
    let (since, mut memory) = (Instant::now(), 0_f64);
    loop {
        let status = process.try_wait().expect("a status");
        if let Some(status) = status {
            assert!(status.success());
            return (since.elapsed().as_secs_f64(), memory);
        }
        memory = memory.max(usage::memory(process.id()) as f64 / 1048576.0);
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Archives a conversation between two sessions, without real connections.
async fn write_messages(log: &Log, messages: usize) {
    let node = Uuid::new_v4();
    let up = Nodes::Up {
        node,
        host: "bench".into(),
        address: None,
    };
    let incarnation = number(log.write(Command::Nodes(up)).await);
    let jid = |name: &str| Jid::parse(&format!("{name}@{DOMAIN}/bench")).expect("a JID");
    let (from, to) = (jid("user0000000"), jid("user0000001"));
    let mut serials = Vec::new();
    for jid in [&from, &to] {
        let open = Sessions::Open(NewSession {
            jid: jid.clone(),
            node,
            incarnation,
            stream: 1,
            address: None,
            secure: true,
            anonymous: false,
            replace: true,
            limit: 1,
            carbons: false,
            device: None,
            login_token: None,
            account_created: None,
        });
        let serial = number(log.write(Command::Sessions(open)).await);
        let presence = Presence {
            available: true,
            ..Presence::default()
        };
        let presence = Sessions::Presence {
            jid: jid.clone(),
            serial,
            presence,
        };
        log.write(Command::Sessions(presence)).await;
        serials.push(serial);
    }
    for first in (0..messages).step_by(BATCH_SIZE) {
        let end = messages.min(first + BATCH_SIZE);
        let message = |n: usize| NewMessage {
            number: n as u64 + 1,
            to: to.clone(),
            stanza: Arc::from(format!(
                "<message type='chat' id='{n}'><body>The tea is ready, and so are {n} biscuits.</body></message>"
            )),
            handling: Handling {
                is_chat: true,
                has_body: true,
                ..Handling::default()
            },
            room: None,
        };
        let send = Messages::Send {
            from: from.clone(),
            serial: serials[0],
            messages: (first..end).map(message).collect(),
            history: 0,
        };
        log.write(Command::Messages(send)).await;
        let confirmed = Activity {
            jid: to.clone(),
            serial: serials[1],
            active: Timestamp::now(),
            confirmed: end as u64,
        };
        log.write(Command::Sessions(Sessions::Touch(vec![confirmed])))
            .await;
    }
    let down = Nodes::Down { node, incarnation };
    log.write(Command::Nodes(down)).await;
}

fn number(reply: Reply) -> u64 {
    match reply {
        Reply::Number(number) => number,
        other => panic!("{other:?} instead of a number"),
    }
}

//! The least that one durable write through a follower costs on this machine.
//!
//! Threads exchange Raft's messages over loopback TCP and sync a file, and do nothing else: no HTTP,
//! TLS, encoding or state. The files do not grow, so a sync writes no metadata.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::{Duration, Instant};

use measurement::load::Generator;
use measurement::stats::Slice;
use measurement::usage::Usage;

/// Stands for every message and log entry.
const RECORD: [u8; 256] = [1; 256];

/// An operation that one caller repeats. Its threads end when it is dropped.
pub(super) struct Floor(Box<dyn FnMut() -> io::Result<()>>);

impl Floor {
    /// One write and `fdatasync` in `dir`.
    pub(super) fn sync(dir: &Path) -> io::Result<Self> {
        let log = tempfile::tempfile_in(dir)?;
        Ok(Self(Box::new(move || persist(&log))))
    }

    /// Two network hops.
    pub(super) fn round_trip() -> io::Result<Self> {
        let (to_server, to_caller) = connection()?;
        serve(move || receive(&to_caller).and_then(|()| send(&to_caller)));
        Ok(Self::calling(to_server))
    }

    /// Four hops and one sync in sequence. All three nodes sync at the same time.
    pub(super) fn replicated_write(dir: &Path) -> io::Result<Self> {
        let (caller_to_entry, entry_to_caller) = connection()?;
        let (entry_to_leader, leader_to_entry) = connection()?;
        let (other_to_leader, leader_to_other) = connection()?;
        let log = tempfile::tempfile_in(dir)?;
        serve(move || {
            receive(&entry_to_caller)?;
            send(&entry_to_leader)?;
            follow(&entry_to_leader, &log)?;
            receive(&entry_to_leader)?;
            send(&entry_to_caller)
        });
        let log = tempfile::tempfile_in(dir)?;
        serve(move || follow(&other_to_leader, &log));
        let log = tempfile::tempfile_in(dir)?;
        serve(move || {
            receive(&leader_to_entry)?;
            send(&leader_to_entry)?;
            send(&leader_to_other)?;
            persist(&log)?;
            // With this notice the entry node commits, so nobody waits for the acknowledgements.
            send(&leader_to_entry)?;
            receive(&leader_to_entry)?;
            receive(&leader_to_other)
        });
        Ok(Self::calling(caller_to_entry))
    }

    fn calling(server: TcpStream) -> Self {
        Self(Box::new(move || {
            send(&server).and_then(|()| receive(&server))
        }))
    }
}

impl Generator for Floor {
    fn slice(&mut self, span: Duration) -> Slice {
        let usage = || Usage::of(std::process::id());
        let (before, begin) = (usage(), Instant::now());
        let mut latencies = Vec::new();
        while begin.elapsed() < span {
            let started = Instant::now();
            self.0().expect("the disk and loopback work");
            latencies.push(u32::try_from(started.elapsed().as_micros()).unwrap_or(u32::MAX));
        }
        Slice {
            latencies,
            span: begin.elapsed(),
            usage: usage() - before,
        }
    }
}

/// Repeats `step` on a new thread until a connection is closed.
fn serve(mut step: impl FnMut() -> io::Result<()> + Send + 'static) {
    std::thread::spawn(move || while step().is_ok() {});
}

/// Receives an entry, and acknowledges it once it is durable.
fn follow(leader: &TcpStream, log: &File) -> io::Result<()> {
    receive(leader)?;
    persist(log)?;
    send(leader)
}

fn persist(log: &File) -> io::Result<()> {
    log.write_all_at(&RECORD, 0)?;
    log.sync_data()
}

fn send(mut stream: &TcpStream) -> io::Result<()> {
    stream.write_all(&RECORD)
}

fn receive(mut stream: &TcpStream) -> io::Result<()> {
    stream.read_exact(&mut [0; RECORD.len()])
}

/// Both ends of a new connection.
fn connection() -> io::Result<(TcpStream, TcpStream)> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let client = TcpStream::connect(listener.local_addr()?)?;
    let (server, _) = listener.accept()?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    Ok((client, server))
}

//! Adds the latencies of a production network and disk to servers on one machine.
//!
//! Neither needs root, or a kernel with netem or dm-delay.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{fs, thread};

const ROUND_TRIP: Duration = Duration::from_millis(1);
const SYNC: Duration = Duration::from_millis(1);
const CHUNK_BYTES: usize = 64 * 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Latency {
    /// Whatever loopback and the local disk have.
    Local,
    /// 1 ms more for each round trip between nodes.
    Network,
    /// That, and 1 ms more for each sync.
    Production,
}

impl Latency {
    /// The program to run in place of `program`. It has the same arguments and process id.
    pub(crate) fn program(self, program: &Path, dir: &Path) -> PathBuf {
        if self != Self::Production {
            return program.to_owned();
        }

        let script = format!(
            "#!/bin/sh\nexec python3 '{}/slow_sync.py' {} '{}' \"$@\"\n",
            env!("CARGO_MANIFEST_DIR"),
            SYNC.as_secs_f64(),
            program.display()
        );
        let path = dir.join(program.file_name().expect("a program has a name"));
        fs::write(&path, script).expect("a script");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("its mode");
        path
    }

    /// The address at which peers reach a node that listens at `address`.
    pub(crate) fn advertised(self, address: &str) -> String {
        if self == Self::Local {
            return address.to_owned();
        }

        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let advertised = listener.local_addr().expect("its address").to_string();
        let address = address.to_owned();
        thread::spawn(move || {
            for peer in listener.incoming().flatten() {
                // If the node is not up yet, the peer sees a closed connection and tries again.
                let _ = TcpStream::connect(&address).and_then(|node| {
                    forward(&peer, &node)?;
                    forward(&node, &peer)
                });
            }
        });
        advertised
    }
}

/// Forwards one direction in the background. Chunks are delayed independently, so the throughput is not limited.
///
/// It uses threads, because tokio rounds its timers up to whole milliseconds.
fn forward(from: &TcpStream, to: &TcpStream) -> io::Result<()> {
    let mut from = from.try_clone()?;
    let mut to = to.try_clone()?;
    to.set_nodelay(true)?;
    let (sender, in_flight) = mpsc::channel();

    thread::spawn(move || {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            let arrival = Instant::now() + ROUND_TRIP / 2;
            if sender.send((arrival, buffer[..length].to_vec())).is_err() {
                break;
            }
        }
    });

    thread::spawn(move || {
        for (arrival, chunk) in in_flight {
            thread::sleep(arrival.saturating_duration_since(Instant::now()));
            if to.write_all(&chunk).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    });
    Ok(())
}

//! Closed-loop load: each connection sends its next request when it has the response to the last
//! one.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster_tests::http::Connection;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

use crate::stats::{Slice, Summary};
use crate::usage::Usage;

/// Builds the `n`th request of a connection.
pub type RequestFactory = Arc<dyn Fn(usize, u64) -> Vec<u8> + Send + Sync>;

/// How long a load runs before measuring starts.
pub const WARM_UP: Duration = Duration::from_secs(1);
/// How long one slice of a load takes.
pub const SLICE: Duration = Duration::from_secs(1);

struct Client {
    number: usize,
    sent: u64,
    connection: Connection,
    accepted_statuses: RangeInclusive<u16>,
}

/// A number of connections to one server.
pub struct Load {
    runtime: Runtime,
    pid: u32,
    clients: Vec<Client>,
    make: RequestFactory,
}

impl Load {
    /// Connects to a server, given its address and process id.
    pub fn open((address, pid): (&str, u32), connections: usize, make: RequestFactory) -> Self {
        let runtime = Builder::new_current_thread()
            .enable_all()
            .build()
            .expect("a runtime");
        let client = async |number| Client {
            number,
            sent: 0,
            connection: Connection::open(address).await.expect("the server listens"),
            accepted_statuses: 200..=299,
        };
        let clients = runtime.block_on(async {
            let mut clients = Vec::new();
            for number in 0..connections {
                clients.push(client(number).await);
            }
            clients
        });
        Self {
            runtime,
            pid,
            clients,
            make,
        }
    }

    /// Requires this status of every response, instead of any success.
    #[must_use]
    pub fn expect_status(mut self, status: u16) -> Self {
        for client in &mut self.clients {
            client.accepted_statuses = status..=status;
        }
        self
    }

    /// Loads the server for `span`. Every response must be a success.
    pub fn run(&mut self, span: Duration) -> Slice {
        let (clients, make, pid) = (
            std::mem::take(&mut self.clients),
            Arc::clone(&self.make),
            self.pid,
        );
        let (slice, clients) = self.runtime.block_on(async move {
            let (begin, before) = (Instant::now(), Usage::of(pid));
            let mut tasks = JoinSet::new();
            for client in clients {
                tasks.spawn(drive(client, Arc::clone(&make), begin + span));
            }
            let (mut clients, mut latencies) = (Vec::new(), Vec::new());
            while let Some(done) = tasks.join_next().await {
                let (client, mut taken) = done.expect("no client panics");
                clients.push(client);
                latencies.append(&mut taken);
            }
            (
                Slice {
                    latencies,
                    span: begin.elapsed(),
                    usage: Usage::of(pid) - before,
                },
                clients,
            )
        });
        self.clients = clients;
        slice
    }
}

async fn drive(mut client: Client, make: RequestFactory, end: Instant) -> (Client, Vec<u32>) {
    let mut latencies = Vec::new();
    loop {
        let request = make(client.number, client.sent);
        client.sent += 1;
        let begin = Instant::now();
        let response = client.connection.send(&request).await.expect("an answer");
        let now = Instant::now();
        assert!(
            client.accepted_statuses.contains(&response.status),
            "{} to {}",
            response.status,
            String::from_utf8_lossy(&request)
        );
        latencies.push(u32::try_from((now - begin).as_micros()).unwrap_or(u32::MAX));
        if now >= end {
            return (client, latencies);
        }
    }
}

/// A source of load that can run in slices.
pub trait Generator {
    /// Loads the server for `span`.
    fn slice(&mut self, span: Duration) -> Slice;
}

impl Generator for Load {
    fn slice(&mut self, span: Duration) -> Slice {
        self.run(span)
    }
}

impl Generator for &mut dyn Generator {
    fn slice(&mut self, span: Duration) -> Slice {
        (**self).slice(span)
    }
}

/// Runs the loads alternately and returns a summary of each.
pub fn interleave<const N: usize>(mut loads: [impl Generator; N], rounds: usize) -> [Summary; N] {
    for load in &mut loads {
        load.slice(WARM_UP);
    }
    let mut slices = [const { Vec::new() }; N];
    for _ in 0..rounds {
        for (load, slices) in loads.iter_mut().zip(&mut slices) {
            slices.push(load.slice(SLICE));
        }
    }
    slices.map(|slices| Summary::of(&slices))
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;

    /// Sends one request to a server that answers with this status, or closes the connection.
    fn run_against(status: Option<u16>) -> std::thread::Result<Slice> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            stream.read_exact(&mut [0]).unwrap();
            if let Some(status) = status {
                write!(stream, "HTTP/1.1 {status} \r\n\r\n").unwrap();
            }
        });
        let request: RequestFactory = Arc::new(|_, _| vec![b'?']);
        let mut load = Load::open((&address, std::process::id()), 1, request);
        std::thread::spawn(move || load.run(Duration::ZERO)).join()
    }

    #[test]
    fn a_refused_or_unanswered_request_fails_the_benchmark() {
        assert_eq!(run_against(Some(200)).unwrap().latencies.len(), 1);
        assert!(run_against(Some(503)).is_err());
        assert!(run_against(None).is_err());
    }
}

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
/// How long the last responses of a slice may take.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(120);

struct Client {
    number: usize,
    address: String,
    sent: u64,
    /// `None` if a failed request ends the benchmark.
    failed: Option<u64>,
    connection: Connection,
    accepted_statuses: RangeInclusive<u16>,
}

impl Client {
    async fn fail(&mut self, request: &[u8], outcome: String) {
        let Some(failed) = &mut self.failed else {
            panic!("{outcome} to {}", String::from_utf8_lossy(request));
        };
        *failed += 1;

        // A server may close the connection after an error, which would fail the next request too.
        let connection = Connection::open(&self.address).await;
        self.connection = connection.expect("the server still listens");
    }
}

/// A number of connections to one server, or to the nodes of a cluster.
pub struct Load {
    runtime: Runtime,
    pid: Option<u32>,
    clients: Vec<Client>,
    make: RequestFactory,
}

impl Load {
    /// Connects to a server, given its address and process id.
    pub fn open((address, pid): (&str, u32), connections: usize, make: RequestFactory) -> Self {
        Self {
            pid: Some(pid),
            ..Self::spread(&[address], connections, make)
        }
    }

    /// Spreads the connections evenly over `addresses`. The slices have no resource usage.
    pub fn spread(addresses: &[&str], connections: usize, make: RequestFactory) -> Self {
        let runtime = Builder::new_current_thread()
            .enable_all()
            .build()
            .expect("a runtime");
        let client = async |number, address: &str| Client {
            number,
            address: address.to_owned(),
            sent: 0,
            failed: None,
            connection: Connection::open(address).await.expect("the server listens"),
            accepted_statuses: 200..=299,
        };
        let clients = runtime.block_on(async {
            let mut clients = Vec::new();
            for number in 0..connections {
                clients.push(client(number, addresses[number % addresses.len()]).await);
            }
            clients
        });
        Self {
            runtime,
            pid: None,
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

    /// Counts refused and unanswered requests, which would otherwise end the benchmark.
    #[must_use]
    pub fn count_failures(mut self) -> Self {
        for client in &mut self.clients {
            client.failed = Some(0);
        }
        self
    }

    /// The number of requests so far.
    pub fn sent(&self) -> u64 {
        self.clients.iter().map(|client| client.sent).sum()
    }

    /// The number of requests that have failed so far.
    pub fn failed(&self) -> u64 {
        self.clients.iter().filter_map(|client| client.failed).sum()
    }

    /// Loads the server for `span`. Every response must be a success, unless failures are counted.
    pub fn run(&mut self, span: Duration) -> Slice {
        let (clients, make, pid) = (
            std::mem::take(&mut self.clients),
            Arc::clone(&self.make),
            self.pid,
        );
        let usage = move || pid.map(Usage::of).unwrap_or_default();
        let run = async move {
            let (begin, before) = (Instant::now(), usage());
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
                    usage: usage() - before,
                },
                clients,
            )
        };

        let bounded = async { tokio::time::timeout(span + RESPONSE_TIMEOUT, run).await };
        let (slice, clients) = self.runtime.block_on(bounded).expect("the server responds");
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
        let response = client.connection.send(&request).await;
        let now = Instant::now();

        match response {
            Ok(response) if client.accepted_statuses.contains(&response.status) => {}
            Ok(response) => client.fail(&request, response.status.to_string()).await,
            Err(error) => client.fail(&request, error.to_string()).await,
        }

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

    #[test]
    fn a_load_that_counts_failures_continues_on_a_new_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        std::thread::spawn(move || {
            for response in ["HTTP/1.1 500 \r\n\r\n", "", "HTTP/1.1 200 \r\n\r\n"] {
                let (mut stream, _) = listener.accept().unwrap();
                stream.read_exact(&mut [0]).unwrap();
                stream.write_all(response.as_bytes()).unwrap();
            }
        });
        let request: RequestFactory = Arc::new(|_, _| vec![b'?']);
        let mut load = Load::spread(&[&address], 1, request).count_failures();

        for _ in 0..3 {
            load.run(Duration::ZERO);
        }

        assert_eq!((load.sent(), load.failed()), (3, 2));
    }
}

//! A client that retries at other nodes with the same idempotency key, until it gets a response or
//! times out.

use std::io;
use std::time::{Duration, Instant};

use tokio::time::timeout;

use super::entities::{EntityKind, ResponseClass};
use crate::history::{Action, Outcome};
use crate::http::{Connection, request};
use crate::node::SECRET;
use crate::rest::Response;
use crate::rng::SeededRng;

/// The timeout for one attempt.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(4);

/// How long a client retries.
pub const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause before a retry.
const RETRY_DELAY: Duration = Duration::from_millis(30);

/// A client with one connection per node, reused until it fails.
pub struct Client {
    addresses: Vec<String>,
    connections: Vec<Option<Connection>>,
    pub rng: SeededRng,
}

/// The result of a request.
pub struct RequestResult {
    /// `None` if it certainly had no effect and returned nothing.
    pub outcome: Option<Outcome>,
    /// The nodes that the request was sent to, in order.
    pub via: Vec<usize>,
    /// A response that a correct server never gives.
    pub unexpected: Option<String>,
}

impl RequestResult {
    /// Records the result of an attempt. Returns whether the request is finished.
    fn record(&mut self, attempt: Result<ResponseClass, AttemptError>) -> bool {
        let (outcome, unexpected) = match attempt {
            Err(AttemptError::Unsent) => return false,
            Err(AttemptError::Broken) | Ok(ResponseClass::Retry) => (Outcome::Unknown, None),
            Ok(ResponseClass::Outcome(outcome)) => (outcome, None),
            Ok(ResponseClass::Unexpected(what)) => (Outcome::Unknown, Some(what)),
        };
        self.outcome = Some(outcome);
        self.unexpected = unexpected;
        outcome != Outcome::Unknown || self.unexpected.is_some()
    }
}

/// Why an attempt got no response.
enum AttemptError {
    /// The request was not sent.
    Unsent,
    /// The node may have received it.
    Broken,
}

impl Client {
    pub fn new(addresses: &[String], rng: SeededRng) -> Self {
        let connections = addresses.iter().map(|_| None).collect();
        Self {
            addresses: addresses.to_vec(),
            connections,
            rng,
        }
    }

    /// Sends a request to a random node, then to the following ones until there is a response.
    pub async fn execute(
        &mut self,
        kind: EntityKind,
        name: &str,
        action: Action,
        key: &str,
    ) -> RequestResult {
        let asked = kind.request(name, action);
        let mut headers = vec![
            ("Authorization", SECRET),
            ("Accept", "application/json"),
            ("Content-Type", "application/json"),
        ];
        if action != Action::Get {
            headers.push(("Idempotency-Key", key));
        }
        let bytes = request(asked.method, &asked.target, &headers, &asked.body);
        self.send_with_retries(&bytes, action, |response| kind.classify(action, response))
            .await
    }

    async fn send_with_retries(
        &mut self,
        bytes: &[u8],
        action: Action,
        meaning: impl Fn(&Response) -> ResponseClass,
    ) -> RequestResult {
        let since = Instant::now();
        let mut result = RequestResult {
            outcome: None,
            via: Vec::new(),
            unexpected: None,
        };
        let mut node = self
            .rng
            .pick(&(0..self.addresses.len()).collect::<Vec<_>>());
        loop {
            result.via.push(node);
            let settled = result.record(
                self.attempt(node, bytes)
                    .await
                    .map(|response| meaning(&response)),
            );
            if settled || since.elapsed() > RETRY_TIMEOUT {
                // A read without a response constrains nothing.
                result.outcome = result
                    .outcome
                    .filter(|outcome| action != Action::Get || *outcome != Outcome::Unknown);
                return result;
            }
            node = (node + 1) % self.addresses.len();
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    async fn attempt(&mut self, node: usize, bytes: &[u8]) -> Result<Response, AttemptError> {
        let kept = self.connections[node].take();
        let mut connection = match kept {
            Some(connection) => connection,
            None => with_timeout(Connection::open(&self.addresses[node]))
                .await
                .map_err(|_| AttemptError::Unsent)?,
        };
        let response = with_timeout(connection.fetch(bytes))
            .await
            .map_err(|_| AttemptError::Broken)?;
        if response.header("connection") != Some("close") {
            self.connections[node] = Some(connection);
        }
        Ok(response)
    }
}

async fn with_timeout<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(RESPONSE_TIMEOUT, work)
        .await
        .map_err(io::Error::from)?
}

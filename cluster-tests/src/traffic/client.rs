//! A client that retries at other nodes with the same idempotency key, until it gets a response or
//! times out.

use std::io;
use std::time::{Duration, Instant};

use tokio::time::timeout;

use super::entities::{EntityKind, Meaning};
use crate::bench::http::{Connection, request};
use crate::dice::Dice;
use crate::history::{Act, Outcome};
use crate::node::SECRET;
use crate::rest::Response;

/// The timeout for one attempt.
pub const ANSWER: Duration = Duration::from_secs(4);

/// How long a client retries.
pub const GIVE_UP: Duration = Duration::from_secs(30);

/// The pause before a retry.
const BREATH: Duration = Duration::from_millis(30);

/// A client with one connection per node, reused until it fails.
pub struct Client {
    addresses: Vec<String>,
    connections: Vec<Option<Connection>>,
    pub dice: Dice,
}

/// The result of a request.
pub struct Told {
    /// `None` if it certainly had no effect and returned nothing.
    pub outcome: Option<Outcome>,
    /// The nodes that the request was sent to, in order.
    pub via: Vec<usize>,
    /// A response that a correct server never gives.
    pub surprise: Option<String>,
}

impl Told {
    /// Records the result of an attempt. Returns whether the request is finished.
    fn hear(&mut self, heard: Result<Meaning, Lost>) -> bool {
        let (outcome, surprise) = match heard {
            Err(Lost::Unsent) => return false,
            Err(Lost::Broken) | Ok(Meaning::Again) => (Outcome::Unknown, None),
            Ok(Meaning::Outcome(outcome)) => (outcome, None),
            Ok(Meaning::Surprise(what)) => (Outcome::Unknown, Some(what)),
        };
        self.outcome = Some(outcome);
        self.surprise = surprise;
        outcome != Outcome::Unknown || self.surprise.is_some()
    }
}

/// Why an attempt got no response.
enum Lost {
    /// The request was not sent.
    Unsent,
    /// The node may have received it.
    Broken,
}

impl Client {
    pub fn new(addresses: &[String], dice: Dice) -> Self {
        let connections = addresses.iter().map(|_| None).collect();
        Self {
            addresses: addresses.to_vec(),
            connections,
            dice,
        }
    }

    /// Sends a request to a random node, then to the following ones until there is a response.
    pub async fn ask(&mut self, kind: EntityKind, name: &str, act: Act, key: &str) -> Told {
        let asked = kind.request(name, act);
        let mut headers = vec![
            ("Authorization", SECRET),
            ("Accept", "application/json"),
            ("Content-Type", "application/json"),
        ];
        if act != Act::Get {
            headers.push(("Idempotency-Key", key));
        }
        let bytes = request(asked.method, &asked.target, &headers, &asked.body);
        self.insist(&bytes, act, |answer| kind.meaning(act, answer))
            .await
    }

    async fn insist(
        &mut self,
        bytes: &[u8],
        act: Act,
        meaning: impl Fn(&Response) -> Meaning,
    ) -> Told {
        let since = Instant::now();
        let mut told = Told {
            outcome: None,
            via: Vec::new(),
            surprise: None,
        };
        let mut node = self
            .dice
            .pick(&(0..self.addresses.len()).collect::<Vec<_>>());
        loop {
            told.via.push(node);
            let settled = told.hear(
                self.attempt(node, bytes)
                    .await
                    .map(|answer| meaning(&answer)),
            );
            if settled || since.elapsed() > GIVE_UP {
                // A read without a response constrains nothing.
                told.outcome = told
                    .outcome
                    .filter(|outcome| act != Act::Get || *outcome != Outcome::Unknown);
                return told;
            }
            node = (node + 1) % self.addresses.len();
            tokio::time::sleep(BREATH).await;
        }
    }

    async fn attempt(&mut self, node: usize, bytes: &[u8]) -> Result<Response, Lost> {
        let kept = self.connections[node].take();
        let mut connection = match kept {
            Some(connection) => connection,
            None => timely(Connection::open(&self.addresses[node]))
                .await
                .map_err(|_| Lost::Unsent)?,
        };
        let answer = timely(connection.fetch(bytes))
            .await
            .map_err(|_| Lost::Broken)?;
        if answer.header("connection") != Some("close") {
            self.connections[node] = Some(connection);
        }
        Ok(answer)
    }
}

async fn timely<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(ANSWER, work).await.map_err(io::Error::from)?
}

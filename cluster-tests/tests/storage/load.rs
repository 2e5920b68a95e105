//! Clients that write until the node dies, and then check its data.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cluster_tests::{Client, Node};

use super::support::SeededRng;

/// A client that writes to its own users. It tracks which changes were acknowledged and which is
/// pending.
pub(crate) struct Writer {
    name: String,
    rng: SeededRng,
    /// The number of its last write. Every field of the user gets this number.
    n: u64,
    value: u64,
    /// Users created in bulk that must exist, with the number of the write.
    batches: Vec<u64>,
    pending: Option<Write>,
    /// How many changes were acknowledged.
    pub acknowledged: u64,
}

#[derive(Clone, Debug)]
enum Write {
    /// Sets all fields of the user.
    Update(u64),
    /// Creates two users in one request.
    Create(u64),
    /// Deletes one user of the oldest pair and locks the other one out.
    Delete(u64, u64),
    Lock(u64, u64),
}

impl Write {
    fn key(&self, name: &str) -> String {
        match self {
            Self::Update(n) | Self::Create(n) | Self::Delete(n, _) | Self::Lock(n, _) => {
                format!("{name}-{n}")
            }
        }
    }
}

fn first(name: &str, n: u64) -> String {
    format!("{name}-b{n}-one")
}

fn second(name: &str, n: u64) -> String {
    format!("{name}-b{n}-two")
}

impl Writer {
    /// Creates the user.
    pub(crate) fn new(name: &str, rng: SeededRng, client: &Client) -> Self {
        let mut writer = Self {
            name: name.to_owned(),
            rng,
            n: 0,
            value: 0,
            batches: Vec::new(),
            pending: None,
            acknowledged: 1,
        };
        let user = writer.user(0, Some("secret"));
        client.body("POST", "/users", &user).assert_status(201);
        writer.n = 1;
        writer
    }

    fn user(&self, n: u64, password: Option<&str>) -> String {
        let password = password.map_or_else(String::new, |password| {
            format!(r#","password":"{password}""#)
        });
        format!(
            r#"{{"username":"{}","name":"{n}","email":"{n}@example.org","properties":[{{"key":"a","value":"{n}"}},{{"key":"b","value":"{n}"}}]{password}}}"#,
            self.name
        )
    }

    /// Writes until `stop` is set or the node dies.
    pub(crate) fn run(&mut self, client: &Client, stop: &AtomicBool) {
        while !stop.load(Ordering::Relaxed) {
            let write = self.choose();
            self.pending = Some(write.clone());
            match self.send(client, &write) {
                Ok(()) => self.done(),
                Err(()) => return,
            }
        }
    }

    fn choose(&mut self) -> Write {
        let n = self.n;
        self.n += 1;
        match self.rng.below(20) {
            0 => Write::Create(n),
            1 if !self.batches.is_empty() => Write::Delete(n, self.batches[0]),
            2 if !self.batches.is_empty() => Write::Lock(n, self.batches[0]),
            _ => Write::Update(n),
        }
    }

    /// Sends a write with its idempotency key. Fails the test if the response is not a success.
    /// Returns an error if there is no response.
    fn send(&self, client: &Client, write: &Write) -> Result<(), ()> {
        let client = client
            .clone()
            .header("Idempotency-Key", &write.key(&self.name));
        let (name, own) = (
            &self.name,
            format!("/plugins/restapi/v1/users/{}", self.name),
        );
        let json = |text: &str| Some(("application/json".to_owned(), text.to_owned()));
        let (method, path, body) = match write {
            Write::Update(n) => ("PUT", own, json(&self.user(*n, None))),
            Write::Create(n) => {
                let user = |name: String| format!(r#"{{"username":"{name}","password":"p"}}"#);
                let users = format!(
                    r#"{{"users":[{},{}]}}"#,
                    user(first(name, *n)),
                    user(second(name, *n))
                );
                ("POST", "/plugins/restapi/v1/users".to_owned(), json(&users))
            }
            Write::Delete(_, batch) => (
                "DELETE",
                format!("/plugins/restapi/v1/users/{}", first(name, *batch)),
                None,
            ),
            Write::Lock(_, batch) => (
                "POST",
                format!("/plugins/restapi/v1/lockouts/{}", second(name, *batch)),
                None,
            ),
        };
        let body = body
            .as_ref()
            .map(|(kind, text)| (kind.as_str(), text.as_bytes()));
        let response = client.try_absolute(method, &path, body).map_err(drop)?;
        assert!(
            response.status < 300,
            "{write:?}: {} {}",
            response.status,
            response.text()
        );
        Ok(())
    }

    fn done(&mut self) {
        match self.pending.take() {
            Some(Write::Update(n)) => self.value = n,
            Some(Write::Create(n)) => self.batches.push(n),
            Some(Write::Delete(_, batch)) => self.batches.retain(|n| *n != batch),
            Some(Write::Lock(..)) | None => {}
        }
        self.acknowledged += 1;
    }

    /// Expects every acknowledged change. A pending one must be applied completely or not at all.
    pub(crate) fn check(&self, client: &Client) {
        let client = client.clone().json();
        let found = client.get(&format!("/users/{}", self.name)).value();
        let n: u64 = found["name"].as_str().unwrap().parse().unwrap();
        let expected: serde_json::Value = serde_json::from_str(&self.user(n, None)).unwrap();
        assert_eq!(found, expected, "half a write");
        let in_flight = matches!(self.pending, Some(Write::Update(pending)) if pending == n);
        assert!(
            n == self.value || in_flight,
            "{}: {n} is there, {} was acknowledged, {:?} was in flight",
            self.name,
            self.value,
            self.pending
        );
        for batch in &self.batches {
            let deleting =
                matches!(self.pending, Some(Write::Delete(_, pending)) if pending == *batch);
            let exists = |name: String| client.get(&format!("/users/{name}")).status == 200;
            assert!(
                exists(first(&self.name, *batch)) || deleting,
                "batch {batch} of {} was acknowledged",
                self.name
            );
            assert!(
                exists(second(&self.name, *batch)),
                "batch {batch} of {} was acknowledged",
                self.name
            );
        }
        if let Some(Write::Create(n)) = self.pending {
            let status = |name: String| client.get(&format!("/users/{name}")).status;
            assert_eq!(
                status(first(&self.name, n)),
                status(second(&self.name, n)),
                "half a bulk creation"
            );
        }
    }

    /// Retries the pending request with the same idempotency key.
    pub(crate) fn retry(&mut self, client: &Client) {
        if let Some(write) = self.pending.clone() {
            self.send(client, &write).expect("a running node answers");
            self.done();
        }
    }
}

/// Several writers at once.
pub(crate) struct Load {
    pub writers: Vec<Writer>,
}

impl Load {
    /// Creates the writers and their users.
    pub(crate) fn new(writers: usize, rng: &mut SeededRng, node: &Node) -> Self {
        let client = node.client();
        Self {
            writers: (0..writers)
                .map(|i| Writer::new(&format!("w{i}"), rng.split(), &client))
                .collect(),
        }
    }

    /// Writes for a while, then calls `end` while the writers are still running.
    pub(crate) fn run<T>(&mut self, node: Node, time: Duration, end: impl FnOnce(Node) -> T) -> T {
        let (client, stop) = (node.client(), AtomicBool::new(false));
        std::thread::scope(|scope| {
            for writer in &mut self.writers {
                let (client, stop) = (&client, &stop);
                scope.spawn(move || writer.run(client, stop));
            }
            std::thread::sleep(time);
            let ended = end(node);
            stop.store(true, Ordering::Relaxed);
            ended
        })
    }

    /// See [`Writer::check`] and [`Writer::retry`].
    pub(crate) fn check_and_retry(&mut self, node: &Node) {
        let client = node.client();
        for writer in &mut self.writers {
            writer.check(&client);
            writer.retry(&client);
            writer.check(&client);
        }
    }

    /// How many changes were acknowledged.
    pub(crate) fn acknowledged(&self) -> u64 {
        self.writers.iter().map(|writer| writer.acknowledged).sum()
    }
}

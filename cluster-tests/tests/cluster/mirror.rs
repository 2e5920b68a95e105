//! A mirror of the users, built from one list and the change feed.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use cluster_tests::rest::retry_while_unavailable;
use cluster_tests::{Client, Cluster, SeededRng};
use serde_json::Value;

use crate::CONFIG;

struct Mirror {
    users: BTreeSet<String>,
    position: String,
    /// Index and number of the last event.
    last: (u64, u64),
}

impl Mirror {
    fn of(client: &Client) -> Self {
        let client = client.clone().header("If-None-Match", r#""""#);
        let list = retry_while_unavailable(|| client.get("/users"));
        Self {
            users: names(&list.value()),
            position: list.header("hearth-position").unwrap().to_owned(),
            last: (0, 0),
        }
    }

    /// Applies new changes. Returns the number of events.
    fn follow(&mut self, client: &Client, wait: u32) -> usize {
        let path = format!(
            "/hearth/v1/changes?types=users&after={}&wait={wait}&limit=7",
            self.position
        );
        // Killing a node interrupts its responses.
        let Ok(response) = client.try_absolute("GET", &path, None) else {
            return 0;
        };
        if response.status == 503 {
            return 0;
        }
        assert_eq!(response.status, 200, "{}", response.text());
        let found = response.value();
        self.position = found["next"].as_str().unwrap().to_owned();
        let events = found["events"].as_array().unwrap();
        events.iter().for_each(|event| self.apply(event));
        events.len()
    }

    fn apply(&mut self, event: &Value) {
        let id = event["id"].as_str().unwrap();
        let mut parts = id.split('-').skip(1).map(|part| part.parse().unwrap());
        let sequence = (parts.next().unwrap(), parts.next().unwrap());
        assert!(sequence > self.last, "{id} comes after {:?}", self.last);
        self.last = sequence;
        let name = event["subject"].as_str().unwrap();
        let name = name.strip_prefix("users/").unwrap().to_owned();
        let fits = match event["type"].as_str().unwrap() {
            "users.created" => self.users.insert(name),
            "users.deleted" => self.users.remove(&name),
            _ => self.users.contains(&name),
        };
        assert!(fits, "an event is missing or doubled before {event}");
    }
}

fn names(list: &Value) -> BTreeSet<String> {
    let users = list["users"].as_array().unwrap().iter();
    users
        .map(|user| user["username"].as_str().unwrap().to_owned())
        .collect()
}

/// Creates and deletes users until `is_over` is set.
fn write(clients: &[Client], mut rng: SeededRng, is_over: &AtomicBool) {
    while !is_over.load(Ordering::Relaxed) {
        let client = &clients[usize::try_from(rng.below(3)).unwrap()];
        let name = format!("u{}", rng.below(20));
        let body = format!(r#"{{"username":"{name}","password":"p"}}"#);
        // Any response is fine, and so is none.
        let _ = match rng.below(3) {
            0 => client.try_absolute("DELETE", &format!("/plugins/restapi/v1/users/{name}"), None),
            _ => {
                let body = Some(("application/json", body.as_bytes()));
                client.try_absolute("POST", "/plugins/restapi/v1/users", body)
            }
        };
    }
}

#[test]
fn a_mirror_stays_consistent_while_nodes_are_killed() {
    let mut rng = SeededRng::new("mirror");
    let mut cluster = Cluster::start(3, CONFIG, rng.split());
    let clients: Vec<Client> = (0..3).map(|node| cluster.client(node)).collect();
    let mut mirror = Mirror::of(&clients[0]);
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let writing = rng.split();
        scope.spawn(|| write(&clients, writing, &is_over));
        for node in 0..3 {
            let mut seen = 0;
            while seen < 30 {
                seen += mirror.follow(&clients[usize::try_from(rng.below(3)).unwrap()], 1);
            }
            cluster.kill(node);
            while seen < 60 {
                seen += mirror.follow(&clients[usize::try_from(rng.below(3)).unwrap()], 1);
            }
            cluster.restart(node);
        }
        is_over.store(true, Ordering::Relaxed);
    });
    let now = retry_while_unavailable(|| clients[1].get("/users"));
    while mirror.follow(&clients[2], 0) > 0 {}
    assert_eq!(mirror.users, names(&now.value()));
}

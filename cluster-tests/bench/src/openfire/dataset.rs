//! The users, rooms and groups that both servers get, and their removal from Openfire.

use super::api::{Api, Call};

/// Every name begins with this, so that the benchmark can find its own data and touches no other.
const PREFIX: &str = "hearth-bench-";
/// The users that are read, and whose rosters grow. Few enough for Openfire's default caches.
pub(super) const ACTIVE_USERS: usize = 1_000;
const MAX_USERS: usize = 10_000;
const ROOMS: usize = 1_000;
/// Enough that groups stay small, because Openfire's cost of adding a member grows with their size.
pub(super) const GROUPS: usize = 1_000;
/// The concurrent requests that create or remove the data.
const THREADS: usize = 8;

#[derive(Clone, Copy)]
pub(super) struct Dataset {
    pub users: usize,
}

impl Dataset {
    pub(super) fn new(users: usize) -> Self {
        Self {
            users: users.clamp(ACTIVE_USERS, MAX_USERS),
        }
    }

    pub(super) fn create_users(self, api: &Api) {
        create(api, (0..self.users).map(create_user), THREADS);
    }

    pub(super) fn create_rooms_and_groups(self, api: &Api) {
        // Openfire fails some concurrent creations of rooms.
        create(api, (0..ROOMS).map(|n| create_room(n, &api.domain)), 1);
        create(api, (0..GROUPS).map(create_group), THREADS);
    }

    /// The number of the first user and room that the dataset does not contain.
    pub(super) fn first_unused(self) -> usize {
        self.users.max(ROOMS)
    }
}

pub(super) fn user(n: usize) -> String {
    format!("{PREFIX}u{n}")
}

pub(super) fn group(n: usize) -> String {
    format!("{PREFIX}g{n}")
}

pub(super) fn create_user(n: usize) -> Call {
    let name = user(n);
    let body = format!(
        r#"{{"username":"{name}","password":"correct horse","name":"User Number {n}","email":"{name}@example.org"}}"#
    );
    Call::post("/users".into(), body)
}

pub(super) fn create_room(n: usize, domain: &str) -> Call {
    let owner = user(n % ACTIVE_USERS);
    let body = format!(
        r#"{{"roomName":"{PREFIX}r{n}","naturalName":"Room Number {n}","description":"For number {n}","persistent":true,"publicRoom":true,"owners":["{owner}@{domain}"]}}"#
    );
    Call::post("/chatrooms".into(), body)
}

fn create_group(n: usize) -> Call {
    let name = group(n);
    let body = format!(r#"{{"name":"{name}","description":"Group {n}","members":[],"admins":[]}}"#);
    Call::post("/groups".into(), body)
}

fn create(api: &Api, calls: impl Iterator<Item = Call>, threads: usize) {
    let calls: Vec<Call> = calls.collect();
    let failures = api.send_all(&calls, threads);

    if let Some(first) = failures.first() {
        let address = &api.addresses[0];
        panic!(
            "{} requests to {address} failed, first {first}",
            failures.len()
        );
    }
}

/// Deletes every room, group and user of the benchmark. Users come last, because deleting one is
/// slower while it has rooms and groups.
pub(super) fn remove(api: &Api) {
    remove_all(api, "/chatrooms", "?type=all", "chatRooms", "roomName");
    remove_all(api, "/groups", "", "groups", "name");
    remove_all(api, "/users", "", "users", "username");
}

fn remove_all(api: &Api, path: &str, query: &str, list: &str, key: &str) {
    let deletions = || -> Vec<Call> {
        let response = api.client().get(&format!("{path}{query}"));
        assert_eq!(response.status, 200, "cannot list {path} to clean up");

        let entity = response.value();
        let items = entity[list].as_array().into_iter().flatten();
        items
            .filter_map(|item| item[key].as_str())
            .filter(|name| name.starts_with(PREFIX))
            .map(|name| Call::delete(format!("{path}/{name}")))
            .collect()
    };

    // Concurrent deletions can conflict in Openfire's database, so the second pass has one caller.
    api.send_all(&deletions(), THREADS);
    let failures = api.send_all(&deletions(), 1);

    if let Some(first) = failures.first() {
        eprintln!(
            "{} items of {path} whose names begin with {PREFIX} remain in Openfire; the first failure was {first}",
            failures.len()
        );
    }
}

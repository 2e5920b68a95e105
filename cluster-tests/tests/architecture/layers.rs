//! Cargo keeps the crates acyclic. This checks the rules that it cannot know:
//!
//! - A protocol crate reaches the cluster only through the service layer, and does not depend on
//!   another protocol.
//! - The crates that the rest of the build waits for do not depend on the HTTP server.
//! - The XMPP server only holds its parts.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use super::source::repository;

const PROTOCOLS: [&str; 4] = ["console", "files", "rest", "xmpp"];
const ALLOWED: [&str; 7] = [
    "base", "http", "macros", "migrate", "service", "state", "xml",
];
const WITHOUT_HTTP_SERVER: [&str; 7] = [
    "actors",
    "base",
    "cluster",
    "raft",
    "state",
    "store",
    "transport",
];
const HTTP_SERVER: [&str; 2] = ["actix-http", "actix-web"];

fn forbidden_dependencies(manifest: &str) -> Vec<&str> {
    let names = manifest.lines().filter_map(|line| {
        let name = line.strip_prefix("hearth-")?;
        name.split(['.', ' ']).next()
    });
    names.filter(|name| !ALLOWED.contains(name)).collect()
}

#[test]
fn a_forbidden_dependency_is_found() {
    let manifest = "hearth-base.workspace = true\nhearth-raft = { workspace = true }\n";
    assert_eq!(forbidden_dependencies(manifest), ["raft"]);
}

#[test]
fn protocol_crates_depend_only_on_the_service_layer_and_its_types() {
    for protocol in PROTOCOLS {
        let path = repository().join(format!("src/{protocol}/Cargo.toml"));
        let manifest = fs::read_to_string(path).unwrap();
        assert_eq!(forbidden_dependencies(&manifest), [""; 0], "{protocol}");
    }
}

/// The dependencies of each package in a `Cargo.lock`. The versions of a package count as one.
fn dependency_graph(lock: &str) -> BTreeMap<&str, Vec<&str>> {
    let mut graph: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for package in lock.split("[[package]]\nname = \"").skip(1) {
        let (name, fields) = package.split_once('"').unwrap();
        let dependencies = fields
            .lines()
            .filter_map(|line| line.strip_prefix(" \"")?.split([' ', '"']).next());
        graph.entry(name).or_default().extend(dependencies);
    }
    graph
}

/// The crates of the HTTP server that a package or its tests depend on, directly or not.
fn http_server_dependencies(lock: &str, package: &str) -> Vec<&'static str> {
    let graph = dependency_graph(lock);
    let (mut reached, mut pending) = (BTreeSet::new(), vec![package]);
    while let Some(name) = pending.pop() {
        if reached.insert(name) {
            pending.extend(&graph[name]);
        }
    }
    HTTP_SERVER
        .into_iter()
        .filter(|name| reached.contains(name))
        .collect()
}

#[test]
fn an_indirect_dependency_on_the_http_server_is_found() {
    let lock = fs::read_to_string(repository().join("Cargo.lock")).unwrap();
    // Through `service` and `http`.
    assert_eq!(
        http_server_dependencies(&lock, "hearth-migrate"),
        HTTP_SERVER
    );
}

#[test]
fn the_lower_crates_do_not_depend_on_the_http_server() {
    let lock = fs::read_to_string(repository().join("Cargo.lock")).unwrap();
    for name in WITHOUT_HTTP_SERVER {
        let found = http_server_dependencies(&lock, &format!("hearth-{name}"));
        assert_eq!(found, [""; 0], "{name}");
    }
}

#[test]
fn no_module_adds_methods_to_the_whole_xmpp_server() {
    let mut folders = vec![repository().join("src/xmpp")];
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().path())
        {
            if path.is_dir() {
                folders.push(path);
            } else if !path.ends_with("server.rs") {
                let text = fs::read_to_string(&path).unwrap();
                assert!(
                    !text.contains("impl Server {"),
                    "{}: extend the part that it belongs to",
                    path.display()
                );
            }
        }
    }
}

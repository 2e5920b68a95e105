//! Cargo keeps the crates acyclic. This checks the one rule that it cannot know: a protocol crate
//! reaches the cluster only through the service layer, and does not depend on another protocol.

use std::fs;

use super::source::repository;

const PROTOCOLS: [&str; 4] = ["console", "files", "rest", "xmpp"];
const ALLOWED: [&str; 6] = ["base", "http", "migrate", "service", "state", "xml"];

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

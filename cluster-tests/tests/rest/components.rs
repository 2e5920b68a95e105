//! External components: the node's log, and a node without their listener.

use cluster_tests::Node;
use cluster_tests::browser::Browser;

#[test]
fn the_secret_of_a_component_is_not_logged() {
    let node = Node::start();
    let created = r#"{"name":"irc","secret":"first-handshake-secret"}"#;
    let changed = r#"{"secret":"second-handshake-secret"}"#;

    for (method, path, body, status) in [
        ("POST", "/hearth/v1/components", Some(created), 201),
        ("PUT", "/hearth/v1/components/irc", Some(changed), 200),
        ("DELETE", "/hearth/v1/components/irc", None, 200),
    ] {
        let body = body.map(|text| ("application/json", text.as_bytes()));
        node.client()
            .absolute(method, path, body)
            .assert_status(status);
    }

    let (_, log) = node.stop_with_log();
    assert!(!log.contains("handshake-secret"), "{log}");
}

#[test]
fn the_console_says_if_the_node_has_no_listener_for_components() {
    let listener = "[components]\nlisten = \"127.0.0.1:0\"\n";
    for (config, has_notice) in [("", true), (listener, false)] {
        let node = Node::configured(config);
        let page = Browser::logged_in(&node).page("components");
        assert_eq!(page.contains("[components] listen"), has_notice);
    }
}

//! Any node serves requests, and a write that one acknowledges is immediately visible at all
//! others.

use std::time::Duration;

use cluster_tests::proxy::LinkState;
use cluster_tests::rest::retry_while_unavailable;
use cluster_tests::wait::wait_for;
use cluster_tests::{Client, Cluster, SeededRng};

use crate::{CONFIG, assert_property, put};

#[test]
fn a_write_at_one_node_is_immediately_visible_at_every_other() {
    let cluster = Cluster::start(3, CONFIG, SeededRng::new("serving"));
    for round in 0..30_usize {
        let writer = round % 3;
        let (client, name) = (cluster.client(writer), format!("n{round}"));
        put(&cluster, writer, "same", &round.to_string());
        (0..3).for_each(|node| assert_property(&cluster, node, "same", &round.to_string()));
        client
            .body(
                "POST",
                "/users",
                &format!(r#"{{"username":"{name}","password":"p"}}"#),
            )
            .assert_status(201);
        (0..3).for_each(|node| {
            assert_eq!(
                cluster.client(node).get(&format!("/users/{name}")).status,
                200,
                "round {round}, node {node}"
            )
        });
        client
            .body(
                "POST",
                "/chatrooms",
                &format!(r#"{{"roomName":"{name}","persistent":true}}"#),
            )
            .assert_status(201);
        (0..3).for_each(|node| {
            assert_eq!(
                cluster
                    .client(node)
                    .get(&format!("/chatrooms/{name}"))
                    .status,
                200,
                "round {round}, node {node}"
            )
        });
        cluster
            .client((writer + 1) % 3)
            .delete(&format!("/users/{name}"))
            .assert_status(200);
        (0..3).for_each(|node| {
            assert_eq!(
                cluster.client(node).get(&format!("/users/{name}")).status,
                404,
                "round {round}, node {node}"
            )
        });
    }
}

#[test]
fn a_write_that_a_follower_has_committed_first_is_visible_at_the_leader() {
    let cluster = Cluster::start(3, CONFIG, SeededRng::new("early commit"));

    for round in 0..6 {
        let leader = wait_for("a leader", Duration::from_secs(30), || {
            cluster.leader(&[0, 1, 2])
        });
        let late = LinkState::Slow(Duration::from_millis(40));
        cluster.network.set_inbound(leader, late);

        let follower = (leader + 1 + round % 2) % 3;
        put(&cluster, follower, "early", &round.to_string());
        assert_property(&cluster, leader, "early", &round.to_string());
        cluster.network.heal();
    }
}

#[test]
fn the_same_idempotency_key_at_another_node_gets_the_original_response() {
    let cluster = Cluster::start(3, CONFIG, SeededRng::new("keys"));
    let client = |node: usize| cluster.client(node).header("Idempotency-Key", "once");
    let create = |client: &Client, name: &str| {
        client.body(
            "POST",
            "/users",
            &format!(r#"{{"username":"{name}","password":"p"}}"#),
        )
    };
    for node in 0..3 {
        create(&client(node), "mira").assert_status(201);
    }
    assert_eq!(create(&client(1), "other").status, 422);
    create(&cluster.client(2), "mira").assert_error(
        409,
        "UserAlreadyExistsException",
        "Could not create new user",
        "mira",
    );
    let log = cluster.client(1).get("/logs/security").value();
    assert_eq!(log["logs"].as_array().unwrap().len(), 1, "{log}");
}

#[test]
#[ignore = "long"]
fn a_local_read_reports_the_applied_index() {
    let cluster = Cluster::start(3, CONFIG, SeededRng::new("local"));
    put(&cluster, 0, "k", "1");
    (0..3).for_each(|node| assert_property(&cluster, node, "k", "1"));
    for node in 0..3 {
        let by_query = cluster
            .client(node)
            .get("/system/properties/k?consistency=local");
        let by_header = cluster
            .client(node)
            .header("X-Hearth-Consistency", "local")
            .get("/system/properties/k");
        for response in [by_query, by_header] {
            assert_eq!(response.status, 200, "{}", response.text());
            let index = response
                .header("x-hearth-applied")
                .unwrap_or_else(|| panic!("no index in {:?}", response.headers));
            assert!(index.parse::<u64>().unwrap() > 0);
        }
        assert_eq!(
            cluster
                .client(node)
                .get("/system/properties/k")
                .header("x-hearth-applied"),
            None
        );
    }
}

#[test]
fn the_pages_of_a_list_come_from_one_snapshot_on_any_node() {
    let cluster = Cluster::start(3, CONFIG, SeededRng::new("pages"));
    cluster.wait_until_settled();
    (0..9).for_each(|n| put(&cluster, n % 3, &format!("page.{n}"), "old"));
    let path = "/plugins/restapi/v1/system/properties?filter=key:page.&limit=2";
    let (mut path, mut pages) = (Some(path.to_owned()), Vec::new());
    while let Some(address) = path {
        let client = cluster.client(pages.len() % 3).json();
        let page = retry_while_unavailable(|| client.absolute("GET", &address, None));
        assert_eq!(
            page.text().matches("old").count(),
            2 - pages.len() / 4,
            "{}",
            page.text()
        );
        let link = page
            .header("link")
            .and_then(|link| link.split(['<', '>']).nth(1));
        path = link.map(str::to_owned);
        pages.push(page.header("hearth-position").map(str::to_owned));
        (0..9).for_each(|n| put(&cluster, n % 3, &format!("page.{n}"), "new"));
    }
    assert_eq!(pages.len(), 5);
    assert!(
        pages.iter().all(|position| *position == pages[0]),
        "{pages:?}"
    );
}

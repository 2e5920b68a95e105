//! Pagination, sorting, filtering and field selection of lists.

use cluster_tests::{Client, Response};

use super::users;
use crate::harness::TestNode;

/// The address in the `Link` header.
fn next(page: &Response) -> Option<String> {
    let link = page.header("link")?;
    let address = link.strip_prefix('<')?.strip_suffix(">; rel=\"next\"")?;
    Some(address.to_owned())
}

/// All pages, each with its feed position. `between` is called before each but the first.
fn pages(client: &Client, path: &str, mut between: impl FnMut()) -> Vec<(String, String)> {
    let (mut all, mut path) = (Vec::new(), Some(path.to_owned()));
    while let Some(address) = path {
        if !all.is_empty() {
            between();
        }
        let page = client.absolute("GET", &address, None);
        assert_eq!(page.status, 200, "{address}: {}", page.text());
        path = next(&page);
        let position = page.header("hearth-position").unwrap().to_owned();
        all.push((page.text(), position));
    }
    all
}

/// The text of the list items in a body.
fn items(body: &str) -> &str {
    let within = |begin: &str, end: &str| Some(body.split_once(begin)?.1.rsplit_once(end)?.0);
    within(":[", "]}")
        .or_else(|| within("><user>", "</users>"))
        .unwrap()
}

#[test]
fn all_pages_come_from_one_snapshot() {
    let node = TestNode::start();
    let names: Vec<String> = (10..35).map(|n| format!("u{n}")).collect();
    users(&node, &names.iter().map(String::as_str).collect::<Vec<_>>());
    let mut number = 0;
    for base in ["/plugins/restapi/v1/users", "/hearth/v1/users"] {
        for (client, separator) in [(node.client().json(), ","), (node.client().xml(), "<user>")] {
            let whole = client.absolute("GET", base, None).text();
            let pages = pages(&client, &format!("{base}?limit=7"), || {
                number += 1;
                users(&node, &[&format!("u2x{number}")]);
                node.client()
                    .delete(&format!("/users/u{}", 10 + number))
                    .assert_status(200);
            });
            assert_eq!(pages.len(), 4);
            assert!(pages.iter().all(|(_, position)| *position == pages[0].1));
            let joined: Vec<&str> = pages.iter().map(|(body, _)| items(body)).collect();
            assert_eq!(joined.join(separator), items(&whole));
        }
    }
}

#[test]
fn a_list_is_filtered_sorted_and_limited_as_requested() {
    let node = TestNode::start();
    for (name, full, mail) in [
        ("ann", "Lee", "a@x.org"),
        ("bob", "Kim", "b@y.org"),
        ("cyd", "Lee", "c@x.org"),
    ] {
        let user =
            format!(r#"{{"username":"{name}","password":"p","name":"{full}","email":"{mail}"}}"#);
        node.client()
            .body("POST", "/users", &user)
            .assert_status(201);
    }
    let (json, xml) = (node.client().json(), node.client().xml());
    let query = "/users?sort=-name&filter=email:%22.org%22&fields=username,name";
    let expected = r#"{"users":[{"username":"ann","name":"Lee"},{"username":"cyd","name":"Lee"},{"username":"bob","name":"Kim"}]}"#;
    json.get(query).assert_body(expected);
    let sorted = pages(&json, &format!("/plugins/restapi/v1{query}&limit=1"), || {});
    let joined: Vec<&str> = sorted.iter().map(|(body, _)| items(body)).collect();
    assert_eq!(joined.join(","), items(expected));
    let prolog = super::PROLOG;
    xml.get("/users?filter=name=Kim&fields=email")
        .assert_body(&format!(
            "{prolog}<users><user><email>b@y.org</email></user></users>"
        ));
    xml.get("/users?filter=name=Nobody")
        .assert_body(&format!("{prolog}<users/>"));
    json.get("/system/properties?filter=key=xmpp.domain&fields=value")
        .assert_body(r#"{"property":[{"value":"example.org"}]}"#);
    let log = pages(
        &json,
        "/plugins/restapi/v1/logs/security?after=&limit=2&fields=logId",
        || {},
    );
    assert!(log.len() >= 2 && log[0].0.contains("logId"), "{log:?}");
    for bad in [
        "limit=0",
        "limit=1001",
        "limit=x",
        "sort=color",
        "filter=color=red",
        "filter=name",
        "fields=name,color",
        "after=x",
    ] {
        let response = json.get(&format!("/users?{bad}"));
        assert_eq!(response.status, 400, "{bad}: {}", response.text());
    }
}

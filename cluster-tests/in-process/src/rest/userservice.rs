//! The legacy User Service.

use cluster_tests::{Client, Response, node::SECRET};

use super::{json, users};
use crate::harness::TestNode;

const CURRENT: &str = "/plugins/restapi/v1/userservice";
const FORM: &str = "application/x-www-form-urlencoded";

/// Sends a `GET` with the secret to the current path.
fn call(node: &TestNode, query: &str) -> String {
    result_line(
        &node
            .http()
            .absolute("GET", &format!("{CURRENT}?secret={SECRET}&{query}"), None),
    )
}

#[track_caller]
fn result_line(response: &Response) -> String {
    assert_eq!(
        (response.status, response.header("content-type")),
        (200, Some("text/xml;charset=utf-8"))
    );
    response
        .text()
        .strip_suffix('\n')
        .expect("a line")
        .to_owned()
}

fn error(code: &str) -> String {
    format!("<error>{code}</error>")
}

const OK: &str = "<result>ok</result>";

#[test]
fn non_ascii_characters_in_a_query_need_not_be_encoded() {
    let node = TestNode::start();
    assert_eq!(call(&node, "type=add&username=li&password=x&name=李"), OK);
    let li = node.client().json().get("/users/li").value();
    assert_eq!(li["name"], "李");
}

#[test]
fn it_has_three_paths_and_two_methods() {
    let node = TestNode::start();
    let anonymous = node.http();
    let groups = "<result></result>";
    for path in [
        CURRENT,
        "/plugins/restapi/userservice",
        "/plugins/userService/userservice",
        "/plugins/USERSERVICE/userservice/",
    ] {
        let query = format!("{path}?type=grouplist&secret={SECRET}");
        assert_eq!(
            result_line(&anonymous.absolute("GET", &query, None)),
            groups
        );
        assert_eq!(
            result_line(&anonymous.absolute("POST", &query, None)),
            groups
        );
        let form = format!("type=grouplist&secret={SECRET}");
        assert_eq!(
            result_line(&anonymous.absolute("POST", path, Some((FORM, form.as_bytes())))),
            groups
        );
        assert_eq!(
            result_line(&anonymous.absolute("POST", path, Some(("text/plain", form.as_bytes())))),
            error("RequestNotAuthorised")
        );
        let head = anonymous.absolute("HEAD", &query, None);
        assert_eq!(
            (head.status, head.header("allow")),
            (405, Some("GET,POST,OPTIONS"))
        );
        assert_eq!(anonymous.absolute("PUT", &query, None).status, 405);
        assert_eq!(anonymous.absolute("OPTIONS", path, None).status, 200);
    }
    let both = format!("{CURRENT}?secret={SECRET}&type=grouplist");
    assert_eq!(
        result_line(&anonymous.absolute("POST", &both, Some((FORM, b"type=add&secret=x")))),
        groups,
        "the query wins"
    );
    assert_eq!(
        anonymous
            .absolute("GET", "/plugins/restapi/v1/users/userservice", None)
            .status,
        401
    );
}

#[test]
fn only_the_secret_authenticates() {
    let node = TestNode::start();
    let refused = error("RequestNotAuthorised");
    let with = |client: Client, query: &str| {
        result_line(&client.absolute("GET", &format!("{CURRENT}?{query}"), None))
    };
    assert_eq!(with(node.http(), "type=grouplist"), refused);
    assert_eq!(with(node.http(), "type=grouplist&secret="), refused);
    assert_eq!(
        with(node.http(), "type=grouplist&secret=Test-secret-0123"),
        refused
    );
    assert_eq!(with(node.client(), "type=grouplist"), refused);
    assert_eq!(
        with(
            node.http().basic("admin", cluster_tests::node::PASSWORD),
            "type=grouplist"
        ),
        refused
    );
}

#[test]
fn it_can_be_disabled() {
    let node = TestNode::configured("[userservice]\nenabled = false\n");
    let call = |path: &str| {
        node.http().absolute(
            "GET",
            &format!("{path}?type=grouplist&secret={SECRET}"),
            None,
        )
    };
    let response = call(CURRENT);
    assert_eq!(
        (response.status, response.text().as_str()),
        (403, "<error>UserServiceDisabled</error>\n")
    );
    assert_eq!(
        result_line(&call("/plugins/restapi/userservice")),
        error("UserServiceDisabled")
    );
    assert_eq!(
        result_line(&call("/plugins/userService/userservice")),
        error("UserServiceDisabled")
    );
}

#[test]
fn properties_enable_it_and_restrict_its_callers() {
    let node = TestNode::start();
    let set = |key: &str, value: &str| node.client().set_property(key, value);
    set("plugin.userservice.enabled", "false");
    let response = node.http().absolute(
        "GET",
        &format!("{CURRENT}?type=grouplist&secret={SECRET}"),
        None,
    );
    assert_eq!(
        (response.status, response.text().as_str()),
        (403, "<error>UserServiceDisabled</error>\n")
    );
    set("plugin.userservice.enabled", "TRUE");
    assert_eq!(call(&node, "type=grouplist"), "<result></result>");
    set("plugin.restapi.allowedIPs", "192.0.2.1");
    assert_eq!(call(&node, "type=grouplist"), error("RequestNotAuthorised"));
}

#[test]
fn its_changes_are_in_the_audit_log_without_secrets() {
    let node = TestNode::start();
    assert_eq!(
        call(
            &node,
            "type=add&username=mira&password=hidden-word&groups=Crew"
        ),
        OK
    );
    let wrong = node
        .http()
        .absolute("GET", &format!("{CURRENT}?secret=wrong-word"), None);
    assert_eq!(wrong.status, 200);
    let log = json(&node, "/logs/security");
    for expected in [
        "created new user mira",
        "added group member to Crew",
        "Failed User Service login attempt",
        "via User Service from 127.0.0.1",
    ] {
        assert!(log.contains(expected), "{expected}: {log}");
    }
    assert!(
        !log.contains("hidden-word") && !log.contains("wrong-word") && !log.contains(SECRET),
        "{log}"
    );
}

#[test]
fn missing_and_unknown_parameters_are_refused() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    for query in [
        "",
        "type=add",
        "username=mira",
        "type=nonsense&username=mira",
        "type=Delete&username=mira",
        "type=delete&username=",
        "type=delete&username=a%07b",
        "type=add&username=&password=x",
        "type=add&username=new",
        "type=add&username=new&password=",
        "type=update&username=mira&password=",
        "type=add_roster&username=mira",
        "type=add_roster&username=mira&item_jid=",
        "type=add_roster&username=mira&item_jid=@",
        "type=add_roster&username=mira&item_jid=a@b&subscription=4",
        "type=add_roster&username=mira&item_jid=a@b&subscription=",
        "type=add_roster&username=mira&item_jid=a@b&subscription=-1",
        "type=delete_roster&username=mira",
        "type=update&username=mira&groups=%20",
    ] {
        assert_eq!(
            call(&node, query),
            error("IllegalArgumentException"),
            "{query}"
        );
    }
    for kind in [
        "delete",
        "disable",
        "enable",
        "update",
        "usergrouplist",
        "add_roster&item_jid=a@b",
        "update_roster&item_jid=a@b",
        "delete_roster&item_jid=a@b",
    ] {
        assert_eq!(
            call(&node, &format!("username=nobody&type={kind}")),
            error("UserNotFoundException"),
            "{kind}"
        );
    }
    assert_eq!(
        call(&node, "type=add&username=MIRA&password=x"),
        error("UserAlreadyExistsException")
    );
    assert_eq!(node.client().get("/users/new").status, 404);
}

#[test]
fn a_user_is_added_updated_locked_and_deleted() {
    let node = TestNode::start();
    assert_eq!(
        call(
            &node,
            "type=add&username=%20Ann+Lee%20&password=pw&name=Ann&email=a@x&groups=Drivers,,Night%20Shift,"
        ),
        OK
    );
    assert_eq!(
        json(&node, "/users/ann%5C20lee"),
        r#"{"username":"ann\\20lee","name":"Ann","email":"a@x","properties":[]}"#
    );
    assert_eq!(
        call(&node, "type=usergrouplist&username=ann%20lee"),
        "<result><groupname>Drivers</groupname><groupname>Night Shift</groupname></result>"
    );
    assert_eq!(
        json(&node, "/groups/Drivers"),
        r#"{"name":"Drivers","description":"","admins":[],"members":["ann\\20lee@example.org"],"shared":false}"#
    );
    node.client()
        .body(
            "PUT",
            "/users/ann%5C20lee",
            r#"{"properties":[{"key":"k","value":"v"}]}"#,
        )
        .assert_status(200);
    assert_eq!(
        call(
            &node,
            "type=update&username=Ann%20Lee&name=&groups=Drivers,%3CNew%26%3E"
        ),
        OK
    );
    assert_eq!(
        json(&node, "/users/ann%5C20lee"),
        r#"{"username":"ann\\20lee","name":"","email":"a@x","properties":[{"key":"k","value":"v"}]}"#
    );
    assert_eq!(
        call(&node, "type=usergrouplist&username=ann%20lee"),
        "<result><groupname>&lt;New&amp;&gt;</groupname><groupname>Drivers</groupname></result>"
    );
    assert_eq!(call(&node, "type=update&username=Ann%20Lee&email=b@x"), OK);
    assert_eq!(
        call(&node, "type=grouplist"),
        "<result><groupname>&lt;New&amp;&gt;</groupname><groupname>Drivers</groupname><groupname>Night Shift</groupname></result>"
    );
    assert_eq!(call(&node, "type=update&username=Ann%20Lee&groups="), OK);
    assert_eq!(
        call(&node, "type=usergrouplist&username=ann%20lee"),
        "<result></result>"
    );
    assert_eq!(call(&node, "type=delete&username=ann%20lee"), OK);
    assert_eq!(
        call(&node, "type=delete&username=ann%20lee"),
        error("UserNotFoundException")
    );
    let admin = node.http().basic("admin", cluster_tests::node::PASSWORD);
    assert_eq!(call(&node, "type=disable&username=admin"), OK);
    assert_eq!(admin.get("/users").status, 401);
    assert_eq!(call(&node, "type=enable&username=admin"), OK);
    assert_eq!(admin.get("/users").status, 200);
    assert_eq!(
        call(&node, "type=update&username=admin&password=another"),
        OK
    );
    assert_eq!(
        node.http().basic("admin", "another").get("/users").status,
        200
    );
}

#[test]
fn the_groups_of_a_user_are_replaced_but_admins_stay() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    node.client()
        .body("POST", "/groups", r#"{"name":"Led","admins":["mira"]}"#)
        .assert_status(201);
    node.client()
        .body("POST", "/groups", r#"{"name":"Old","members":["mira"]}"#)
        .assert_status(201);
    assert_eq!(call(&node, "type=update&username=mira&groups=New"), OK);
    assert_eq!(
        json(&node, "/users/mira/groups"),
        r#"{"groupnames":["Led","New"]}"#
    );
    assert_eq!(call(&node, "type=update&username=mira&groups=Led"), OK);
    assert!(json(&node, "/groups/Led").contains(r#""admins":["mira@example.org"]"#));
}

#[test]
fn contacts_are_added_replaced_and_removed() {
    let node = TestNode::start();
    users(&node, &["mira", "ann"]);
    node.client()
        .body(
            "POST",
            "/groups",
            r#"{"name":"Team","members":["mira","ann"],"shared":true}"#,
        )
        .assert_status(201);
    let roster = |query: &str| call(&node, &format!("username=mira&{query}"));
    let has = |item: &str| {
        assert!(
            json(&node, "/users/mira/roster").contains(item),
            "{}",
            json(&node, "/users/mira/roster")
        )
    };
    assert_eq!(
        roster("type=add_roster&item_jid=Bob@example.org&name=B&subscription=3&groups=G,H"),
        OK
    );
    has(r#"{"jid":"bob@example.org","nickname":"B","subscriptionType":3,"groups":["G","H"]}"#);
    assert_eq!(
        roster("type=add_roster&item_jid=bob@example.org"),
        error("UserAlreadyExistsException")
    );
    assert_eq!(
        roster("type=add_roster&item_jid=c@d&groups=Team"),
        error("SharedGroupException")
    );
    assert_eq!(roster("type=update_roster&item_jid=bob@example.org"), OK);
    has(r#"{"jid":"bob@example.org","subscriptionType":0,"groups":[]}"#);
    assert_eq!(
        roster("type=update_roster&item_jid=c@d"),
        error("UserNotFoundException")
    );
    assert_eq!(
        roster("type=update_roster&item_jid=ann@example.org"),
        error("SharedGroupException")
    );
    assert_eq!(
        roster("type=delete_roster&item_jid=ann@example.org"),
        error("SharedGroupException")
    );
    assert_eq!(
        roster("type=update_roster&item_jid=bob@example.org&subscription=-1"),
        OK
    );
    assert!(!json(&node, "/users/mira/roster").contains("bob"));
    assert_eq!(roster("type=delete_roster&item_jid=bob@example.org"), OK);
}

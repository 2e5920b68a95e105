//! Users.

use std::time::{Duration, Instant};

use cluster_tests::node;

use super::{PROLOG, assert_refused, json, users};
use crate::harness::TestNode;

const ILLEGAL: &str = "IllegalArgumentException";
const UNKNOWN: &str = "UserNotFoundException";
const EXISTS: &str = "UserAlreadyExistsException";
const CREATE: &str = "Could not create new user";

#[test]
fn a_user_is_created_and_read_in_both_forms() {
    let node = TestNode::start();
    let client = node.client();
    client
        .body(
            "POST",
            "/users",
            "<user><username>tobias</username><password>s3cret!</password></user>",
        )
        .assert_status(201);
    client.get("/users/tobias").assert_body(&format!(
        "{PROLOG}<user><username>tobias</username><name></name><properties/></user>"
    ));
    client
        .json()
        .get("/users/tobias")
        .assert_body(r#"{"username":"tobias","name":"","properties":[]}"#);
    let mira = r#"{"username":"MIRA","name":"Mira Holt","email":"mira@mail.example","password":"x","properties":[{"key":"shift","value":"night"},{"key":"a","value":"<&>"}]}"#;
    node.client()
        .body("POST", "/users", mira)
        .assert_status(201);
    let expected = "<user><username>mira</username><name>Mira Holt</name><email>mira@mail.example</email><properties>\
                    <property key=\"a\" value=\"&lt;&amp;&gt;\"/><property key=\"shift\" value=\"night\"/></properties></user>";
    node.client()
        .get("/users/Mira")
        .assert_body(&format!("{PROLOG}{expected}"));
    node.client()
        .get("/users/mira@example.org/")
        .assert_body(&format!("{PROLOG}{expected}"));
}

#[test]
fn a_new_password_follows_the_rules() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    let client = node.client().json();
    let create = |password: &str| {
        let body = format!(r#"{{"username":"ben","password":"{password}"}}"#);
        client.body("POST", "/users", &body)
    };
    let change = |password: &str| {
        let body = format!(r#"{{"password":"{password}"}}"#);
        client.body("PUT", "/users/mira", &body)
    };
    let none = "Could not create new user, because password is null";
    create("  ").assert_error(400, "PasswordIsNull", none, "ben");
    change("  ").assert_error(400, ILLEGAL, "Could not update user", "mira");
    let rule = r#"{"key":"user.credentials.minLength","value":"8"}"#;
    client
        .body("POST", "/system/properties", rule)
        .assert_status(201);
    let short = |name: &str| format!("the password of {name} has fewer than 8 characters");
    create("7 chars").assert_error(400, ILLEGAL, &short("ben"), "ben");
    change("7 chars").assert_error(400, ILLEGAL, &short("mira"), "mira");
    create("8  chars").assert_status(201);
    change("8  chars").assert_status(200);
}

#[test]
fn older_forms_of_properties_are_read() {
    let node = TestNode::start();
    let shapes = [
        r#"[{"key":"k","value":"v"}]"#,
        r#"{"property":[{"@key":"k","@value":"v"}]}"#,
        r#"{"property":{"@key":"k","@value":"v"}}"#,
        r#"{"@key":"k","@value":"v"}"#,
        r#"{"key":"k","value":"v"}"#,
        r#"[{"key":"k","value":"1"},{"key":"k","value":"v"}]"#,
    ];
    for (n, shape) in shapes.iter().enumerate() {
        let body =
            format!(r#"{{"username":"u{n}","password":"x","properties":{shape},"unknown":1}}"#);
        node.client()
            .body("POST", "/users", &body)
            .assert_status(201);
        assert_eq!(
            json(&node, &format!("/users/u{n}")),
            format!(r#"{{"username":"u{n}","name":"","properties":[{{"key":"k","value":"v"}}]}}"#)
        );
    }
}

#[test]
fn bad_users_are_refused() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    let nobody = (400, ILLEGAL, CREATE, "users");
    let no_password = |name| {
        (
            400,
            "PasswordIsNull",
            "Could not create new user, because password is null",
            name,
        )
    };
    let long = "x".repeat(65);
    let too_long = format!(r#"{{"username":"{long}","password":"x"}}"#);
    let long_name = format!(
        r#"{{"username":"ok","password":"x","name":"{}"}}"#,
        "x".repeat(101)
    );
    assert_refused(
        &node,
        &[
            ("POST", "/users", "", nobody),
            ("POST", "/users", "null", nobody),
            ("POST", "/users", "{}", nobody),
            ("POST", "/users", "<user/>", nobody),
            (
                "POST",
                "/users",
                "<user><username/><password>x</password></user>",
                nobody,
            ),
            ("POST", "/users", r#"{"username":"ok"}"#, no_password("ok")),
            (
                "POST",
                "/users",
                r#"{"username":"ok","password":""}"#,
                no_password("ok"),
            ),
            (
                "POST",
                "/users",
                r#"{"username":"a b"}"#,
                no_password("a b"),
            ),
            (
                "POST",
                "/users",
                r#"{"username":"a b","password":"x"}"#,
                (400, ILLEGAL, CREATE, "a b"),
            ),
            (
                "POST",
                "/users",
                r#"{"username":"a@b","password":"x"}"#,
                (400, ILLEGAL, CREATE, "a@b"),
            ),
            (
                "POST",
                "/users",
                r#"{"username":"MIRA","password":"x"}"#,
                (409, EXISTS, CREATE, "MIRA"),
            ),
            (
                "POST",
                "/users",
                r#"{"username":"ok","password":"x","properties":[{"value":"v"}]}"#,
                (400, ILLEGAL, CREATE, "ok"),
            ),
            ("POST", "/users", &too_long, (400, ILLEGAL, CREATE, &long)),
            ("POST", "/users", &long_name, (400, ILLEGAL, CREATE, "ok")),
        ],
    );
    assert_eq!(node.client().get("/users/ok").status, 404);
}

#[test]
fn many_users_are_created_together_or_not_at_all() {
    let node = TestNode::start();
    let user =
        |name: &str| format!("<user><username>{name}</username><password>x</password></user>");
    node.client()
        .body(
            "POST",
            "/users",
            &format!("<users>{}{}</users>", user("a"), user("b")),
        )
        .assert_status(201);
    let twice = r#"{"user":[{"username":"c","password":"x"},{"username":"C","password":"x"}]}"#;
    let taken = r#"{"users":[{"username":"c","password":"x"},{"username":"b","password":"x"}]}"#;
    let bad = r#"{"users":[{"username":"c","password":"x"},{"username":"d"}]}"#;
    assert_refused(
        &node,
        &[
            ("POST", "/users", twice, (409, EXISTS, CREATE, "C")),
            ("POST", "/users", taken, (409, EXISTS, CREATE, "b")),
            (
                "POST",
                "/users",
                bad,
                (
                    400,
                    "PasswordIsNull",
                    "Could not create new user, because password is null",
                    "d",
                ),
            ),
            (
                "POST",
                "/users",
                r#"{"users":[]}"#,
                (400, ILLEGAL, CREATE, "users"),
            ),
            (
                "POST",
                "/users",
                "<users/>",
                (400, ILLEGAL, CREATE, "users"),
            ),
        ],
    );
    node.client()
        .body(
            "POST",
            "/users",
            r#"{"user":{"username":"e","password":"x"}}"#,
        )
        .assert_status(201);
    let listed = json(&node, "/users");
    let names: Vec<&str> = listed
        .split("\"username\":\"")
        .skip(1)
        .filter_map(|rest| rest.split('"').next())
        .collect();
    assert_eq!(names, ["a", "admin", "b", "e"]);
}

#[test]
fn users_are_listed_searched_and_found_by_property() {
    let node = TestNode::start();
    for (name, properties) in [
        ("mira", r#"[{"key":"shift","value":"night"}]"#),
        ("miro", r#"[{"key":"shift","value":""}]"#),
        ("ann", "[]"),
    ] {
        let body = format!(r#"{{"username":"{name}","password":"x","properties":{properties}}}"#);
        node.client()
            .body("POST", "/users", &body)
            .assert_status(201);
    }
    let names = |query: &str| {
        let listed = node.client().json().get(&format!("/users{query}")).value();
        let users = listed["users"].as_array().unwrap().clone();
        users
            .iter()
            .map(|user| user["username"].as_str().unwrap().to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(names(""), ["admin", "ann", "mira", "miro"]);
    assert_eq!(names("?search=MIR"), ["mira", "miro"]);
    assert_eq!(names("?search="), ["admin", "ann", "mira", "miro"]);
    // A percent sign need not be encoded.
    assert_eq!(names("?search=100%"), [""; 0]);
    assert_eq!(names("?search=mira&%"), ["mira"]);
    assert_eq!(
        names("?propertyValue=night"),
        ["admin", "ann", "mira", "miro"]
    );
    assert_eq!(names("?propertyKey=shift&search=miro"), ["mira", "miro"]);
    assert_eq!(names("?propertyKey=shift&propertyValue=night"), ["mira"]);
    assert_eq!(names("?propertyKey=shift&propertyValue"), ["miro"]);
    assert_eq!(names("?propertyKey=Shift"), [""; 0]);
    // Non-ASCII characters need not be encoded either.
    let accented = r#"{"username":"bärbel","password":"x"}"#;
    node.client()
        .body("POST", "/users", accented)
        .assert_status(201);
    assert_eq!(names("?search=bä"), ["bärbel"]);
    assert_eq!(names("?search=B%C3%84"), ["bärbel"]);
    assert_eq!(names("?search=\"<b>\""), [""; 0]);
    assert_eq!(node.client().get("/users/bärbel").status, 200);
    node.client()
        .get("/users?search=zz")
        .assert_body(&format!("{PROLOG}<users/>"));
    node.client()
        .json()
        .get("/users?propertyKey=")
        .assert_body(r#"{"users":[]}"#);
    node.client().get("/users?search=ann").assert_body(&format!(
        "{PROLOG}<users><user><username>ann</username><name></name><properties/></user></users>"
    ));
}

#[test]
fn a_property_may_have_a_long_value() {
    let node = TestNode::start();
    let value = "é".repeat(5_000);
    let body = format!(
        r#"{{"username":"ann","password":"x","properties":[{{"key":"k","value":"{value}"}}]}}"#
    );
    node.client()
        .body("POST", "/users", &body)
        .assert_status(201);
    let ann = node.client().json().get("/users/ann").value();
    assert_eq!(ann["properties"][0]["value"], value);
}

#[test]
fn an_update_sets_the_given_fields_and_replaces_properties() {
    let node = TestNode::start();
    let start = r#"{"username":"mira","password":"x","name":"Mira","email":"m@x","properties":[{"key":"k","value":"v"}]}"#;
    node.client()
        .body("POST", "/users", start)
        .assert_status(201);
    node.client()
        .body("PUT", "/users/mira", "null")
        .assert_status(200);
    node.client()
        .send("PUT", "/users/mira", None)
        .assert_status(200);
    assert!(json(&node, "/users/mira").contains("\"key\":\"k\""));
    node.client()
        .body("PUT", "/users/MIRA", r#"{"username":"mira","name":" "}"#)
        .assert_status(200);
    assert_eq!(
        json(&node, "/users/mira"),
        r#"{"username":"mira","name":"","email":"m@x","properties":[{"key":"k","value":"v"}]}"#
    );
    node.client().body("PUT", "/users/mira", "<user><email/><name>M</name><properties><property key=\"a\" value=\"b\"/></properties></user>").assert_status(200);
    assert_eq!(
        json(&node, "/users/mira"),
        r#"{"username":"mira","name":"M","properties":[{"key":"a","value":"b"}]}"#
    );
    assert_refused(
        &node,
        &[
            (
                "PUT",
                "/users/nobody",
                r#"{"name":"x"}"#,
                (404, UNKNOWN, "Could not get user", "nobody"),
            ),
            (
                "PUT",
                "/users/nobody",
                r#"{"password":""}"#,
                (404, UNKNOWN, "Could not get user", "nobody"),
            ),
            (
                "PUT",
                "/users/a%20b",
                "<user/>",
                (404, UNKNOWN, "Could not get user", "a b"),
            ),
            (
                "PUT",
                "/users/mira@other.org",
                "<user/>",
                (404, UNKNOWN, "Could not get user", "mira@other.org"),
            ),
            (
                "PUT",
                "/users/Mira",
                r#"{"password":"","name":"lost"}"#,
                (400, ILLEGAL, "Could not update user", "Mira"),
            ),
        ],
    );
    assert!(json(&node, "/users/mira").contains(r#""name":"M""#));
}

mod timing {
    use super::*;

    #[test]
    #[ignore = "long"]
    fn hashing_many_passwords_may_exceed_the_request_timeout() {
        let node =
            TestNode::configured("[limits]\nrequest_timeout_s = 1\n[hashing]\nthreads = 1\n");
        let client = node.client().timeout(Duration::from_secs(300));
        let rounds = r#"{"key":"sasl.scram-sha-1.iteration-count","value":"10000"}"#;
        client
            .body("POST", "/system/properties", rounds)
            .assert_status(201);
        // Many quick hashes, so that no single one takes a second on a busy machine.
        let many = |count: usize| {
            let user = |n| format!(r#"{{"username":"u{n}","password":"x"}}"#);
            let users: Vec<String> = (0..count).map(user).collect();
            format!(r#"{{"users":[{}]}}"#, users.join(","))
        };
        let began = Instant::now();
        client.body("POST", "/users", &many(600)).assert_status(201);
        let took = began.elapsed();
        assert!(took > Duration::from_secs(1), "{took:?} proves nothing");
        // A duplicate name is detected before the passwords are hashed.
        let began = Instant::now();
        client
            .body("POST", "/users", &many(601))
            .assert_error(409, EXISTS, CREATE, "u0");
        assert!(began.elapsed() < took / 2);
        assert_eq!(client.get("/users/u600").status, 404);
    }
}

#[test]
fn xml_is_read_in_other_encodings() {
    let node = TestNode::start();
    let user = |name: &str, encoding: &str, text: &[u8]| {
        let head = format!("<?xml version=\"1.0\" encoding=\"{encoding}\"?>");
        let start = format!("<user><username>{name}</username><password>x</password><name>");
        [head.as_bytes(), start.as_bytes(), text, b"</name></user>"].concat()
    };
    let wide = String::from_utf8(user("wide", "UTF-16", "Größe".as_bytes())).unwrap();
    for (name, body) in [
        ("cp", user("cp", "windows-1252", b"Gr\xF6\xDFe")),
        (
            "wide",
            wide.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        ),
    ] {
        let sent = Some(("application/xml", body.as_slice()));
        node.client()
            .send("POST", "/users", sent)
            .assert_status(201);
        let found = node.client().json().get(&format!("/users/{name}")).value();
        assert_eq!(found["name"], "Größe", "{name}");
    }
    let vcard =
        b"<?xml version='1.0' encoding='GBK'?><vCard xmlns='vcard-temp'><FN>\xC0\xEE</FN></vCard>";
    let sent = Some(("application/xml", &vcard[..]));
    node.client()
        .send("PUT", "/users/cp/vcard", sent)
        .assert_status(200);
    let found = node.client().get("/users/cp/vcard").text();
    assert_eq!(found, "<vCard xmlns='vcard-temp'><FN>李</FN></vCard>");
}

#[test]
fn a_name_cannot_forge_a_line_of_the_audit_log() {
    let node = TestNode::start();
    let forged = r#"{"name":"A\nvia REST API from 10.9.9.9"}"#;
    node.client()
        .body("PUT", "/users/admin", forged)
        .assert_status(200);
    let group = r#"{"name":"crew\ndeleted user admin","description":""}"#;
    node.client()
        .body("POST", "/groups", group)
        .assert_status(201);
    let log = node.client().json().get("/logs/security").value();
    let text = |n: usize, key: &str| log["logs"][n][key].as_str().unwrap().to_owned();
    assert_eq!(
        text(0, "summary"),
        r"created new group crew\ndeleted user admin"
    );
    let details = text(1, "details");
    let lines: Vec<&str> = details.lines().collect();
    assert!(
        lines[0].contains(r"A\nvia REST API from 10.9.9.9"),
        "{details}"
    );
    assert_eq!(lines[1..], ["via REST API from 127.0.0.1"]);
}

#[test]
fn false_in_an_update_changes_nothing() {
    let node = TestNode::start();
    let before = node.client().json().get("/users/admin").value();
    // A client in PHP sends this for a user whose name alone changes.
    let update =
        r#"{"username":"admin","password":false,"name":"Ann","email":false,"groups":false}"#;
    node.client()
        .body("PUT", "/users/admin", update)
        .assert_status(200);
    let after = node.client().json().get("/users/admin").value();
    assert_eq!(
        (&after["name"], &after["email"]),
        (&"Ann".into(), &before["email"])
    );
    let login = |password| node.http().basic("admin", password).get("/users").status;
    assert_eq!([login(node::PASSWORD), login("false")], [200, 401]);
}

#[test]
fn a_rename_moves_everything() {
    let node = TestNode::start();
    users(&node, &["mira", "tobias", "lone"]);
    let client = node.client();
    client
        .body(
            "POST",
            "/groups",
            r#"{"name":"Crew","admins":["mira"],"members":["tobias"]}"#,
        )
        .assert_status(201);
    client
        .body(
            "PUT",
            "/users/mira/vcard",
            "<vCard xmlns=\"vcard-temp\"><FN>Mira</FN></vCard>",
        )
        .assert_status(200);
    client
        .body(
            "POST",
            "/users/mira/roster",
            r#"{"jid":"tobias@example.org","nickname":"T","subscriptionType":3}"#,
        )
        .assert_status(201);
    client
        .body(
            "POST",
            "/users/mira/roster",
            r#"{"jid":"lone@example.org"}"#,
        )
        .assert_status(201);
    client
        .body(
            "POST",
            "/users/tobias/roster",
            r#"{"jid":"mira@example.org","nickname":"M","groups":["Pals"],"subscriptionType":1}"#,
        )
        .assert_status(201);
    client.post("/lockouts/mira").assert_status(201);
    client
        .body(
            "PUT",
            "/users/MIRA",
            r#"{"username":"Nora","name":"Nora Holt"}"#,
        )
        .assert_status(200);
    assert_eq!(client.get("/users/mira").status, 404);
    assert_eq!(
        json(&node, "/users/nora"),
        r#"{"username":"nora","name":"Nora Holt","properties":[]}"#
    );
    assert_eq!(
        json(&node, "/groups/Crew"),
        r#"{"name":"Crew","admins":["nora@example.org"],"members":["tobias@example.org"],"shared":false}"#
    );
    assert_eq!(
        client.get("/users/nora/vcard").text(),
        "<vCard xmlns=\"vcard-temp\"><FN>Mira</FN></vCard>"
    );
    let tobias = r#"{"rosterItem":[{"jid":"nora@example.org","nickname":"M","subscriptionType":1,"groups":["Pals"]}]}"#;
    assert_eq!(json(&node, "/users/tobias/roster"), tobias);
    assert_eq!(json(&node, "/users/lone/roster"), r#"{"rosterItem":[]}"#);
    let nora = r#"{"rosterItem":[{"jid":"lone@example.org","subscriptionType":0,"groups":[]},{"jid":"tobias@example.org","nickname":"T","subscriptionType":3,"groups":[]}]}"#;
    assert_eq!(json(&node, "/users/nora/roster"), nora);
    assert_refused(
        &node,
        &[
            (
                "PUT",
                "/users/mira",
                r#"{"username":"new"}"#,
                (404, UNKNOWN, "Could not find user", "mira"),
            ),
            (
                "PUT",
                "/users/mira",
                r#"{"username":"a b"}"#,
                (404, UNKNOWN, "Could not find user", "mira"),
            ),
            (
                "PUT",
                "/users/nora",
                r#"{"username":"TOBIAS"}"#,
                (409, EXISTS, CREATE, "TOBIAS"),
            ),
            (
                "PUT",
                "/users/nora",
                r#"{"username":"a b"}"#,
                (400, ILLEGAL, CREATE, "a b"),
            ),
            (
                "PUT",
                "/users/nora",
                "<user><username/></user>",
                (400, ILLEGAL, CREATE, ""),
            ),
        ],
    );
}

#[test]
fn a_renamed_user_keeps_administration_and_lockout() {
    let node = TestNode::start();
    users(&node, &["mira"]);
    let admins = |jids: &str| format!(r#"<property key="admin.authorizedJIDs" value="{jids}"/>"#);
    node.client()
        .body(
            "PUT",
            "/system/properties/admin.authorizedJIDs",
            &admins("mira@example.org,admin@example.org"),
        )
        .assert_status(200);
    let status =
        |name: &str, password: &str| node.http().basic(name, password).get("/users").status;
    assert_eq!(status("mira", "secret"), 200);
    node.client()
        .body("PUT", "/users/mira", r#"{"username":"nora"}"#)
        .assert_status(200);
    assert_eq!(
        (status("nora", "secret"), status("mira", "secret")),
        (200, 401)
    );
    node.client().post("/lockouts/nora").assert_status(201);
    node.client()
        .body(
            "PUT",
            "/users/nora",
            r#"{"username":"mira","password":"another"}"#,
        )
        .assert_status(200);
    assert_eq!(status("mira", "another"), 401);
    node.client().delete("/lockouts/mira").assert_status(200);
    assert_eq!(
        (status("mira", "another"), status("mira", "secret")),
        (200, 401)
    );
    node.client().delete("/users/mira").assert_status(200);
    users(&node, &["mira"]);
    assert_eq!(
        status("mira", "secret"),
        401,
        "the permission is deleted with the account"
    );
}

#[test]
fn a_deleted_user_leaves_nothing_behind() {
    let node = TestNode::start();
    users(&node, &["mira", "tobias"]);
    let client = node.client();
    client
        .body(
            "POST",
            "/groups",
            r#"{"name":"Crew","admins":["mira"],"members":["tobias"]}"#,
        )
        .assert_status(201);
    client
        .body("PUT", "/users/mira/vcard", "<vCard xmlns=\"vcard-temp\"/>")
        .assert_status(200);
    client
        .body(
            "POST",
            "/users/tobias/roster",
            r#"{"jid":"mira@example.org","subscriptionType":3}"#,
        )
        .assert_status(201);
    client
        .body(
            "POST",
            "/users/mira/roster",
            r#"{"jid":"x@elsewhere.org","subscriptionType":3}"#,
        )
        .assert_status(201);
    client.delete("/users/MIRA").assert_status(200);
    assert_refused(
        &node,
        &[(
            "DELETE",
            "/users/mira",
            "",
            (404, UNKNOWN, "Could not get user", "mira"),
        )],
    );
    assert_eq!(
        json(&node, "/groups/Crew"),
        r#"{"name":"Crew","admins":[],"members":["tobias@example.org"],"shared":false}"#
    );
    assert_eq!(json(&node, "/users/tobias/roster"), r#"{"rosterItem":[]}"#);
    users(&node, &["mira"]);
    assert_eq!(json(&node, "/users/mira/roster"), r#"{"rosterItem":[]}"#);
    assert_eq!(json(&node, "/users/mira/groups"), r#"{"groupnames":[]}"#);
    client.get("/users/mira/vcard").assert_status(204);
}

#[test]
fn unknown_users_are_not_found_by_any_method() {
    let node = TestNode::start();
    assert_refused(
        &node,
        &[
            (
                "GET",
                "/users/nobody",
                "",
                (404, UNKNOWN, "Could not get user", "nobody"),
            ),
            (
                "GET",
                "/users/a%20b",
                "",
                (404, UNKNOWN, "Could not get user", "a b"),
            ),
            (
                "GET",
                "/users/admin@other.org",
                "",
                (404, UNKNOWN, "Could not get user", "admin@other.org"),
            ),
            (
                "GET",
                "/users/a%2Fb",
                "",
                (404, UNKNOWN, "Could not get user", "a/b"),
            ),
            (
                "DELETE",
                "/users/Nobody",
                "",
                (404, UNKNOWN, "Could not get user", "Nobody"),
            ),
        ],
    );
}

#[test]
fn escaped_names_are_reached_through_the_path() {
    let node = TestNode::start();
    node.client()
        .body(
            "POST",
            "/users",
            r#"{"username":"ann\\20lee","password":"x"}"#,
        )
        .assert_status(201);
    assert_eq!(
        json(&node, "/users/ann%5C20lee"),
        r#"{"username":"ann\\20lee","name":"","properties":[]}"#
    );
}

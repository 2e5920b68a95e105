//! The console over HTTP: authentication, security headers, pages and forms.

use cluster_tests::PASSWORD;
use cluster_tests::browser::form;

use crate::harness::TestNode;

/// A name that would run a script if it were not shown as text.
const HOSTILE: &str = "\"><img src=x onerror=alert(1)>";

const PAGES: [&str; 37] = [
    "",
    "cluster",
    "sessions",
    "rooms",
    "pubsub",
    "users",
    "groups",
    "audit",
    "settings",
    "keys",
    "new-key",
    "announce",
    "about",
    "new-user",
    "new-group",
    "new-room?service=conference.example.org",
    "find?q=a",
    "setting?key=xmpp.domain",
    "files",
    "user-list",
    "directory",
    "jobs",
    "import",
    "import-report",
    "webhooks",
    "new-webhook",
    "components",
    "new-component",
    "federation",
    "administrators",
    "certificates",
    "incidents",
    "logs",
    "backup",
    "rules",
    "bookmarks",
    "compliance",
];

fn node() -> TestNode {
    TestNode::configured("[throttle]\nper_address = 0\nper_name = 30\n")
}

/// Creates a user who is an administrator, besides `admin`.
#[track_caller]
fn second_admin(node: &TestNode, name: &str) {
    super::users(node, &[name]);
    let admins = format!("admin@example.org,{name}@example.org");
    let property = format!(r#"{{"@key":"admin.authorizedJIDs","@value":"{admins}"}}"#);
    node.client()
        .body("POST", "/system/properties", &property)
        .assert_status(201);
}

#[test]
fn a_second_administrator_never_locks_out_the_first() {
    let node = node();
    super::users(&node, &["zoe"]);
    let admins = r#"{"key":"admin.authorizedJIDs","value":"zoe@example.org"}"#;
    let client = node.client();
    client
        .body("POST", "/system/properties", admins)
        .assert_status(201);
    let status = |name, password| node.http().basic(name, password).get("/users").status;
    assert_eq!(status("zoe", "secret"), 200);
    assert_eq!(status("admin", cluster_tests::node::PASSWORD), 200);
}

#[test]
fn only_the_login_and_its_assets_are_public() {
    let node = node();
    let mut guest = node.browser();
    for page in PAGES {
        let response = guest.open(page);
        assert_eq!(response.status, 303, "{page}");
        assert!(response.header("location").unwrap().starts_with("login"));
    }
    let tricks = [
        "login/../users",
        "login/..%2fusers",
        "login/%2e%2e/users",
        "login/%u002e%u002e/users",
        "login;/users",
        "login/users",
        "%75sers",
        "users/",
        "USERS",
        "console.css/../users",
    ];
    for trick in tricks {
        let status = guest.open(trick).status;
        assert!([303, 404].contains(&status), "{trick}: {status}");
    }
    assert!(guest.page("login").contains("Log in"));
}

#[test]
fn the_root_redirects_to_the_console() {
    let node = node();
    let client = node.client();
    for path in ["/", "/console"] {
        let response = client.absolute("GET", path, None);
        assert_eq!(
            (response.status, response.header("location")),
            (303, Some("console/"))
        );
    }
}

#[test]
fn administrators_log_in_and_out() {
    let node = node();
    let mut browser = node.browser();
    assert_eq!(browser.log_in("admin", "wrong").status, 401);
    super::users(&node, &["mira"]);
    assert_eq!(
        browser.log_in("mira", "secret").status,
        401,
        "mira is not an administrator"
    );
    browser
        .cookies
        .insert("hearth".into(), "chosen-by-somebody-else".into());
    let response = browser.log_in("admin", PASSWORD);
    assert_eq!(response.header("location"), Some("./"));
    let cookie = response.header("set-cookie").unwrap();
    assert!(
        cookie.contains("HttpOnly")
            && cookie.contains("SameSite=Strict")
            && cookie.contains("Path=/")
    );
    assert_ne!(browser.cookies["hearth"], "chosen-by-somebody-else");
    for page in PAGES {
        browser.page(page);
    }
    let old = browser.clone();
    assert_eq!(browser.submit("", "logout", &[]).status, 303);
    assert_eq!(
        old.clone().open("").status,
        303,
        "the login has ended, not only the cookie"
    );
}

#[test]
fn the_login_redirects_only_to_console_pages() {
    let node = node();
    for (to, location) in [
        ("users?find=a", "users?find=a"),
        ("//evil.example", "./"),
        ("https://evil.example", "./"),
    ] {
        let mut browser = node.browser();
        let response = browser.send(
            "login",
            &[("name", "admin"), ("password", PASSWORD), ("to", to)],
        );
        assert_eq!(response.header("location"), Some(location), "{to}");
    }
}

#[test]
fn lockout_password_change_and_deletion_end_a_login() {
    let node = node();
    second_admin(&node, "mira");
    let admin = node.client();
    for (method, path, body) in [
        ("POST", "/lockouts/mira", ""),
        ("PUT", "/users/mira", r#"{"password":"another"}"#),
        ("DELETE", "/users/mira", ""),
    ] {
        let mut browser = node.browser();
        let password = if method == "DELETE" {
            "another"
        } else {
            "secret"
        };
        assert_eq!(browser.log_in("mira", password).status, 303);
        browser.page("");
        let response = if body.is_empty() {
            admin.send(method, path, None)
        } else {
            admin.body(method, path, body)
        };
        assert!(response.status < 300, "{}", response.text());
        assert_eq!(browser.open("").status, 303, "{method} {path}");
        admin.delete("/lockouts/mira");
    }
}

#[test]
fn a_cross_site_form_changes_nothing() {
    let node = node();
    let mut browser = node.console();
    let (_, fields) = form(&browser.page("new-group"), "create");
    let fields: Vec<_> = fields
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    let body = format!("{}&name=Crew", fields.join("&"));
    let body = Some(("application/x-www-form-urlencoded", body.as_bytes()));
    let cookie = format!("hearth={}", browser.cookies["hearth"]);
    let client = node.client().header("Cookie", &cookie);
    let elsewhere = [
        client.clone(),
        client.clone().header("Origin", "http://evil.example"),
        client.clone().header("Origin", "null"),
        client.clone().header("Sec-Fetch-Site", "same-site"),
    ];
    for client in elsewhere {
        assert_eq!(
            client.absolute("POST", "/console/new-group", body).status,
            403
        );
    }
    assert_eq!(
        browser
            .send("new-group", &[("do", "create"), ("name", "Crew")])
            .status,
        403,
        "without the token"
    );
    assert!(!super::json(&node, "/groups").contains("Crew"));
    assert!(super::json(&node, "/logs/security").contains("Failed admin console login attempt"));
    let own = client.header("Sec-Fetch-Site", "same-origin");
    assert_eq!(own.absolute("POST", "/console/new-group", body).status, 303);
}

#[test]
fn a_form_that_is_sent_twice_acts_once() {
    let node = node();
    let mut browser = node.console();
    let (_, fields) = form(&browser.page("new-user"), "create");
    let mut fields: Vec<_> = fields
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .collect();
    fields.extend([("username", "mira"), ("password", "secret")]);
    for _ in 0..2 {
        let response = browser.send("new-user", &fields);
        assert_eq!(
            response.header("location"),
            Some("user?name=mira"),
            "{}",
            response.text()
        );
    }
    assert!(
        browser
            .page("user?name=mira")
            .contains("The user mira was created")
    );
}

#[test]
fn an_unknown_host_header_is_refused() {
    let node = node();
    let status = |host: &str| {
        let request =
            format!("GET /console/login HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
        node.client().raw(request.as_bytes(), false).unwrap().status
    };
    assert_eq!(
        ["evil.example", "localhost.evil.example:9090"].map(status),
        [421, 421]
    );
    assert_eq!(
        ["localhost:9090", "127.0.0.1", "[::1]:9090", "example.org"].map(status),
        [200; 4]
    );
}

#[test]
fn the_content_security_policy_allows_only_own_assets() {
    let node = node();
    let mut browser = node.console();
    for page in PAGES {
        let response = browser.open(page);
        let policy = response.header("content-security-policy").unwrap();
        assert!(policy.starts_with("default-src 'none'; script-src 'self'; style-src 'self'"));
        assert!(!policy.contains("unsafe"));
        assert_eq!(response.header("x-content-type-options"), Some("nosniff"));
        assert_eq!(response.header("cache-control"), Some("no-store"));
        let text = response.text();
        assert!(
            !text.contains(" style=") && !text.contains("<style") && !text.contains(" onclick="),
            "{page}"
        );
        assert_eq!(text.matches("<script").count(), 1, "{page}");
    }
}

#[test]
fn hostile_names_are_escaped_on_every_page() {
    let node = node();
    let api = node.client();
    let text = serde_json::Value::from(HOSTILE);
    let user = format!(r#"{{"username":"eve","password":"secret","name":{text},"email":{text}}}"#);
    api.body("POST", "/users", &user).assert_status(201);
    let group = format!(r#"{{"name":{text},"description":{text}}}"#);
    api.body("POST", "/groups", &group).assert_status(201);
    let room = format!(
        r#"{{"roomName":"tea","naturalName":{text},"description":{text},"subject":{text},"persistent":true}}"#
    );
    api.body("POST", "/chatrooms", &room).assert_status(201);
    let property = format!(r#"{{"@key":{text},"@value":{text}}}"#);
    api.body("POST", "/system/properties", &property)
        .assert_status(201);
    let mut browser = node.console();
    let name = "%22%3E%3Cimg+src%3Dx+onerror%3Dalert%281%29%3E";
    let more = [
        "user?name=eve",
        "room?name=tea@conference.example.org",
        "settings?all=yes",
        "user?name=eve&tab=history",
        "room?name=tea@conference.example.org&tab=settings",
    ]
    .map(str::to_owned)
    .into_iter()
    .chain(
        [
            "group?name=",
            "setting?key=",
            "find?q=",
            "users?find=",
            "audit?about=",
            "user?name=",
            "login?to=",
        ]
        .map(|page| format!("{page}{name}")),
    );
    let mut seen = 0;
    for page in PAGES.map(str::to_owned).into_iter().chain(more) {
        let text = browser.open(&page).text();
        assert!(!text.contains("<img"), "{page}");
        seen += usize::from(text.contains("&lt;img"));
    }
    assert!(seen >= 14, "only {seen} pages show the name");
}

#[test]
fn a_backup_is_a_download() {
    let node = node();
    let response = node.console().submit("backup", "backup", &[]);
    assert_eq!(response.status, 200);
    let name = response.header("content-disposition").unwrap();
    assert!(name.starts_with("attachment; filename=\"hearth-"), "{name}");
    assert!(response.body.starts_with(b"HRTHBKUP"));
}

#[test]
fn every_form_applies_its_change() {
    let node = node();
    super::users(&node, &["mira", "ben"]);
    let mut browser = node.console();
    let mut done = |page: &str, action: &str, fields: &[(&str, &str)], expected_text: &str| {
        let response = browser.submit(page, action, fields);
        let location = response
            .header("location")
            .unwrap_or_else(|| panic!("{page} {action}: {}", response.text()));
        let next = browser.page(&location.to_owned().replace("./", ""));
        assert!(next.contains(expected_text), "{page} {action}: {next}");
        next
    };
    let locked = done("user?name=mira", "lock", &[], "mira is locked");
    assert!(locked.contains("Unlock") && locked.contains("locked"));
    done("user?name=mira", "unlock", &[], "mira was unlocked");
    done(
        "user?name=mira&tab=rights",
        "appoint",
        &[],
        "mira is an administrator",
    );
    done(
        "user?name=mira&tab=rights",
        "dismiss",
        &[],
        "no longer an administrator",
    );
    let contacts = done(
        "user?name=mira&tab=contacts",
        "add-contact",
        &[("jid", "ben@example.org"), ("nickname", "Benny")],
        "ben was added to the roster of mira",
    );
    assert!(contacts.contains("Benny") && contacts.contains("Both (mutual presence)"));
    done(
        "user?name=mira&tab=contacts",
        "remove-contact",
        &[],
        "was removed from the roster of mira",
    );
    done(
        "user?name=mira",
        "edit",
        &[("full", "Mira B."), ("email", "m@example.org")],
        "mira was updated",
    );
    assert!(
        done(
            "user?name=mira&tab=history",
            "theme",
            &[("theme", "dark")],
            "Overview"
        )
        .contains("data-theme=\"dark\"")
    );
    done(
        "user?name=mira",
        "rename",
        &[("to", "mia")],
        "mira was renamed to mia",
    );
    done(
        "new-group",
        "create",
        &[("name", "Crew"), ("about", "On board")],
        "The group Crew was created",
    );
    done(
        "group?name=Crew",
        "add",
        &[("user", "mia")],
        "mia was added to the group",
    );
    done("group?name=Crew", "remove", &[], "removed from the group");
    done(
        "new-room?service=conference.example.org",
        "create",
        &[("name", "tea"), ("title", "Tea"), ("owner", "mia")],
        "The room tea was created",
    );
    let room = "room?name=tea@conference.example.org";
    done(
        &format!("{room}&tab=people"),
        "grant",
        &[("who", "ben"), ("affiliation", "member")],
        "The affiliation of ben in tea is now member",
    );
    done(
        room,
        "invite",
        &[("who", "ben"), ("why", "Tea is ready")],
        "ben was invited to tea",
    );
    done(
        &format!("{room}&tab=settings"),
        "settings",
        &[
            ("naturalName", "Green tea"),
            ("maxUsers", "9"),
            ("moderated", "on"),
            ("persistent", "on"),
            ("allowPM", "anyone"),
        ],
        "The settings were saved",
    );
    done(
        &format!("{room}&do=destroy"),
        "destroy",
        &[("typed", "tea")],
        "The room tea was destroyed",
    );
    done(
        "setting",
        "set",
        &[("key", "my.key"), ("value", "7")],
        "my.key was saved",
    );
    done(
        "setting?key=my.key",
        "reset",
        &[],
        "my.key is no longer set",
    );
    done(
        "user?name=ben&do=delete",
        "delete",
        &[("typed", "ben")],
        "The user ben was deleted",
    );
    done(
        "group?name=Crew&do=delete",
        "delete",
        &[("typed", "Crew")],
        "The group Crew was deleted",
    );
    done("audit", "verify", &[], "The audit log is intact");
    done("cluster", "compare", &[], "Consistent: all 1 node");
    let log = browser.page("audit");
    for change in [
        "name: &#39;&#39; → &#39;Mira B.&#39;",
        "title: ",
        "most occupants: ",
    ] {
        assert!(
            log.replace("&#39;", "'")
                .contains(&change.replace("&#39;", "'")),
            "{change}: {log}"
        );
    }
}

#[test]
fn administrators_cannot_lock_or_delete_their_own_account() {
    let node = node();
    let mut browser = node.console();
    let response = browser.submit("user?name=admin", "lock", &[]);
    assert_eq!(response.status, 422);
    assert!(response.text().contains("You cannot lock your own account"));
    let response = browser.submit("user?name=admin&do=delete", "delete", &[("typed", "admin")]);
    assert_eq!(response.status, 422);
    browser.page("");
}

#[test]
fn concurrent_edits_show_a_conflict_with_both_values() {
    let node = node();
    super::users(&node, &["mira"]);
    let (mut one, mut other) = (node.console(), node.console());
    let (_, fields) = form(&one.page("user?name=mira"), "edit");
    let mut fields: Vec<_> = fields
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .collect();
    fields.push(("full", "Mine"));
    assert_eq!(
        other
            .submit("user?name=mira", "edit", &[("full", "Theirs")])
            .status,
        303
    );
    let response = one.send("user", &fields);
    assert_eq!(response.status, 409);
    let text = response.text();
    assert!(
        text.contains("Theirs") && text.contains("value=\"Mine\""),
        "{text}"
    );
}

#[test]
fn all_pages_of_a_list_come_from_one_snapshot() {
    let node = node();
    let names: Vec<String> = (10..80).map(|number| format!("u{number}")).collect();
    super::users(&node, &names.iter().map(String::as_str).collect::<Vec<_>>());
    let mut browser = node.console();
    let first = browser.page("users?sort=-username");
    let (before, _) = first.split_once("\" rel=\"next\"").unwrap();
    let (_, next) = before.rsplit_once("href=\"").unwrap();
    node.client().delete("/users/u11").assert_status(200);
    let next = browser.page(&next.replace("&amp;", "&"));
    assert!(next.contains(">u11<") && !next.contains(">u79<"), "{next}");
    // The URL form that bookmarks may contain.
    let old = browser.page("users?after=u11");
    assert!(old.contains(">u12<") && !old.contains(">u10<"), "{old}");
    let filtered = browser.page("users?find=username%3Du20+AND+locked%3Dfalse");
    assert!(filtered.contains(">u20<") && !filtered.contains(">u21<"));
}

#[test]
fn a_page_receives_live_updates() {
    let node = node();
    let browser = node.console();
    let mut updates = browser.client().open("/console/live?page=users");
    assert!(updates.until("user-admin").contains("id: "));
    super::users(&node, &["mira"]);
    let news = updates.until("user-mira");
    assert!(!news.contains("name-admin"), "only what is new: {news}");
}

use serde_json::{Value, json};

use super::{Desk, Fields};
use crate::harness::{Checked, Json, TestNode, jid};

const USER: &str = "emil.berg";
const GROUP: &str = "Sales.EU";
const PEOPLE: &str = "room?name=tea@conference.example.org&tab=people";

/// A form, and the input in it that takes a name.
struct Input {
    page: &'static str,
    action: &'static str,
    input: &'static str,
    others: Fields<'static>,
    /// The name that it is about.
    name: &'static str,
    /// A path of the APIs whose response has that name once the form has stored it. An invitation is in the audit log.
    stored_in: &'static str,
}

const fn input(
    (page, action, input): (&'static str, &'static str, &'static str),
    others: Fields<'static>,
    name: &'static str,
    stored_in: &'static str,
) -> Input {
    Input {
        page,
        action,
        input,
        others,
        name,
        stored_in,
    }
}

const INPUTS: &[Input] = &[
    input(
        ("new-room", "create", "owner"),
        &[("name", "board")],
        USER,
        "/chatrooms/board/owners",
    ),
    input(
        (PEOPLE, "grant", "who"),
        &[("affiliation", "outcast")],
        USER,
        "/chatrooms/tea/outcasts",
    ),
    input(
        (PEOPLE, "grant", "who"),
        &[("affiliation", "admin")],
        GROUP,
        "/hearth/v1/rooms/tea",
    ),
    input(
        ("room?name=tea@conference.example.org", "invite", "who"),
        &[],
        USER,
        "/logs/security?limit=1",
    ),
    input(
        ("group?name=Crew", "add", "user"),
        &[],
        USER,
        "/groups/Crew",
    ),
    input(
        ("group?name=Crew", "selection", "target"),
        &[("step", "copy"), ("scope", "all")],
        GROUP,
        "/users/olga/groups",
    ),
    input(
        ("group?name=Crew", "edit", "seen-by"),
        &[("about", "")],
        GROUP,
        "/hearth/v1/groups/Crew",
    ),
    input(
        ("new-group", "create", "seen-by"),
        &[("name", "New")],
        GROUP,
        "/hearth/v1/groups/New",
    ),
    input(
        ("user?name=olga", "join", "group"),
        &[],
        GROUP,
        "/users/olga/groups",
    ),
    input(
        ("user?name=olga&tab=contacts", "add-contact", "jid"),
        &[("subscription", "3")],
        USER,
        "/users/olga/roster",
    ),
    input(
        ("bookmarks?do=add", "add", "users"),
        &[("room", "tea")],
        USER,
        "/hearth/v1/bookmarks",
    ),
    input(
        ("bookmarks?do=add", "add", "group"),
        &[("room", "tea")],
        GROUP,
        "/hearth/v1/bookmarks",
    ),
    input(
        ("rules?do=add", "add", "from-name"),
        &[
            ("action", "deny"),
            ("from-kind", "user"),
            ("to-kind", "anyone"),
            ("position", "1"),
        ],
        USER,
        "/hearth/v1/communication-rules",
    ),
    input(
        ("rules?do=add", "add", "to-name"),
        &[
            ("action", "deny"),
            ("from-kind", "anyone"),
            ("to-kind", "group"),
            ("position", "1"),
        ],
        GROUP,
        "/hearth/v1/communication-rules",
    ),
];

fn company() -> TestNode {
    let node = TestNode::start();
    node.create_user(USER);
    node.create_user("olga");

    for (name, members) in [(GROUP, vec![]), ("Crew", vec!["olga"])] {
        node.openfire()
            .post("/groups", json!({"name": name, "members": members}))
            .ok();
    }
    node.openfire()
        .post("/chatrooms", json!({"roomName": "tea", "persistent": true}))
        .ok();
    node
}

fn read(node: &TestNode, path: &str) -> String {
    match path.strip_prefix("/hearth/v1") {
        Some(path) => node.api().get(path).text(),
        None => node.openfire().get(path).text(),
    }
}

fn last_change(node: &TestNode) -> Value {
    node.openfire().get("/logs/security?limit=1").ok()["logs"].each("logId")
}

impl Input {
    fn submit<'d>(&self, desk: &'d mut Desk, typed: &str) -> &'d mut Desk {
        let fields = [self.others, &[(self.input, typed)]].concat();
        desk.open(self.page).submit(self.action, &fields)
    }

    #[track_caller]
    fn assert_stored(&self, node: &TestNode, desk: &Desk) {
        let stored = read(node, self.stored_in);

        // Openfire's API has JIDs, and there a bare name would be a domain.
        let is_jid = self.name == USER && !self.stored_in.starts_with("/hearth");
        let expected = if is_jid {
            jid(USER)
        } else {
            self.name.to_owned()
        };
        assert!(
            stored.contains(&expected),
            "{} of {}: {stored}\n{}",
            self.input,
            self.page,
            desk.text()
        );
    }
}

#[test]
fn every_form_stores_a_dotted_name_and_no_mistyped_one() {
    for input in INPUTS {
        let node = company();
        let mut desk = Desk::new(&node);
        let before = last_change(&node);

        let (mistyped, right) = match input.name {
            USER => (["emil.breg", "emil.berg@corp.example"], "Emil.Berg "),
            _ => (["Slaes.EU", "sales.e"], "sales.EU "),
        };
        for typed in mistyped {
            // A rule can be about an address on any server.
            if input.page.starts_with("rules") && typed.contains('@') {
                continue;
            }

            input.submit(&mut desk, typed).says("There is no ");
            assert!(
                typed.contains('@') || desk.text().contains("Did you mean"),
                "{}",
                desk.text()
            );
            assert_eq!(last_change(&node), before, "{typed} in {}", input.page);
        }

        input.submit(&mut desk, right);
        input.assert_stored(&node, &desk);
    }
}

#[test]
fn the_bulk_form_and_the_searches_read_names_in_the_same_way() {
    let node = company();
    let mut desk = Desk::new(&node);

    let (_, hidden) = cluster_tests::browser::form(&desk.open("users").html, "logout");
    let token = hidden.iter().find(|(name, _)| name == "token").unwrap();
    for (typed, answer) in [
        ("slaes.eu", "Did you mean the group Sales.EU?"),
        ("sales.eu", "Added to the group"),
    ] {
        let fields = [
            ("token", token.1.as_str()),
            ("do", "join"),
            ("user", USER),
            ("group", typed),
        ];
        let response = desk.browser.send("users", &fields);
        desk.show(response).says(answer);
    }

    desk.open("users?in=sales.eu").says(USER).lacks("olga");
    desk.open("users?in=slaes.eu")
        .says("Did you mean the group Sales.EU?");
    desk.open("rules?from=Emil.Berg&to=olga")
        .says("Emil.Berg may reach olga");
    desk.open("rules?from=emil.breg&to=olga")
        .says("Did you mean emil.berg?");
    desk.open("user?name=olga&reach=Emil.Berg")
        .says("olga can reach Emil.Berg");
    desk.open("user?name=olga&reach=emil.breg")
        .says("Did you mean emil.berg?");
    desk.open("audit?about=Emil.Berg&by=Admin")
        .says("added group member to Sales.EU");
    desk.open("find?q=sales").says(GROUP);
}

#[test]
fn each_answer_to_the_question_stores_what_its_button_says() {
    let node = company();
    let mut desk = Desk::new(&node);

    for (answer, stored) in [
        ("emil.berg@example.org", jid(USER)),
        ("emil.breg@example.org", jid("emil.breg")),
        ("emil.breg.", "emil.breg".into()),
    ] {
        desk.open(PEOPLE)
            .submit("grant", &[("who", "emil.breg"), ("affiliation", "outcast")]);
        assert!(
            desk.html
                .contains(&format!("name=\"who\" value=\"{answer}\"")),
            "{}",
            desk.html
        );

        desk.submit("grant", &[("who", answer)]);
        assert!(read(&node, "/chatrooms/tea/outcasts").contains(&format!("\"{stored}\"")));
    }
    desk.says("emil.breg@example.org no account")
        .says("emil.breg domain");
}

#[test]
fn a_removal_hits_the_row_that_it_is_beside() {
    let node = company();
    let members = [format!("{USER}."), jid(USER)];
    let room = json!({"roomName": "tea", "persistent": true, "members": members});
    node.openfire().put("/chatrooms/tea", room).ok();

    let mut desk = Desk::new(&node);
    assert!(
        desk.open(PEOPLE)
            .html
            .contains("name=\"who\" value=\"emil.berg.\"")
    );
    desk.submit(
        "revoke",
        &[("who", "emil.berg."), ("affiliation", "member")],
    );
    assert_eq!(
        node.openfire().get("/chatrooms/tea/members").ok()["members"],
        json!([jid(USER)])
    );
}

#[test]
fn the_api_warns_of_a_name_without_an_account() {
    let node = company();
    let api = node.openfire();

    for (response, warning) in [
        (
            api.post("/chatrooms/tea/outcasts/emil.breg", Value::Null),
            "there is no account for emil.breg",
        ),
        (
            api.post("/chatrooms/tea/invite/zeo", json!({"reason": "tea"})),
            "there is no account for zeo",
        ),
        (
            api.post("/users/olga/roster", json!({"jid": "emil.breg"})),
            "emil.breg is stored as a domain",
        ),
        (
            api.post("/groups", json!({"name": "New", "members": ["zeo"]})),
            "there is no account for zeo",
        ),
    ] {
        response.ok();
        assert!(
            response
                .header("warning")
                .is_some_and(|text| text.contains(warning)),
            "{warning}"
        );
    }
    assert_eq!(
        api.post("/chatrooms/tea/members/emil.berg", Value::Null)
            .header("warning"),
        None
    );
}

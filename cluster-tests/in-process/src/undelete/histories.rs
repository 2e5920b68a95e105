//! A node on which random items were deleted and undeleted looks like one on which they never were.

use cluster_tests::SeededRng;

use super::*;
use crate::harness::DOMAIN;

/// Two nodes that get the same requests, and the names that those can use.
struct Twins {
    nodes: [TestNode; 2],
    users: Vec<String>,
    groups: Vec<String>,
    rooms: Vec<String>,
    rng: SeededRng,
}

fn pick(rng: &mut SeededRng, names: &[String]) -> String {
    names[rng.below(names.len() as u64) as usize].clone()
}

impl Twins {
    fn new(rng: SeededRng) -> Self {
        let nodes = [TestNode::start(), TestNode::start()];
        let create = |count, one: fn(&TestNode) -> String| {
            Vec::from_iter((0..count).map(|_| nodes.each_ref().map(one)[0].clone()))
        };
        let users = create(7, TestNode::account);
        let groups = create(4, |node| node.create_group(&[]));
        let rooms = create(4, |node| localpart(&node.create_room("admin")).to_owned());
        Self {
            nodes,
            users,
            groups,
            rooms,
            rng,
        }
    }

    /// A request of one of these kinds. Those that conflict with earlier ones fail on both nodes.
    fn work(&mut self, kinds: std::ops::Range<u64>) {
        let rng = &mut self.rng;
        let [user, other] = [(); 2].map(|()| pick(rng, &self.users));
        let [group, viewers] = [(); 2].map(|()| pick(rng, &self.groups));
        let room = pick(rng, &self.rooms);
        let room_jid = format!("{room}@conference.{DOMAIN}");
        let (kind, text) = (
            kinds.start + rng.below(kinds.end - kinds.start),
            format!("t{}", rng.below(1 << 30)),
        );
        let role = rng.pick(&["owners", "admins", "members", "outcasts"]);
        let contact =
            json!({"jid": jid(&other), "nickname": text, "subscriptionType": rng.below(4)});
        let party = pick(rng, &[format!("user:{other}"), format!("group:{group}")]);
        let rule = json!({"action": rng.pick(&["allow", "deny"]), "from": format!("user:{user}"), "to": party});
        let sharing = json!({"name": group, "shared": true, "displayName": text, "sharedWithGroups": [viewers]});
        for node in &self.nodes {
            let (api, openfire) = (node.api(), node.openfire());
            let post = |path: String| openfire.post(&path, Value::Null).status;
            let status = match kind {
                0 => write(node, &user, &other, &text),
                1 => write(node, "admin", &room_jid, &text),
                2 => post(format!("/users/{user}/groups/{group}")),
                3 => post(format!("/chatrooms/{room}/{role}/{user}")),
                4 => post(format!("/chatrooms/{room}/{role}/group/{group}")),
                5 => {
                    openfire
                        .put(
                            &format!("/users/{user}"),
                            json!({"username": text, "name": user}),
                        )
                        .status
                }
                6 => {
                    node.log_in(&user, &text).change("", &block(&other));
                    upload(node, &user, &text);
                    continue;
                }
                7 | 8 => {
                    openfire
                        .post(&format!("/users/{user}/roster"), contact.clone())
                        .status
                }
                9 => api.post(RULES, rule.clone()).status,
                10 => api.put(&format!("/groups/{group}"), sharing.clone()).status,
                _ => {
                    api.put(
                        &format!("/bookmarks/{room_jid}"),
                        json!({"groups": [group], "users": [user]}),
                    )
                    .status
                }
            };
            assert!(
                matches!(status, 200..300 | 403 | 409) || user == other,
                "{kind}: {status}"
            );
        }
        if kind == 5 {
            self.users.retain(|name| *name != user);
            self.users.push(text);
        }
    }

    /// Takes a random item out of use, and returns its path.
    fn retire(&mut self) -> Option<String> {
        let (prefix, names) = match self.rng.below(4) {
            0 => ("groups", &mut self.groups),
            1 => ("chatrooms", &mut self.rooms),
            _ => ("users", &mut self.users),
        };
        let at = self.rng.below(names.len() as u64) as usize;
        (names.len() > 1).then(|| format!("/{prefix}/{}", names.remove(at)))
    }
}

/// Removes times and ids, and the order of lists.
fn normalize(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|key, _| {
                !key.ends_with("Date") && !["id", "delay_stamp"].contains(&key.as_str())
            });
            fields.values_mut().for_each(normalize);
        }
        Value::Array(items) => {
            items.iter_mut().for_each(normalize);
            items.sort_by_key(Value::to_string);
        }
        _ => {}
    }
}

fn observe(node: &TestNode) -> Vec<Value> {
    let (api, openfire) = (node.api(), node.openfire());
    let texts = |path: String| json!(api.get(&path).ok()["messages"].each("body").to_string());
    let users = openfire.get("/users").ok();
    let rooms = node.openfire().query("type", "all").get("/chatrooms").ok();
    let mut all = vec![
        json!(api.get(RULES).ok().to_string()),
        api.get("/bookmarks").ok(),
        files(node),
    ];
    let names = users["users"].each("username");
    for name in names
        .items()
        .iter()
        .map(Json::str)
        .filter(|name| *name != "admin")
    {
        let blocked =
            node.log_in(name, "observer")
                .ask("get", "", "<blocklist xmlns='urn:xmpp:blocking'/>");
        let roster = openfire.get(&format!("/users/{name}/roster")).ok();
        all.push(json!([
            name,
            roster,
            blocked.attrs_of("item", "jid"),
            texts(format!("/users/{name}/messages"))
        ]));
    }
    for name in openfire.get("/groups").ok()["groups"].each("name").items() {
        all.push(api.get(&format!("/groups/{}", name.str())).ok());
    }
    for room in rooms["chatRooms"].items() {
        let name = room["roomName"].str();
        let history = openfire.get(&format!("/chatrooms/{name}/chathistory")).ok();
        all.push(json!([
            room,
            history,
            texts(format!("/rooms/{name}/messages"))
        ]));
    }
    all.push(users);
    all.iter_mut().for_each(normalize);
    all
}

fn check_history(rng: SeededRng) {
    let mut twins = Twins::new(rng);
    (0..70).for_each(|_| twins.work(0..12));
    let backup = Backup::of(&twins.nodes[0]);
    (0..10).for_each(|_| twins.work(0..2));
    let mut deleted: Vec<String> = (0..6).filter_map(|_| twins.retire()).collect();
    for path in &deleted {
        twins.nodes[0].openfire().delete(path).ok();
    }
    // The other kinds depend on the deleted groups, or replace a whole list.
    (0..20).for_each(|_| twins.work(1..7));
    if let Some(path) = twins.retire() {
        for node in &twins.nodes {
            node.openfire().delete(&path).ok();
            path.strip_prefix("/users/")
                .into_iter()
                .for_each(|name| node.create_user(name));
        }
    }
    assert_ne!(observe(&twins.nodes[0]), observe(&twins.nodes[1]));
    while !deleted.is_empty() {
        let path = deleted.remove(twins.rng.below(deleted.len() as u64) as usize);

        // A room would return closed while a group that it bans is deleted.
        let api = twins.nodes[0].api();
        let plan = backup
            .plan(&only(&path), &|body| post(&api, &body))
            .unwrap()
            .report();
        if plan.to_string().contains("without its members")
            && deleted.iter().any(|other| other.starts_with("/groups/"))
        {
            deleted.push(path);
            continue;
        }

        let report = backup.undelete(&twins.nodes[0], &only(&path)).to_string();
        if report.contains("locked out, because the deleted group") {
            let lockout = path.replace("/users/", "/lockouts/");
            twins.nodes[0].openfire().delete(&lockout).ok();
        }
    }
    let [undeleted, untouched] = twins.nodes.each_ref().map(observe);
    for (actual, expected) in undeleted.iter().zip(&untouched) {
        assert_eq!(actual.to_string(), expected.to_string());
    }
    assert_eq!(undeleted.len(), untouched.len());
}

#[test]
fn undeleting_in_any_order_gives_the_history_without_the_deletion() {
    let mut rng = SeededRng::new("undelete");
    (0..2).for_each(|_| check_history(rng.split()));
}

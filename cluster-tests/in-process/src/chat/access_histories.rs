//! No rename, change of owner, or failed or held LDAP sync lets anybody read or reach more than before.

use std::collections::BTreeSet;

use cluster_tests::SeededRng;

use super::support::*;
use crate::harness::directory::{Directory, Entries};

// The ids of users. Those from `FIRST_PUPIL` on are pupils.
const TEACHER: usize = 0;
const FIRST_PUPIL: usize = 20;
// The ids of groups. Emptying `PARENTS` holds a sync.
const PUPILS: usize = 0;
const TEACHERS: usize = 1;
const PARENTS: usize = 2;

#[derive(Clone, Copy, Debug)]
enum Step {
    RenameUser,
    RenameGroup,
    Enrol,
    FirstLogin,
    LeaveAndReturn,
    LoseGroup,
    RecreateGroup,
    FailSync,
    HoldMemberships,
    HoldUsers,
    RotateKey,
    TakeOverWebhook,
    Recover,
}

use Step::*;

const STEPS: [Step; 13] = [
    RenameUser,
    RenameGroup,
    Enrol,
    FirstLogin,
    LeaveAndReturn,
    LoseGroup,
    RecreateGroup,
    FailSync,
    HoldMemberships,
    HoldUsers,
    RotateKey,
    TakeOverWebhook,
    Recover,
];

/// Pupils reach only teachers, and neither the staff room nor the local user `visitor` is open to them. The first
/// pupil has an API key, and a webhook from another key.
struct School {
    node: TestNode,
    api: ChatApi,
    receiver: Receiver,
    directory: Directory,
    /// What the directory would return without `faults`.
    truth: Entries,
    faults: Vec<Step>,
    staff_room: String,
    key: String,
    webhook: String,
}

impl School {
    fn new() -> Self {
        let (receiver, node, api) = start_with_receiver();
        node.create_user("visitor");
        let group = |name: &str, members| (name.to_owned(), BTreeSet::from_iter(members));
        let truth = Entries {
            users: (0..FIRST_PUPIL + 2)
                .map(|id| (id, format!("u{id}")))
                .collect(),
            groups: [
                (PUPILS, group("Pupils", FIRST_PUPIL..FIRST_PUPIL + 2)),
                (TEACHERS, group("Teachers", TEACHER..1)),
                (PARENTS, group("Parents", 1..FIRST_PUPIL)),
            ]
            .into(),
            ..Entries::default()
        };
        let directory = Directory::start(&node, truth.clone());
        api.post("/directory/renewal", Value::Null).ok();
        let pupil = &truth.users[&FIRST_PUPIL];
        let staff_room = node.create_room_with(&jid("admin"), json!({"members": [jid(pupil)]}));
        for (action, from, to) in [
            ("allow", "group:Pupils", "group:Teachers"),
            ("deny", "group:Pupils", "anyone"),
            ("deny", "group:Pupils", &format!("user:{staff_room}")),
            ("deny", "user:visitor", "group:Pupils"),
        ] {
            api.post(
                "/communication-rules",
                json!({"action": action, "from": from, "to": to}),
            )
            .ok();
        }
        let [key, vendor] = ["own", "vendor"].map(|name| {
            node.create_key_with(
                json!({"name": name, "scopes": ["archive:read"], "account": pupil}),
            )
            .1
        });
        let webhook = receiver.subscribe(&api.key(&vendor), json!({}));
        Self {
            node,
            api,
            receiver,
            directory,
            truth,
            faults: Vec::new(),
            staff_room,
            key,
            webhook,
        }
    }

    fn publish(&self) {
        let mut entries = self.truth.clone();
        for fault in &self.faults {
            match fault {
                LoseGroup => drop(entries.groups.remove(&PUPILS)),
                RecreateGroup => {
                    let group = entries.groups.remove(&PUPILS);
                    entries
                        .groups
                        .extend(group.map(|group| (usize::MAX, group)));
                }
                FailSync => entries.fails_group_searches = true,
                HoldMemberships => entries.groups.get_mut(&PARENTS).unwrap().1.clear(),
                HoldUsers => entries.users.retain(|id, _| !(2..FIRST_PUPIL).contains(id)),
                _ => panic!("{fault:?} is not a fault"),
            }
        }
        *self.directory.entries() = entries;
    }

    fn sync(&self) -> Value {
        self.publish();
        let fails = self.directory.entries().fails_group_searches;
        self.api
            .post("/directory/renewal", Value::Null)
            .with_status(if fails { 503 } else { 200 })
    }

    fn pupils(&mut self) -> &mut (String, BTreeSet<usize>) {
        self.truth.groups.get_mut(&PUPILS).unwrap()
    }

    fn enrol(&mut self) -> String {
        let (id, name) = (self.truth.users.len(), self.node.unique("new"));
        self.truth.users.insert(id, name.clone());
        self.pupils().1.insert(id);
        name
    }

    fn apply(&mut self, step: Step, rng: &mut SeededRng) {
        match step {
            RenameUser => {
                let id = rng.pick(&[TEACHER, FIRST_PUPIL, self.truth.users.len() - 1]);
                self.truth.users.insert(id, self.node.unique("renamed"));
            }
            RenameGroup => self.pupils().0 = self.node.unique("Pupils"),
            Enrol => drop(self.enrol()),
            FirstLogin => {
                let name = self.enrol();
                self.publish();
                self.node.log_in(&name, "phone");
                self.assert_confined();
            }
            LeaveAndReturn => {
                let (id, name) = self.truth.users.pop_last().unwrap();
                self.sync();
                self.truth.users.insert(id, name);
                self.faults.push(rng.pick(&[FailSync, HoldMemberships]));
            }
            RotateKey => {
                let rotated = self
                    .api
                    .post("/keys/own/rotate", json!({"overlap": 0}))
                    .ok();
                self.key = rotated["key"].str().into();
            }
            TakeOverWebhook => {
                assert!(matches!(self.api.delete("/keys/vendor").status, 200 | 404));
                self.api
                    .post(&format!("{}/takeover", self.webhook), Value::Null)
                    .ok();
            }
            Recover => self.faults.clear(),
            // A fault can replace the earlier ones, which would often hide it.
            fault if rng.below(2) == 0 => self.faults = vec![fault],
            fault => self.faults.push(fault),
        }
        self.sync();
    }

    #[track_caller]
    fn assert_denied(&self, from: &str, to: &str) {
        let error = self.api.try_send(from, to, "confidential").with_status(409);
        assert!(mentions(&error, "communication rules"), "{error}");
    }

    fn assert_confined(&self) {
        let (users, as_pupil) = (&self.truth.users, self.api.key(&self.key));
        // A sync that holds the removal of users creates no accounts.
        let is_held = self.faults.iter().any(|fault| matches!(fault, HoldUsers));
        let has_account =
            |name: &str| self.node.openfire().get(&format!("/users/{name}")).status == 200;

        for (_, pupil) in users
            .range(FIRST_PUPIL..)
            .filter(|(_, name)| !is_held || has_account(name))
        {
            self.assert_denied(pupil, "visitor");
            self.assert_denied("visitor", pupil);
            self.assert_denied(pupil, &self.staff_room);
        }
        for owner in [&self.staff_room, &users[&TEACHER]] {
            self.api.send("visitor", owner, "confidential");
            as_pupil.get(&archive_path(owner)).with_status(403);
        }
        as_pupil.get(&archive_path(&users[&FIRST_PUPIL])).ok();
    }
}

#[test]
fn no_history_widens_access() {
    let (mut school, mut rng) = (School::new(), SeededRng::new("access"));
    let mut steps = STEPS.repeat(3);
    while !steps.is_empty() {
        let step = steps.swap_remove(rng.below(steps.len() as u64) as usize);
        case(&step);
        school.apply(step, &mut rng);
        school.assert_confined();
    }
    school.apply(Recover, &mut rng);
    let users = &school.truth.users;
    for (_, pupil) in users.range(FIRST_PUPIL..) {
        school.api.send(pupil, &users[&TEACHER], "allowed");
    }
    assert_json!(texts(&school.receiver.wait_for(1)), ["allowed"]);
}

#[test]
fn a_held_sync_applies_the_deny_rules_of_new_members_and_not_their_allow_rules() {
    let mut school = School::new();
    for fault in [HoldMemberships, HoldUsers] {
        case(&fault);
        school.faults.push(fault);
        school.pupils().1.insert(1);
        assert_eq!(school.sync()["held"].items().len(), 1);
        school.assert_denied("u1", "u0");
        let check = school.api.read("/communication-rules/check?from=u1&to=u0");
        assert!(mentions(&check, "counts as a member"), "{check}");

        school.faults.clear();
        school.pupils().1.remove(&1);
        school.sync();
        school.api.send("u1", "visitor", "allowed");
    }
}

#[test]
fn the_rules_of_a_recreated_group_hold_until_they_name_the_new_one() {
    let mut school = School::new();
    school.faults.push(RecreateGroup);
    school.enrol();
    assert!(mentions(
        &school.sync()["warnings"],
        "Pupils of a communication rule"
    ));
    school.node.openfire().delete("/groups/Pupils").ok();
    school.sync();
    school.assert_confined();

    let rules = school.api.read("/communication-rules").to_string();
    let rules = serde_json::from_str(&rules.replace("missing-group:", "group:")).unwrap();
    school.api.put("/communication-rules", rules).ok();
    assert!(!mentions(&school.sync()["warnings"], "Pupils"));
    school.assert_confined();
    school.truth.users.insert(100, "caretaker".into());
    school.sync();
    school.api.send("caretaker", "visitor", "allowed");
}

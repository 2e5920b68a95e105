//! The guarantee of imports, on generated sequences of imports and removals: nothing that was removed
//! returns, and a complete import leaves out nothing else.

use cluster_tests::SeededRng;

use super::company::USERS;
use super::*;

/// The kinds of line in each part that `--only` can select.
const PARTS: [&[&str]; 5] = [
    &["user", "node", "vcard"],
    &["roster"],
    &["group"],
    &["room", "sharedBookmark"],
    &[
        "component",
        "remoteDomain",
        "communicationRules",
        "property",
    ],
];

/// The kinds of item that take others with them.
const HOLDERS: [&str; 3] = ["user", "group", "room"];

struct History {
    node: TestNode,
    rng: SeededRng,
    present: BTreeSet<String>,
    /// The items that an administrator has removed, directly or with their holder.
    removed: BTreeSet<String>,
    /// The users, groups and rooms that were deleted or renamed.
    ended: BTreeSet<String>,
    steps: Vec<String>,
}

impl History {
    /// Continues on a node that has imported the items in `imported`. Those that it lacks were removed.
    fn new(node: TestNode, imported: &BTreeSet<String>, rng: SeededRng) -> Self {
        let present = observe(&node);
        let removed = BTreeSet::from_iter(imported.difference(&present).cloned());

        let holders = removed.iter().filter_map(|fact| fact.split_once('|'));
        let holders = holders.filter(|(kind, _)| HOLDERS.contains(kind));
        let ended = holders.map(|(_, name)| name.to_owned()).collect();

        Self {
            node,
            rng,
            present,
            removed,
            ended,
            steps: Vec::new(),
        }
    }

    fn import(&mut self) {
        let mut lines = company();
        if self.rng.below(2) == 0 {
            let parts = PARTS.iter().filter(|_| self.rng.below(2) == 0);
            let kinds: Vec<&str> = parts.flat_map(|kinds| kinds.iter().copied()).collect();
            lines.retain(|line| kinds.iter().any(|kind| line.get(kind).is_some()));
            self.steps.push(format!("only {kinds:?}"));
        }

        let is_interrupted = self.rng.below(3) == 0;
        let end = is_interrupted.then(|| self.rng.below(lines.len() as u64 + 1) as usize);
        let plain = Options::default();
        let options = self
            .rng
            .pick(&[plain, plain, Options::REPLACE, Options::CHECK]);
        self.steps.push(format!("import {options:?} until {end:?}"));
        send(&self.node, &lines, end, options).ok();
        self.check_nothing_returned();
    }

    fn check_nothing_returned(&mut self) {
        self.present = observe(&self.node);
        let returned = self.present.iter().filter(|fact| self.is_removed(fact));
        assert_eq!(Vec::from_iter(returned), [""; 0], "after {:#?}", self.steps);
    }

    fn is_removed(&self, fact: &str) -> bool {
        self.removed.contains(fact) || fact.split('|').any(|name| self.ended.contains(name))
    }

    fn remove(&mut self) {
        // Renamed users are not in the dump, so imports do not concern them.
        let facts = self.present.iter().filter(|fact| !fact.contains("renamed"));
        let facts: Vec<&str> = facts.map(String::as_str).collect();
        if facts.is_empty() {
            return;
        }
        let fact = self.rng.pick(&facts).to_owned();
        self.steps.push(format!("remove {fact}"));
        self.remove_item(&fact);

        let present = observe(&self.node);
        assert!(!present.contains(&fact), "{fact}");
        self.removed
            .extend(self.present.difference(&present).cloned());
        self.present = present;
    }

    fn remove_item(&mut self, fact: &str) {
        let (api, openfire) = (self.node.api(), self.node.openfire());
        let words: Vec<&str> = fact.split('|').collect();
        if HOLDERS.contains(&words[0]) {
            self.ended.insert(words[1].to_owned());
        }

        let response = match words[..] {
            ["user", name] => match self.rng.below(3) {
                0 => openfire.delete(&format!("/users/{name}")),
                1 => api.post(&format!("/users/{name}/erasure"), Value::Null),
                _ => openfire.put(
                    &format!("/users/{name}"),
                    json!({"username": format!("renamed-{name}")}),
                ),
            },
            ["lockout", name] => openfire.delete(&format!("/lockouts/{name}")),
            ["vcard", name] => openfire.delete(&format!("/users/{name}/vcard")),
            ["item", name, id] => api.delete(&format!("/pubsub/{name}/urn:example:notes/{id}")),
            ["contact", name, other] => {
                openfire.delete(&format!("/users/{name}/roster/{}", jid(other)))
            }
            ["subscription", name, other] => {
                let item = json!({"jid": jid(other), "subscriptionType": 0});
                openfire.put(&format!("/users/{name}/roster/{}", jid(other)), item)
            }
            ["group", name] => openfire.delete(&format!("/groups/{name}")),
            ["member", group, name] => openfire.delete(&format!("/users/{name}/groups/{group}")),
            ["room", name] => openfire.delete(&format!("/chatrooms/{name}")),
            ["affiliation", room, "Sales"] => {
                openfire.delete(&format!("/chatrooms/{room}/members/group/Sales"))
            }
            ["affiliation", room, name] => match self.rng.below(2) {
                0 => openfire.delete(&format!("/chatrooms/{room}/members/{name}")),
                _ => openfire.post(&format!("/chatrooms/{room}/outcasts/{name}"), Value::Null),
            },
            ["bookmark", room] => api.delete(&format!("/bookmarks/{room}")),
            ["component", name] => api.delete(&format!("/components/{name}")),
            ["federation", domain] => api.delete(&format!("/federation/domains/{domain}")),
            ["rule", name] => {
                let rules = api.get("/communication-rules").ok();
                let mut rules = rules["rules"].items().iter();
                let rule = rules.find(|rule| rule["from"] == format!("user:{name}"));
                api.delete(&format!("/communication-rules/{}", rule.unwrap()["id"]))
            }
            ["property", key] => openfire.delete(&format!("/system/properties/{key}")),
            ["creator", _] => openfire.delete("/system/properties/xmpp.muc.create.jid"),
            _ => panic!("cannot remove {fact}"),
        };
        response.ok();
    }
}

/// The items of the whole company.
fn everything() -> BTreeSet<String> {
    let untouched = TestNode::start();
    whole(&untouched, Options::default());

    let everything = observe(&untouched);
    assert_eq!(everything.len(), USERS.len() + 33, "{everything:#?}");
    everything
}

fn check_history(mut history: History, everything: &BTreeSet<String>) {
    for _ in 0..4 {
        history.import();
        (0..history.rng.below(5)).for_each(|_| history.remove());
    }

    // Only `--replace` adds to a roster or a list of rules that differs from the dump.
    for options in [Options::default(), Options::REPLACE] {
        whole(&history.node, options);
        history.check_nothing_returned();
    }

    // A list of rules that has changed here is kept as it is, and reported as different.
    let has_own_rules = history
        .present
        .iter()
        .any(|fact| fact.starts_with("rule|renamed"));
    let missing = everything.difference(&history.present);
    let missing = missing.filter(|fact| !(has_own_rules && fact.starts_with("rule|")));
    let lost = Vec::from_iter(missing.filter(|fact| !history.is_removed(fact)));
    assert_eq!(lost, [""; 0], "after {:#?}", history.steps);
}

#[test]
fn nothing_removed_returns_and_nothing_else_is_lost() {
    let everything = everything();
    let mut rng = SeededRng::new("import");

    for _ in 0..4 {
        let history = History::new(TestNode::start(), &BTreeSet::new(), rng.split());
        check_history(history, &everything);
    }
}

#[test]
fn nothing_removed_returns_and_nothing_else_is_lost_after_an_import_without_a_receipt() {
    let everything = everything();
    let mut rng = SeededRng::new("import without receipts");

    for (sample, imported) in [
        // Only the first of `PARTS` was imported, and nothing was removed.
        ("5/import-only-users", &BTreeSet::new()),
        // After the import, ann was deleted.
        ("5/import-deleted-user", &everything),
        // After the import, dora was erased and cem renamed. Board and merger were deleted, as well as a PEP item, a contact,
        // a vCard, a membership, two affiliations, a rule, a property, the bookmark, the component and the federation rule.
        ("5/import-many-removals", &everything),
    ] {
        let history = History::new(TestNode::on_sample(sample), imported, rng.split());
        check_history(history, &everything);
    }
}

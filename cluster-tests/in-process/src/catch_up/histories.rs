//! A client that sleeps and resumes at random ends with the view of one that stays connected, and of one that logs in.

use cluster_tests::{SeededRng, wait_for};
use serde_json::{Value, json};

use super::phone::Phone;
use crate::harness::user::MUC;
use crate::harness::{TIMEOUT, TestNode, User, body, jid, localpart};

struct Office<'n> {
    node: &'n TestNode,
    rng: SeededRng,
    /// The first is the observer, who has the desktop.
    users: Vec<String>,
    groups: Vec<String>,
    room: String,
    desktop: Phone<'n>,
    colleagues: Vec<User>,
    /// What has happened, for the message of a failure.
    log: Vec<String>,
}

fn pick<'a, T>(rng: &mut SeededRng, all: &'a [T]) -> &'a T {
    &all[rng.below(all.len() as u64) as usize]
}

impl Office<'_> {
    fn administer(&mut self) {
        let (rng, own) = (&mut self.rng, &self.users[0]);
        let (user, other) = (pick(rng, &self.users), pick(rng, &self.users[1..]));
        let [group, viewers] = [(); 2].map(|()| pick(rng, &self.groups));
        let method = rng.pick(&["POST", "POST", "DELETE"]);
        let (api, method, path, body) = match rng.below(8) {
            0 | 1 => {
                let members = Vec::from_iter(self.users.iter().filter(|_| rng.below(2) == 0));
                let definition = json!({
                    "name": group, "shared": rng.below(4) > 0, "displayName": rng.pick(&["A", "B"]), "members": members,
                    "sharedWithGroups": Vec::from_iter((viewers != group).then_some(viewers)), "sharedWithEverybody": rng.below(6) == 0,
                });
                (
                    self.node.api(),
                    "PUT",
                    format!("/groups/{group}"),
                    definition,
                )
            }
            2 => {
                let item = json!({"jid": jid(other), "nickname": self.node.unique("Nick")});
                (
                    self.node.openfire(),
                    "POST",
                    format!("/users/{own}/roster"),
                    item,
                )
            }
            3 => {
                let (room, role) = (
                    localpart(&self.room),
                    rng.pick(&["admins", "members", "outcasts"]),
                );
                (
                    self.node.openfire(),
                    method,
                    format!("/chatrooms/{room}/{role}/{other}"),
                    Value::Null,
                )
            }
            _ => (
                self.node.openfire(),
                method,
                format!("/users/{user}/groups/{group}"),
                Value::Null,
            ),
        };
        self.log.push(format!("{method} {path} {body}"));
        let status = api.call(method, &path, body).status;
        assert!(
            matches!(status, 200..300 | 404 | 409),
            "{status}: {:?}",
            self.log.last()
        );
    }

    fn come_or_go(&mut self) {
        let (name, resource) = (
            pick(&mut self.rng, &self.users[1..]),
            self.rng.pick(&["pc", "web"]),
        );
        let full_jid = format!("{}/{resource}", jid(name));
        match self
            .colleagues
            .iter()
            .position(|one| one.full_jid == full_jid)
        {
            Some(at) => self.colleagues.remove(at).close(),
            None => self
                .colleagues
                .push(self.node.log_in(name, resource).available()),
        }
        self.log.push(format!("{full_jid} comes or goes"));
    }

    /// A stanza that changes how its sender and this user see each other.
    fn relate_to(rng: &mut SeededRng, jid: &str) -> String {
        let kinds = [
            "subscribe",
            "subscribe",
            "subscribed",
            "subscribed",
            "unsubscribed",
            "block",
            "unblock",
            "unblock",
            "remove",
        ];
        match rng.pick(&kinds) {
            kind @ ("block" | "unblock") => format!(
                "<iq type='set' id='b'><{kind} xmlns='urn:xmpp:blocking'><item jid='{jid}'/></{kind}></iq>"
            ),
            "remove" => format!(
                "<iq type='set' id='r'><query xmlns='jabber:iq:roster'><item jid='{jid}' subscription='remove'/></query></iq>"
            ),
            kind => format!("<presence to='{jid}' type='{kind}'/>"),
        }
    }

    fn chat(&mut self) {
        let (rng, room, text) = (&mut self.rng, &self.room, self.node.unique("text"));
        let colleague = pick(rng, &self.colleagues);
        // Users compete for nicknames, but the sessions of one user share none.
        let nick = format!(
            "{}{}",
            colleague.full_jid.split_once('/').unwrap().1,
            rng.below(3)
        );
        let stanza = match rng.below(10) {
            0 | 1 => format!("<presence><status>{text}</status></presence>"),
            2 => format!("<presence type='unavailable'><status>{text}</status></presence>"),
            3 | 4 => format!(
                "<presence to='{room}/{nick}'><x xmlns='{MUC}'/><status>{text}</status></presence>"
            ),
            5 => format!("<presence to='{room}/{nick}' type='unavailable'/>"),
            6 | 7 => format!(
                "<message to='{room}' type='groupchat'>{}</message>",
                body(&text)
            ),
            _ => Self::relate_to(rng, &jid(&self.users[0])),
        };
        colleague.send(&stanza).settle();
        self.log.push(format!("{}: {stanza}", colleague.full_jid));
    }

    fn step(&mut self, phone: &mut Phone) {
        match self.rng.below(24) {
            0 => phone.sync(),
            1 => phone.send("<inactive xmlns='urn:xmpp:csi:0'/>"),
            2 => phone.disconnect(),
            3..6 => {
                let other = pick(&mut self.rng, &self.users[1..]);
                let stanza = Self::relate_to(&mut self.rng, &jid(other));
                self.desktop.send(&stanza);
                self.desktop.sync();
                self.log.push(stanza);
            }
            6..12 => self.administer(),
            12..21 if !self.colleagues.is_empty() => self.chat(),
            _ => self.come_or_go(),
        }
    }

    fn compare(&mut self, phone: &mut Phone) {
        let mut fresh = Phone::log_in(self.node, &self.users[0], &self.room);
        wait_for("equal views", TIMEOUT, || {
            fresh.sync();
            self.desktop.sync();
            phone.sync();
            let views = [&fresh.view, &self.desktop.view, &phone.view];
            let events = [self.desktop.events(), phone.events()];
            match views[0] == views[1] && views[0] == views[2] && events[0] == events[1] {
                true => Ok(()),
                false => Err(format!(
                    "{:#?}\nfresh, desktop and phone: {views:#?}\n{events:?}",
                    self.log
                )),
            }
        });
        fresh.log_out();
        self.log.clear();
    }
}

#[test]
fn a_client_that_sleeps_at_random_sees_what_a_connected_one_sees() {
    let node = &TestNode::start();
    let (users, room) = (
        Vec::from_iter((0..6).map(|_| node.account())),
        node.create_room("admin"),
    );
    let [desktop, mut phone] = [(); 2].map(|()| Phone::log_in(node, &users[0], &room));
    let mut office = Office {
        node,
        rng: SeededRng::new("catch-up"),
        groups: (0..3).map(|_| node.create_group(&[])).collect(),
        users,
        room,
        desktop,
        colleagues: Vec::new(),
        log: Vec::new(),
    };
    for round in 0..30 {
        if round % 2 == 0 {
            phone.disconnect();
        }
        (0..25).for_each(|_| office.step(&mut phone));
        office.compare(&mut phone);
    }
}

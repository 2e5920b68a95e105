//! For each user who has logged in, and each room and peer: the explanation, the room's lists and the real attempt agree.

use std::collections::{BTreeMap, BTreeSet};

use cluster_tests::node::PASSWORD as ADMIN_PASSWORD;
use serde_json::Value;

use super::observer::Fact;
use super::operation::Name;
use super::site::Site;
use crate::harness::user::MUC;
use crate::harness::{Checked, DOMAIN, User, jid};

const LISTS: [&str; 4] = ["owner", "admin", "member", "outcast"];

/// Who has tried to enter which rooms, and to reach each other.
pub(super) struct Visits {
    pub users: Vec<Name>,
    pub rooms: Vec<String>,
    /// What each room has told those who have entered it.
    pub affiliations: BTreeMap<(Name, String), String>,
}

impl Site {
    pub(super) fn disagreements(&self, visits: &Visits, facts: &BTreeSet<Fact>) -> Vec<String> {
        let lists = self.affiliation_lists(&visits.rooms);
        let mut found = Vec::new();

        for &user in &visits.users {
            let mut rooms = visits.rooms.iter();
            let mut peers = visits.users.iter().filter(|peer| **peer != user);

            // One request has a room and a peer.
            loop {
                let room = rooms.next();
                let peer = peers.next();
                let answer = self.explain(user, room, peer.copied());

                let mut expected = vec![("/login/allowed", Value::Bool(true))];
                if let Some(&peer) = peer {
                    expected.push((
                        "/contact/allowed",
                        facts.contains(&Fact::Reaches(user.into(), peer)).into(),
                    ));
                }
                if let Some(room) = room {
                    let told = visits.affiliations.get(&(user, room.clone()));
                    let listed = lists.get(&(room.clone(), jid(user)));

                    expected.push(("/room/allowed", told.is_some().into()));
                    expected.push((
                        "/room/affiliation",
                        listed.map(|lists| lists.join(" and ")).into(),
                    ));
                    expected.extend(told.map(|told| {
                        (
                            "/room/affiliation",
                            Some(told.as_str()).filter(|told| *told != "none").into(),
                        )
                    }));
                }

                let wrong = expected
                    .iter()
                    .filter(|(path, value)| answer.pointer(path) != Some(value));
                found.extend(wrong.map(|(path, value)| {
                    format!("{path} for {room:?} and {peer:?} is observed as {value}: {answer}")
                }));
                if rooms.len() == 0 && peers.clone().next().is_none() {
                    break;
                }
            }
        }
        found
    }

    fn explain(&self, user: Name, room: Option<&String>, peer: Option<Name>) -> Value {
        let mut api = self.node.api();
        if let Some(room) = room {
            api = api.query("room", room);
        }
        if let Some(peer) = peer {
            api = api.query("to", peer);
        }
        api.get(&format!("/users/{user}/explanation")).ok()
    }

    /// For each room and JID, the lists that have it. `admin` owns every room.
    fn affiliation_lists(&self, rooms: &[String]) -> BTreeMap<(String, String), Vec<&'static str>> {
        let mut listed = BTreeMap::<_, Vec<_>>::new();
        if rooms.is_empty() {
            return listed;
        }

        let owner = self.node.try_log_in("admin", ADMIN_PASSWORD).unwrap();
        for room in rooms {
            for list in LISTS {
                for user in read_list(&owner, room, list) {
                    listed.entry((room.clone(), user)).or_default().push(list);
                }
            }
        }
        owner.close();
        listed
    }
}

fn read_list(owner: &User, room: &str, affiliation: &str) -> Vec<String> {
    let query = format!("<query xmlns='{MUC}#admin'><item affiliation='{affiliation}'/></query>");
    let answer = owner.ask("get", &format!("{room}@conference.{DOMAIN}"), &query);

    assert_eq!(answer.error(), None, "{room}");
    answer
        .attrs_of("item", "jid")
        .into_iter()
        .map(str::to_owned)
        .collect()
}

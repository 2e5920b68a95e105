//! A seeded property test: under each policy, and as days pass, the stored and the findable messages equal those of a model.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_tests::SeededRng;

use super::recording::{RECORD_ALL, found, hint, stored};
use super::support::*;
use crate::harness::Clock;

const RETENTION_DAYS: u64 = 4;
/// No age is a multiple of a day.
const ROUND_HOURS: u64 = 17;
const ROUNDS: usize = 12;
const HISTORY_LENGTH: usize = 25;

#[derive(Clone, Copy, PartialEq)]
enum Removal {
    Retracted,
    /// Cleared or discarded.
    Withdrawn,
}

struct Message {
    text: String,
    to: String,
    hours: u64,
    is_archived: bool,
    is_recorded: bool,
    /// How many more messages its room's history can take before it drops out.
    history_left: usize,
    removal: Option<Removal>,
}

impl Message {
    fn is_retained(&self) -> bool {
        self.hours < RETENTION_DAYS * 24
    }

    fn is_listed(&self) -> bool {
        self.is_retained() && self.is_archived && self.removal.is_none()
    }

    fn is_findable(&self) -> bool {
        self.is_listed() || self.is_retained() && self.is_recorded
    }

    fn is_exported(&self) -> bool {
        let is_copy = self.is_retained() && self.to.contains("@conference.");
        self.is_listed() || self.removal.is_none() && (is_copy || self.history_left > 0)
    }

    fn is_stored(&self) -> bool {
        self.is_findable() || self.removal.is_none() && self.is_retained()
    }

    fn remove(&mut self, removal: Removal, records_all: bool) {
        self.is_recorded |= records_all && self.is_listed();
        self.removal = Some(removal);
    }
}

struct Run {
    node: TestNode,
    api: ChatApi,
    users: [String; 2],
    /// With and without an archive.
    rooms: [String; 2],
    archives_chats: bool,
    records_all: bool,
    model: Vec<Message>,
}

impl Run {
    fn push_history(&mut self, to: &str) {
        for one in self.model.iter_mut().filter(|one| one.to == to) {
            one.history_left = one.history_left.saturating_sub(1);
        }
    }

    fn send(&mut self, rng: &mut SeededRng, ann: &User) {
        let chat = jid(&self.users[1]);
        let to = rng
            .pick(&[&chat, &chat, &self.rooms[0], &self.rooms[1]])
            .clone();
        let storage = rng.pick(&["store", "store", "no-store", "no-permanent-store"]);
        let text = format!("text{}x", self.model.len());
        ann.message_with_id(
            &to,
            &format!("id{}", self.model.len()),
            &(body(&text) + &hint(storage)),
        )
        .settle();
        self.push_history(&to);
        let bypasses_log = to == chat && storage == "no-store" && !self.records_all;
        self.model.push(Message {
            text,
            hours: 0,
            is_archived: storage == "store"
                && (to == self.rooms[0] || to == chat && self.archives_chats),
            is_recorded: self.records_all,
            history_left: if to == chat { 0 } else { HISTORY_LENGTH },
            removal: bypasses_log.then_some(Removal::Withdrawn),
            to,
        });
    }

    fn act(&mut self, rng: &mut SeededRng, ann: &User) {
        let room = rng.pick(&self.rooms.each_ref()).clone();
        let intact =
            |at: &usize| self.model[*at].is_retained() && self.model[*at].removal.is_none();
        let intact: Vec<usize> = (0..self.model.len()).filter(intact).collect();
        match rng.below(20) {
            0 => {
                self.api.delete(&archive_path(&room)).ok();
                for one in self.model.iter_mut().filter(|one| one.to == room) {
                    one.remove(Removal::Withdrawn, self.records_all);
                }
            }
            1 => {
                for _ in 0..HISTORY_LENGTH {
                    ann.message(&room, &body("filler"));
                    self.push_history(&room);
                }
                ann.settle();
            }
            2..=5 if !intact.is_empty() => {
                let at = rng.pick(&intact);
                let to = self.model[at].to.clone();
                ann.retract(&to, &format!("id{at}")).settle();
                self.model[at].remove(Removal::Retracted, self.records_all);
                self.push_history(&to);
            }
            _ => self.send(rng, ann),
        }
    }

    fn chat(&mut self, rng: &mut SeededRng) {
        self.node
            .set_property(RECORD_ALL, &self.records_all.to_string());
        self.node.set_property(
            "conversation.messageArchiving",
            &self.archives_chats.to_string(),
        );
        let [ann, bob] = self
            .users
            .each_ref()
            .map(|name| self.node.log_in(name, "r").available());
        for room in &self.rooms {
            ann.join(room, "Ann");
        }
        for _ in 0..10 {
            self.act(rng, &ann);
        }
        for user in [ann, bob] {
            user.settle();
            user.close();
        }
        eventually("the logouts", || {
            !self
                .node
                .openfire()
                .get("/sessions")
                .ok()
                .to_string()
                .contains("sessionId")
        });
    }

    fn wait(&mut self, clock: &Clock) {
        clock.advance(Duration::from_secs(ROUND_HOURS * 3600));
        self.node.run_worker("archive-retention");
        self.node.run_worker("archive-cleanup");
        for one in &mut self.model {
            one.hours += ROUND_HOURS;
            if !one.is_archived && one.hours > 24 && one.history_left == 0 {
                one.removal = Some(Removal::Withdrawn);
            }
        }
    }

    fn texts(&self, wanted: impl Fn(&Message) -> bool) -> BTreeSet<&str> {
        self.model
            .iter()
            .filter(|one| wanted(one))
            .map(|one| &*one.text)
            .collect()
    }

    fn check(&self) {
        let within = |all: String| self.texts(|one| all.contains(&one.text));
        let archives = self.rooms.iter().chain(&self.users);
        let archives = archives.map(|owner| self.api.paged_bodies(owner).to_string());
        assert_eq!(within(archives.collect()), self.texts(Message::is_listed));
        assert_eq!(
            within(found(&self.api).to_string()),
            self.texts(Message::is_findable)
        );
        assert_eq!(within(stored(&self.node)), self.texts(Message::is_stored));
        let export = self
            .node
            .api()
            .accept("*/*")
            .get(&format!("/users/{}/export", self.users[0]));
        // Of an unarchived chat, an export has the copy only if a hint kept it out of the archive.
        let may_be_exported =
            |one: &Message| one.is_exported() || one.is_retained() && one.removal.is_none();
        let exported = within(export.text());
        assert!(
            exported.is_superset(&self.texts(Message::is_exported)),
            "{exported:?}"
        );
        assert!(
            exported.is_subset(&self.texts(may_be_exported)),
            "{exported:?}"
        );
    }
}

#[test]
fn stored_and_findable_messages_follow_the_model() {
    let (clock, mut rng) = (Clock::exclusive(), SeededRng::new("retention"));
    let (node, api) = start();
    node.set_retention("conversation.maxAge", &RETENTION_DAYS.to_string());
    let users: [String; 2] = accounts(&node);
    let rooms = [true, false]
        .map(|is_on| node.create_room_with(&jid(&users[0]), json!({"logEnabled": is_on})));
    let mut run = Run {
        node,
        api,
        users,
        rooms,
        archives_chats: true,
        records_all: false,
        model: Vec::new(),
    };
    for (round, policy) in (0..ROUNDS).zip(rng.below(4)..) {
        (run.archives_chats, run.records_all) = (policy & 1 == 0, policy & 2 == 0);
        case(&(round, run.archives_chats, run.records_all));
        run.chat(&mut rng);
        run.wait(&clock);
        run.check();
    }
}

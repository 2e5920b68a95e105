//! Compares a page of conversations of two helpdesk accounts, of which one has ten times the data.

use std::thread;
use std::time::Instant;

use cluster_tests::rest::{BASE, Client, Response};
use measurement::stats::PairedRatio;
use measurement::table::{Table, Target};
use serde_json::{Value, json};

use super::{ApiKey, MESSAGES, TEXT, ok_json, post};
use crate::node::import::{name, populate};
use crate::plan::Plan;
use crate::support::cluster::BenchCluster;
use crate::support::scratch_dir;

const HELPDESKS: [Helpdesk; 2] = [
    Helpdesk {
        name: "large",
        conversations: 50_000,
    },
    Helpdesk {
        name: "small",
        conversations: 5_000,
    },
];
const MESSAGES_PER_CONVERSATION: usize = 2;
const PAGE: usize = 50;
const SENDERS: usize = 32;
const PAIRS_PER_ROUND: usize = 30;

struct Helpdesk {
    name: &'static str,
    conversations: usize,
}

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let scratch = scratch_dir();
    let cluster = BenchCluster::start(scratch.path());
    let leader = cluster.node(cluster.await_senior_leader());
    let customers = HELPDESKS[0].conversations;
    populate(leader, &scratch.path().join("dump.sql"), customers, 0);
    let client = ApiKey::create(leader).client(leader);
    for helpdesk in &HELPDESKS {
        helpdesk.create(&leader.client().json());
        helpdesk.fill(&client);
    }

    for helpdesk in &HELPDESKS {
        let what = format!("{} conversations", helpdesk.conversations);
        let first = millis(|| helpdesk.page(&client, None));
        table.figure(
            &format!("{what}: a node's first page"),
            first,
            " ms",
            Target::None,
        );
        let all = millis(|| helpdesk.read_all_pages(&client));
        table.figure(&format!("{what}: all pages"), all, " ms", Target::None);
    }
    let mut customer = 0;
    let times = PairedRatio::sample(PAIRS_PER_ROUND * plan.rounds, |side| {
        let helpdesk = &HELPDESKS[side];
        customer += 1;
        helpdesk.receive(&client, customer % helpdesk.conversations);
        1000.0 * millis(|| helpdesk.page(&client, None))
    });
    let what = format!("a page of {PAGE} of {customers} conversations, after a new message");
    table.paired_with(&what, " µs", "a tenth of them", times, Target::AtMost(2.0));
}

fn millis<T>(run: impl FnOnce() -> T) -> f64 {
    let since = Instant::now();
    run();
    since.elapsed().as_secs_f64() * 1000.0
}

impl Helpdesk {
    fn create(&self, admin: &Client) {
        let properties = [json!({ "key": "hearth.offlineQueue", "value": "false" })];
        let body = json!({ "username": self.name, "password": TEXT, "properties": properties });
        post(admin, &format!("{BASE}/users"), &body);
    }

    fn receive(&self, client: &Client, customer: usize) {
        let body = json!({ "from": name(customer), "to": self.name, "body": TEXT });
        post(client, MESSAGES, &body);
    }

    fn fill(&self, client: &Client) {
        let messages = self.conversations * MESSAGES_PER_CONVERSATION;
        thread::scope(|scope| {
            for sender in 0..SENDERS {
                scope.spawn(move || {
                    for number in (sender..messages).step_by(SENDERS) {
                        self.receive(client, number % self.conversations);
                    }
                });
            }
        });
    }

    fn page(&self, client: &Client, after: Option<&str>) -> Response {
        let after = after.map_or_else(String::new, |next| format!("&after={next}"));
        let target = format!(
            "/hearth/v1/users/{}/conversations?limit={PAGE}{after}",
            self.name
        );
        let response = client.absolute("GET", &target, None);
        assert_eq!(response.status, 200);
        response
    }

    fn read_all_pages(&self, client: &Client) {
        let read = |after: Option<&str>| ok_json(&self.page(client, after));
        let next = |page: &Value| Some(read(Some(page["next"].as_str()?)));
        let pages = std::iter::successors(Some(read(None)), next);
        let listed = pages.map(|page| page["conversations"].as_array().map_or(0, Vec::len));
        assert_eq!(listed.sum::<usize>(), self.conversations);
    }
}

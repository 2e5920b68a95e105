//! Compares Hearth with an Openfire that is already running, by CPU time per request.
//!
//! docs/design/benchmarks-openfire.md describes the method and the environment variables.

mod api;
mod dataset;
mod footprint;
mod operations;
mod server;
mod turns;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use cluster_tests::node::Node;
use hearth_base::secrets::DEFAULT_ITERATIONS;
use measurement::stats::Summary;
use measurement::table::{Table, Target};

use self::api::Api;
use self::dataset::Dataset;
use self::operations::{CREATE_USER, LISTS, Operation, READ_USER, WRITES};
use self::server::{ITERATIONS_PROPERTY, Openfire};
use self::turns::{CALLERS, Turns};
use crate::plan::Plan;
use crate::support::cluster::BenchCluster;
use crate::support::scratch_dir;

/// The first operation warms up this many times as long as the others, because the JVM also
/// compiles the HTTP server and the REST framework then.
const FIRST_WARM_UP_FACTOR: u32 = 4;
/// The least CPU time per read of Openfire, as a multiple of that of three nodes together.
const CLUSTER_READ_TARGET: f64 = 1.8;
/// Hearth derives two SCRAM keys from a password, and Openfire one.
const EQUAL_ITERATIONS: u32 = 2 * DEFAULT_ITERATIONS;

pub(crate) fn measure(plan: &Plan, table: &mut Table) {
    let openfire = Openfire::from_environment().unwrap_or_else(|problem| {
        eprintln!("cannot compare with Openfire: {problem}");
        std::process::exit(2);
    });
    table.note("Measured", openfire.scope());

    // An interrupted run leaves its data behind.
    dataset::remove(&openfire.api);

    let comparison = Comparison {
        plan,
        openfire: &openfire,
        dataset: Dataset::new(plan.users),
    };
    let outcome = catch_unwind(AssertUnwindSafe(|| comparison.run(table)));

    dataset::remove(&openfire.api);
    if let Err(panic) = outcome {
        resume_unwind(panic);
    }
}

struct Comparison<'a> {
    plan: &'a Plan,
    openfire: &'a Openfire,
    dataset: Dataset,
}

impl Comparison<'_> {
    fn run(&self, table: &mut Table) {
        footprint::measure_start(table);

        let scratch = scratch_dir();
        let node = Node::start_on(&scratch.path().join("single"));
        let cluster = BenchCluster::start(scratch.path());
        cluster.await_senior_leader();
        footprint::measure_memory("idle", &node, &cluster, self.openfire, table);

        let single = Api::of_nodes([&node]);
        let clustered = Api::of_nodes(cluster.running());
        for api in [&self.openfire.api, &single, &clustered] {
            self.dataset.create_users(api);
        }
        let state = format!("with {} users", self.dataset.users);
        footprint::measure_memory(&state, &node, &cluster, self.openfire, table);

        self.compare_reads(&single, &clustered, table);
        drop(cluster);

        for api in [&self.openfire.api, &single] {
            self.dataset.create_rooms_and_groups(api);
        }

        // One list fills Openfire's cache of users. All callers at once would each load every user.
        self.openfire.api.client().get("/users");

        // The lists come first, because the writes add more to the faster server.
        for operation in LISTS.iter().chain(WRITES) {
            self.compare(operation, &single, table);
        }
        self.compare_user_creation(&single, table);
    }

    fn compare_reads(&self, single: &Api, clustered: &Api, table: &mut Table) {
        let warm_up = self.warm_up() * FIRST_WARM_UP_FACTOR;
        let mut openfire = Turns::tolerant(&self.openfire.api, &READ_USER, self.dataset, warm_up);
        let mut single = Turns::strict(single, &READ_USER, self.dataset);
        let mut clustered = Turns::strict(clustered, &READ_USER, self.dataset);

        let turns = [&mut openfire, &mut single, &mut clustered];
        let [baseline, one, three] = turns::alternate(turns, self.plan.rounds);

        let what = format!("{}, {CALLERS} callers", READ_USER.name);
        self.report(&what, one, baseline, READ_USER.target, table);

        let target = Target::AtLeast(CLUSTER_READ_TARGET);
        self.report("The same, three nodes", three, baseline, target, table);
        openfire.report_caveats(table);
        single.report_generator(table);
    }

    fn compare(&self, operation: &Operation, single: &Api, table: &mut Table) {
        let warm_up = self.warm_up();
        let mut openfire = Turns::tolerant(&self.openfire.api, operation, self.dataset, warm_up);
        let mut hearth = Turns::strict(single, operation, self.dataset);

        let [baseline, own] = turns::alternate([&mut openfire, &mut hearth], self.plan.rounds);

        let what = format!("{}, {CALLERS} callers", operation.name);
        self.report(&what, own, baseline, operation.target, table);
        openfire.report_caveats(table);
    }

    /// The target applies only at equal hashing. The benchmark changes none of Openfire's settings.
    fn compare_user_creation(&self, single: &Api, table: &mut Table) {
        if self.openfire.iterations == EQUAL_ITERATIONS {
            return self.compare(&CREATE_USER, single, table);
        }

        let unequal = Operation {
            name: "Create a user at unequal hashing",
            target: Target::None,
            ..CREATE_USER
        };
        self.compare(&unequal, single, table);

        let advice = format!(
            "Openfire's {ITERATIONS_PROPERTY} is {}; set it to {EQUAL_ITERATIONS} for equal hashing",
            self.openfire.iterations
        );
        table.note("Hashing", &advice);
    }

    /// Adds a row whose ratio is above 1 if Hearth is better.
    fn report(&self, what: &str, own: Summary, other: Summary, target: Target, table: &mut Table) {
        if self.openfire.process.is_none() {
            let rates = format!("{what}, requests");
            return table.pair(
                &rates,
                "/s",
                own.rate,
                Some(("Openfire", other.rate)),
                Target::None,
            );
        }

        // The targets are for Openfire together with its database.
        let (name, target) = match self.openfire.database {
            Some(_) => ("Openfire and its database", target),
            None => ("Openfire", Target::None),
        };
        table.versus(what, own, (name, other), other.cpu / own.cpu, target);
    }

    fn warm_up(&self) -> Duration {
        Duration::from_secs(self.plan.warm_up as u64)
    }
}

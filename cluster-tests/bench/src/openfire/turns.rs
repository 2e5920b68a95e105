//! Runs one operation against the servers in alternating turns.

use std::sync::Arc;
use std::time::Duration;

use measurement::load::{Generator, Load, RequestFactory, interleave};
use measurement::stats::{Slice, Summary};
use measurement::table::{Table, Target};
use measurement::usage::of_this_thread;

use super::api::{Api, Caller};
use super::dataset::Dataset;
use super::operations::Operation;

pub(super) const CALLERS: usize = 32;
/// A JVM that spends more of its CPU time on compilation is still warming up.
const MAX_COMPILER_PERCENT: u64 = 10;

/// The callers of one operation at one server.
pub(super) struct Turns<'a> {
    api: &'a Api,
    load: Load,
    /// The server's CPU time during its turns, in microseconds.
    server_cpu: u64,
    /// The part of that which went to just-in-time compilation.
    compiler_cpu: u64,
    /// The load generator's CPU time during those turns.
    generator_cpu: f64,
}

impl<'a> Turns<'a> {
    /// For Hearth, where a failed request ends the benchmark.
    pub(super) fn strict(api: &'a Api, operation: &Operation, dataset: Dataset) -> Self {
        let callers: Vec<Caller> = (0..CALLERS).map(|_| api.caller()).collect();
        let call = operation.call;
        let domain = api.domain.clone();
        let make: RequestFactory = Arc::new(move |caller, sent| {
            let number = sent as usize * CALLERS + caller;
            callers[caller].encode(&call(number, dataset, &domain))
        });

        let addresses: Vec<&str> = api.addresses.iter().map(String::as_str).collect();
        Self {
            api,
            load: Load::spread(&addresses, CALLERS, make),
            server_cpu: 0,
            compiler_cpu: 0,
            generator_cpu: 0.0,
        }
    }

    /// For Openfire, which fails some concurrent writes. Returns after the JVM's warm-up, so call it
    /// before connecting to Hearth, which would close the unused connections meanwhile.
    pub(super) fn tolerant(
        api: &'a Api,
        operation: &Operation,
        dataset: Dataset,
        warm_up: Duration,
    ) -> Self {
        let turns = Self::strict(api, operation, dataset);
        let mut load = turns.load.count_failures();
        load.run(warm_up);

        assert!(
            load.failed() * 2 < load.sent(),
            "{}: Openfire failed {} of {} requests, too many for a comparison; see its log",
            operation.name,
            load.failed(),
            load.sent()
        );
        Self { load, ..turns }
    }

    /// Adds the load generator's own cost, which limits the rate and keeps the server from batching.
    pub(super) fn report_generator(&self, table: &mut Table) {
        let each = self.generator_cpu / self.load.sent() as f64;
        table.figure(
            "CPU time of the load generator per request",
            each,
            " µs",
            Target::None,
        );
    }

    /// Adds a row for each thing that qualifies Openfire's figure: failures, and too short a warm-up.
    pub(super) fn report_caveats(&self, table: &mut Table) {
        let failed = self.load.failed();
        if failed > 0 {
            let text = format!("{failed} of {}, including the warm-up", self.load.sent());
            table.note("Requests that Openfire failed", &text);
        }

        let compiler_percent = 100 * self.compiler_cpu / self.server_cpu.max(1);
        if compiler_percent > MAX_COMPILER_PERCENT {
            let text =
                format!("{compiler_percent}% of the CPU time was compilation; raise --warm-up");
            table.note("Openfire was not warm", &text);
        }
    }
}

impl Generator for Turns<'_> {
    fn slice(&mut self, span: Duration) -> Slice {
        let usage_before = self.api.usage();
        let compiler_before = self.api.compiler_cpu();
        let generator_before = of_this_thread();

        let slice = self.load.run(span);

        self.generator_cpu += of_this_thread() - generator_before;
        self.compiler_cpu += self.api.compiler_cpu().saturating_sub(compiler_before);
        let usage = self.api.usage() - usage_before;
        self.server_cpu += usage.cpu;

        Slice { usage, ..slice }
    }
}

pub(super) fn alternate<const N: usize>(turns: [&mut Turns; N], rounds: usize) -> [Summary; N] {
    interleave(turns.map(|turns| turns as &mut dyn Generator), rounds)
}

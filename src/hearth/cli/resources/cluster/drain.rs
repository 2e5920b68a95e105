//! `hearth cluster drain` and `undrain`.

use std::time::{Duration, Instant};

use clap::{Arg, ArgAction, ArgMatches};
use hearth_base::clock::Timestamp;
use hearth_cluster::restart;
use hearth_rest::bodies::cluster::{ClusterMember, ClusterStatus, NodeDrain};
use hearth_rest::handlers as api;

use super::next::candidate;
use crate::cli::arguments::duration;
use crate::cli::client::{Address, ApiRequest};
use crate::cli::failure::Refusal;
use crate::cli::output::sanitize;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{Verb, verb};
use crate::cli::{Failure, Status, refusal, request};
use crate::node::host_name;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const WAIT: &str = "wait";
const FORCE: &str = "force";
const IF_SAFE: &str = "?ifSafe";

pub(super) static DRAIN: Verb = verb(
    "drain",
    "Prepare a node for shutdown: load balancers stop using it, and it gives up leadership",
    &api::cluster::DRAIN,
)
.node("?node")
.more(arguments)
.run(drain);

pub(super) static UNDRAIN: Verb = verb(
    "undrain",
    "Return a drained node to service without a restart",
    &api::cluster::UNDRAIN,
)
.node("?node")
.run(undrain);

fn arguments() -> Vec<Arg> {
    let wait = duration(Arg::new(WAIT))
        .long("wait")
        .num_args(0..=1)
        .require_equals(true)
        .default_missing_value("1h")
        .help("Wait for the node's turn and until it is safe to stop, for at most DURATION [default: 1h]");
    let force = Arg::new(FORCE)
        .long("force")
        .action(ArgAction::SetTrue)
        .conflicts_with_all([WAIT, IF_SAFE])
        .help("Drain the node even if stopping it would lose the quorum");
    vec![wait, force]
}

fn drain(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let once = matches.get_flag(IF_SAFE).then_some(0);
    let Some(seconds) = matches.get_one::<u64>(WAIT).copied().or(once) else {
        return drain_now(&in_strict_order(shell, matches), verb, matches);
    };
    let (since, limit) = (Instant::now(), Duration::from_secs(seconds));
    let has_time = || since.elapsed() < limit;
    let request = retry(shell, has_time, || turn_request(shell, verb, matches))?;
    let response = retry(shell, has_time, || shell.client.execute(&request))?;
    show(shell, &response.text()?, "drained and can be stopped now")
}

/// The command checks the quorum itself, because in an upgrade the node still runs the release before.
fn drain_now(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let send = || request::fetch(shell, verb, matches)?.text();
    if matches.get_flag(FORCE) {
        return show(shell, &send()?, "drained");
    }

    // The node itself reports an unknown name.
    let before = overview(shell)?;
    let named = request::text(matches, "?node");
    let is_meant = |node: &&ClusterMember| match &named {
        Some(name) => *name == node.name || *name == node.id.to_string(),
        None => node.id == before.node_id,
    };
    if let Some(node) = before.nodes.0.iter().find(is_meant) {
        check_quorum(&before, node.id)?;
    }

    // Another node may have been drained at the same time, and a load balancer may have chosen another one.
    let body = send()?;
    let drained = serde_json::from_str::<NodeDrain>(&body)?.node;
    let checked = overview(shell).and_then(|after| check_quorum(&after, drained));
    let was_serving = before
        .node(drained)
        .is_some_and(|node| node.draining == Some(false));
    if checked.is_err() && was_serving {
        let undrain = request::to(&api::cluster::UNDRAIN).with(&format!("node={drained}"));
        shell.client.execute(&undrain)?;
    }

    checked?;
    show(shell, &body, "drained")
}

fn check_quorum(overview: &ClusterStatus, id: u64) -> Result<(), Failure> {
    let nodes = &overview.nodes.0;
    let Some(at) = nodes.iter().position(|node| node.id == id) else {
        return Ok(());
    };

    let candidates = Vec::from_iter(nodes.iter().map(|node| candidate(overview, node)));
    restart::keeps_quorum(&candidates, at).map_err(|blocker| {
        let name = |at: usize| sanitize(&nodes[at].name);
        let text = format!(
            "stopping {} would lose the quorum: {}; add --wait to wait until it is safe, or --force to drain it anyway",
            name(at),
            blocker.describe(name)
        );
        refusal(Status::Unavailable, text)
    })
}

fn undrain(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let response = request::fetch(&in_strict_order(shell, matches), verb, matches)?;
    show(shell, &response.text()?, "undrained")
}

/// Without a name, the request acts on the node that gets it, so a busy one must not be passed over.
fn in_strict_order(shell: &CommandContext, matches: &ArgMatches) -> CommandContext {
    let mut shell = shell.clone();
    if request::text(matches, "?node").is_none() {
        shell.client = shell.client.in_strict_order();
    }
    shell
}

fn overview(shell: &CommandContext) -> Result<ClusterStatus, Failure> {
    let request = request::to(&api::cluster::OVERVIEW);
    shell.client.execute(&request)?.json()
}

/// The request always names its node, because each attempt may reach another one.
fn turn_request(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<ApiRequest, Failure> {
    let overview = overview(shell)?;
    let mut request = request::from_args(verb.endpoint, matches, &[IF_SAFE])?;
    if request::text(matches, "?node").is_none() {
        let is_local = |address: &Address| matches!(address, Address::Socket(_));
        if !shell.client.addresses().all(is_local) && !runs_on(&overview, &host_name()) {
            return Err(
                "the node that answered is on another host; name the node to drain with --node"
                    .into(),
            );
        }
        request = request.with(&format!("node={}", overview.node_id));
    }
    Ok(request.with("ifSafe=true"))
}

/// Whether the node that has answered is on this host. A load balancer may have chosen any.
fn runs_on(overview: &ClusterStatus, host: &str) -> bool {
    let node = overview.node(overview.node_id);
    node.is_some_and(|node| node.host.as_deref() == Some(host))
}

/// Repeats an attempt while it is another node's turn or no node answers, and prints each new reason.
fn retry<T>(
    shell: &CommandContext,
    has_time: impl Fn() -> bool,
    attempt: impl Fn() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let mut last_reason = String::new();
    loop {
        let failure = match attempt() {
            Ok(done) => return Ok(done),
            Err(failure) => failure,
        };
        let status = failure.downcast_ref::<Refusal>().map(|one| one.status);
        if !matches!(status, Some(Status::Unavailable | Status::Conflict)) {
            return Err(failure);
        }
        let reason = failure.to_string();
        if !has_time() {
            return Err(refusal(Status::Unavailable, reason));
        }
        if reason != last_reason && !shell.output.is_quiet() {
            eprintln!("hearth: waiting: {reason}");
        }
        last_reason = reason;
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn show(shell: &CommandContext, body: &str, state: &str) -> Result<(), Failure> {
    let outcome: NodeDrain = serde_json::from_str(body)?;
    for warning in &outcome.warnings {
        eprintln!("hearth: warning: {warning}");
    }
    if !shell.output.is_human_readable() {
        return shell.output.record_or_field(body.as_bytes(), "name");
    }
    let mut line = format!("{} is {state}", sanitize(&outcome.name));
    if let Some(deadline) = outcome.deadline_time {
        line += &format!("; it is due back by {}", Timestamp(deadline).to_stamp());
    }
    shell.output.copy(line.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_host_of_the_answering_node_counts() {
        let nodes = serde_json::json!([{"id": 1, "host": "chat-1"}, {"id": 2, "host": "chat-2"}]);
        let overview = serde_json::json!({"nodeId": 2, "nodes": nodes});
        let overview = serde_json::from_value(overview).unwrap_or_default();
        assert!(runs_on(&overview, "chat-2") && !runs_on(&overview, "chat-1"));
    }
}

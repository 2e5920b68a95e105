//! `hearth cluster remove`, which first warns of what else the removal makes permanent.

use clap::ArgMatches;
use hearth_cluster::Upgrade;
use hearth_rest::bodies::cluster::{ClusterMember, ClusterStatus};
use hearth_rest::handlers as api;

use crate::cli::shell::CommandContext;
use crate::cli::verb::Verb;
use crate::cli::{Failure, failure, request};

pub(super) fn run(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    let id = verb.positional().pop().unwrap_or_default();

    if let Some(node) = request::text(matches, id) {
        let warning = match status(shell) {
            Ok(status) => format_warning(status, &node),
            // The caller may be allowed to remove a node, but not to read the status.
            Err(error) => Some(format!(
                "cannot check whether this ends an upgrade: {error}"
            )),
        };
        if let Some(warning) = warning {
            failure::warn(&warning);
        }
    }

    request::run(shell, verb, matches)
}

fn status(shell: &CommandContext) -> Result<ClusterStatus, Failure> {
    shell
        .client
        .execute(&request::to(&api::cluster::OVERVIEW))?
        .json()
}

/// `node` is a name, an id, an address or a UUID.
fn format_warning(status: ClusterStatus, node: &str) -> Option<String> {
    let is_named = |member: &&ClusterMember| {
        member.name.eq_ignore_ascii_case(node)
            || node.parse() == Ok(member.id)
            || member.address.as_deref() == Some(node)
            || member.uuid.eq_ignore_ascii_case(node)
    };
    let id = status.nodes.0.iter().find(is_named)?.id;

    let next = status.next_format?;
    let upgrade = Upgrade {
        format: next.format,
        waits_for: next
            .waits_for
            .into_iter()
            .map(|one| (one.id, one.why))
            .collect(),
    };
    upgrade.removal_warning(&[id])
}

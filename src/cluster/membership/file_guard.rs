//! Holds back membership changes that would leave uploaded files on too few nodes, or remove the
//! good copy of what is damaged on another node.
//!
//! Raft keeps every committed entry on a majority of the voters across a membership change. File
//! contents are not in the log, so this module enforces the same invariant for them.

use std::collections::HashSet;
use std::sync::Arc;

use hearth_actors::Views;
use hearth_base::sync::{Mutex, MutexGuard};
use hearth_raft::NodeId;

use super::admin::AdminError;
use crate::files::Inventory;
use crate::raft_group::{GroupMember, RaftMember};
use crate::storage::damaged_members;
use crate::{OpenraftGroup, Reads};

/// A membership change: learners that become voters, voters that become learners, or a member that leaves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Change {
    pub promoted: Vec<NodeId>,
    /// They stay members, and keep their files.
    pub demoted: Vec<NodeId>,
    pub removed: Option<NodeId>,
}

impl Change {
    pub(crate) fn removal(node: NodeId) -> Self {
        Self {
            removed: Some(node),
            ..Self::default()
        }
    }
}

/// Clones share the lock that serializes guarded changes.
#[derive(Clone)]
pub(crate) struct FileGuard {
    group: OpenraftGroup,
    reads: Reads,
    /// Two changes that are each safe on their own may be unsafe together.
    serial: Arc<tokio::sync::Mutex<()>>,
    in_flight: Arc<Mutex<HashSet<Change>>>,
}

impl FileGuard {
    pub(crate) fn new(group: OpenraftGroup, views: Views) -> Self {
        Self {
            reads: Reads::new(group.clone(), views),
            group,
            serial: Arc::default(),
            in_flight: Arc::default(),
        }
    }

    /// Runs `apply`, which makes the change, if the change is safe for all files.
    ///
    /// # Errors
    /// The change is not safe, or `apply` failed.
    pub(crate) async fn run(
        &self,
        change: Change,
        apply: impl Future<Output = Result<(), AdminError>>,
    ) -> Result<(), AdminError> {
        let _serial = self.serial.lock().await;
        self.check(change).await?;
        apply.await
    }

    /// Like [`FileGuard::run`], but in a task of its own, because an inventory can take seconds. Does
    /// nothing if the same change is still in flight, and gives up if the members change first.
    pub(crate) fn spawn(
        &self,
        change: Change,
        apply: impl Future<Output = Result<(), AdminError>> + Send + 'static,
        on_done: impl FnOnce(Result<(), AdminError>) + Send + 'static,
    ) {
        if !self.in_flight().insert(change.clone()) {
            return;
        }

        let guard = self.clone();
        let planned_for = roles(&self.group.members());
        tokio::spawn(async move {
            let apply = async {
                if roles(&guard.group.members()) != planned_for {
                    return Err(membership_changed());
                }
                apply.await
            };
            on_done(guard.run(change.clone(), apply).await);
            guard.in_flight().remove(&change);
        });
    }

    fn in_flight(&self) -> MutexGuard<'_, HashSet<Change>> {
        self.in_flight.lock()
    }

    /// Checks a change against a fresh inventory of all members.
    ///
    /// # Errors
    /// The change is not safe, or the cluster has no majority.
    async fn check(&self, change: Change) -> Result<(), AdminError> {
        let state = self.reads.linearizable().await;
        let state = state.map_err(|error| AdminError::Temporary(error.to_string()))?;
        let members = self.group.members();

        if let Some(node) = change.removed
            && may_hold_files(&members, node)
        {
            self.check_no_damage_elsewhere(node).await?;
        }

        if state.files.is_empty() {
            return Ok(());
        }
        let inventory = Inventory::collect(&self.group, &state.files).await;
        if roles(&self.group.members()) != roles(&members) {
            return Err(membership_changed());
        }
        evaluate(&inventory, &members, change, |id| self.group.name_of(id))
    }

    /// Checks that no other member reports damage, which it may need `node` to repair.
    async fn check_no_damage_elsewhere(&self, node: NodeId) -> Result<(), AdminError> {
        let damaged = damaged_members(&self.group).await;
        let Some(other) = damaged.into_iter().find(|other| *other != node) else {
            return Ok(());
        };

        let node = self.group.name_of(node);
        let other = self.group.name_of(other);
        Err(AdminError::Temporary(format!(
            "cannot remove {node} yet: it may have the only good copy of data that is damaged on {other}"
        )))
    }
}

fn roles(members: &[GroupMember]) -> Vec<(NodeId, bool)> {
    let role = |member: &GroupMember| (member.id, member.voter);
    members.iter().map(role).collect()
}

fn membership_changed() -> AdminError {
    AdminError::Temporary("the membership changed while the uploaded files were checked".to_owned())
}

/// A change is unsafe for a file that would be on fewer than a majority of the new voters, if the
/// change drops a copy of it or promotes a node that has yet to fetch it. So a file that is already
/// lost, or that a full disk keeps off a third node, does not block changes that cannot affect it.
fn evaluate(
    inventory: &Inventory,
    members: &[GroupMember],
    change: Change,
    name_of: impl Fn(NodeId) -> String,
) -> Result<(), AdminError> {
    let will_vote = |member: &&GroupMember| {
        (member.voter || change.promoted.contains(&member.id))
            && !change.demoted.contains(&member.id)
            && change.removed != Some(member.id)
    };
    let voters: Vec<NodeId> = members.iter().filter(will_vote).map(|m| m.id).collect();
    let under_replicated: Vec<usize> = (0..inventory.hashes.len())
        .filter(|file| !inventory.is_on_majority(&voters, *file))
        .collect();

    // Without new voters, those that stay must make up for the demoted ones.
    let needed = match change.promoted.is_empty() && !change.demoted.is_empty() {
        true => &voters,
        false => &change.promoted,
    };
    for &node in needed {
        let is_pending =
            |file: &&usize| !inventory.stores(node, **file) && inventory.has_any_copy(**file);
        let pending = under_replicated.iter().filter(is_pending).count();
        if pending > 0 {
            return Err(AdminError::Temporary(format!(
                "{} cannot vote yet: it has to fetch {pending} more uploaded files",
                name_of(node)
            )));
        }
    }

    match change.removed.filter(|node| may_hold_files(members, *node)) {
        Some(node) => evaluate_removal(inventory, node, &voters, under_replicated, name_of),
        None => Ok(()),
    }
}

/// Fails if `node` may have a copy of a file that is on no majority of the remaining `voters`.
fn evaluate_removal(
    inventory: &Inventory,
    node: NodeId,
    voters: &[NodeId],
    under_replicated: Vec<usize>,
    name_of: impl Fn(NodeId) -> String,
) -> Result<(), AdminError> {
    let is_affected = |file: &usize| !inventory.has_answered(node) || inventory.stores(node, *file);
    let affected: Vec<usize> = under_replicated.into_iter().filter(is_affected).collect();
    let unavailable = affected
        .iter()
        .filter(|file| !inventory.has_any_copy(**file));

    let silent = voters.iter().filter(|id| !inventory.has_answered(**id));
    let silent: Vec<String> = silent.map(|id| name_of(*id)).collect();

    let node = name_of(node);
    match (affected.len(), unavailable.count()) {
        (0, _) => Ok(()),
        (_, count @ 1..) if silent.is_empty() => Err(AdminError::Refused(format!(
            "cannot remove {node}: it may have the only copies of {count} uploaded files. Start it again so that the other nodes can fetch them. If they are lost for good, delete them (`hearth file list --unavailable`) or remove the node with --force"
        ))),
        (count, _) => {
            let advice = match silent.is_empty() {
                true => "Wait until the other nodes have fetched them; `hearth cluster status` shows the progress".to_owned(),
                false => format!("These nodes did not report their files: {}", silent.join(", ")),
            };
            Err(AdminError::Temporary(format!(
                "cannot remove {node} yet: {count} uploaded files would be on fewer than a majority of the remaining voters. {advice}"
            )))
        }
    }
}

/// False for a node that is not a member, and for one that has come back at its address with an empty
/// data directory and therefore a newer id.
fn may_hold_files(members: &[GroupMember], node: NodeId) -> bool {
    let address = |member: &GroupMember| Some(member.address.as_ref()?.host_port.clone());
    let Some(member) = members.iter().find(|member| member.id == node) else {
        return false;
    };
    let is_successor = |other: &GroupMember| {
        other.id > node && address(other).is_some() && address(other) == address(member)
    };
    !members.iter().any(is_successor)
}

#[cfg(test)]
mod tests {
    use hearth_raft::MemberAddress;
    use hearth_state::files::FileHash;
    use uuid::Uuid;

    use super::*;
    use crate::raft_group::unnamed;

    /// One file, and one letter for each node from id 1 on: `Y` stores it, `N` does not, `?` does not
    /// answer. Lower case is a learner.
    fn cluster(nodes: &str) -> (Inventory, Vec<GroupMember>) {
        let mut inventory = Inventory {
            hashes: vec![FileHash([7; 32])],
            ..Inventory::default()
        };
        let mut members = Vec::new();
        for (id, letter) in (1..).zip(nodes.chars()) {
            if letter != '?' {
                let stored = letter.eq_ignore_ascii_case(&'y');
                inventory.stored.insert(id, vec![stored]);
            }
            let address = MemberAddress {
                uuid: Uuid::from_u128(id.into()),
                host_port: format!("node-{id}:5275"),
            };
            members.push(GroupMember {
                id,
                address: Some(address),
                voter: !letter.is_lowercase(),
            });
        }
        (inventory, members)
    }

    fn outcome(result: Result<(), AdminError>) -> &'static str {
        match result {
            Ok(()) => "allowed",
            Err(AdminError::Temporary(_)) => "later",
            Err(AdminError::Refused(_)) => "refused",
        }
    }

    #[test]
    fn a_removal_keeps_every_file_on_a_majority_of_the_remaining_voters() {
        for (nodes, expected) in [
            ("YYY", "allowed"),
            ("?YY", "allowed"),
            ("?YYN", "allowed"),
            ("?YYY?", "allowed"),
            ("YYN", "later"),
            ("?YNN", "later"),
            ("?YNy", "later"),
            ("YNN", "later"),
            ("?NN?", "later"),
            ("?NN", "refused"),
            ("NNN", "allowed"),
            ("NYN", "allowed"),
            ("yNNN", "later"),
        ] {
            let (inventory, members) = cluster(nodes);
            let result = evaluate(&inventory, &members, Change::removal(1), unnamed);
            assert_eq!(outcome(result), expected, "{nodes}");
        }
    }

    #[test]
    fn a_promotion_waits_only_for_files_that_need_the_new_voter() {
        let change = Change {
            promoted: vec![1],
            demoted: Vec::new(),
            removed: None,
        };
        for (nodes, expected) in [
            ("nYYY", "allowed"),
            ("nY", "later"),
            ("yY", "allowed"),
            ("nYY?", "later"),
            ("yYN?", "allowed"),
            ("nNNN", "allowed"),
        ] {
            let (inventory, members) = cluster(nodes);
            let result = evaluate(&inventory, &members, change.clone(), unnamed);
            assert_eq!(outcome(result), expected, "{nodes}");
        }
    }

    #[test]
    fn a_swap_does_not_count_the_copy_of_the_demoted_voter() {
        let change = Change {
            promoted: vec![6],
            demoted: vec![1],
            removed: None,
        };
        for (nodes, expected) in [
            ("YYYNNn", "later"),
            ("?YYNNn", "later"),
            ("YYYNNy", "allowed"),
            ("?YYYNn", "allowed"),
        ] {
            let (inventory, members) = cluster(nodes);
            let result = evaluate(&inventory, &members, change.clone(), unnamed);
            assert_eq!(outcome(result), expected, "{nodes}");
        }
    }

    #[test]
    fn a_demotion_waits_until_the_remaining_voters_have_the_files() {
        let change = Change {
            demoted: vec![1, 2],
            ..Change::default()
        };
        for (nodes, expected) in [
            ("YYYNN", "later"),
            ("YNYYN", "allowed"),
            ("NNNNN", "allowed"),
        ] {
            let (inventory, members) = cluster(nodes);
            let result = evaluate(&inventory, &members, change.clone(), unnamed);
            assert_eq!(outcome(result), expected, "{nodes}");
        }
    }

    #[test]
    fn lost_files_do_not_keep_a_wiped_node_from_being_replaced() {
        let change = Change {
            promoted: vec![4],
            demoted: Vec::new(),
            removed: Some(1),
        };
        for (nodes, expected) in [("?NNn", "allowed"), ("?YNn", "later"), ("?YNy", "allowed")] {
            let (inventory, mut members) = cluster(nodes);
            members[3].address = members[0].address.clone();
            let result = evaluate(&inventory, &members, change.clone(), unnamed);
            assert_eq!(outcome(result), expected, "{nodes}");
        }
    }

    #[test]
    fn a_silent_voter_does_not_make_files_under_replicated() {
        for (nodes, expected) in [("YYN", 0), ("?YN", 0), ("YNNy", 1), ("?NN", 1)] {
            let (inventory, members) = cluster(nodes);
            assert_eq!(inventory.under_replicated(&members), expected, "{nodes}");
        }
    }
}

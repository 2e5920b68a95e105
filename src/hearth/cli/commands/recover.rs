//! `hearth recover`: repairs a stopped node. It forms a new cluster from it when the quorum is
//! lost, saves what is readable of a damaged store, or skips a log entry that crashes it.

use std::path::{Path, PathBuf};

use clap::Args;
use hearth_base::clock::Timestamp;
use hearth_raft::{Damage, LogId, NodeId, OpenError, StoppedNode};

use crate::cli::{Failure, print_stdout};

#[derive(Args, Debug)]
pub(crate) struct Recover {
    /// Data directory of the stopped node.
    #[arg(long, value_name = "DIR", default_value = "./data")]
    data_dir: PathBuf,
    /// Discard the log entry at this index and keep the membership. Stop all nodes, and run the
    /// command with the same index on each of them.
    #[arg(long, value_name = "INDEX")]
    skip_entry: Option<u64>,
    /// Apply the change. Without this option, only show what would happen.
    #[arg(long)]
    yes: bool,
}

impl Recover {
    pub(crate) fn run(self) -> Result<(), Failure> {
        check_is_data_dir(&self.data_dir)?;

        let node = match StoppedNode::open(&self.data_dir) {
            Err(OpenError::Damaged { reason, .. }) if self.skip_entry.is_none() => {
                return self.salvage(&reason);
            }
            Err(OpenError::LogMissing { .. }) if self.skip_entry.is_none() => {
                return self.salvage("the log is gone");
            }
            Err(OpenError::IdentityMissing(_)) if self.skip_entry.is_none() => {
                return self.salvage("node.json is missing or belongs to another log");
            }
            node => node?,
        };

        describe(&node)?;
        match self.skip_entry {
            Some(index) => self.skip(node, index),
            None => self.recover(node),
        }
    }

    fn salvage(&self, reason: &str) -> Result<(), Failure> {
        print_stdout(&format!("damage    {reason}\n"))?;
        let is_dry_run = !self.yes;
        let salvage = block_on(hearth_raft::salvage(&self.data_dir, is_dry_run))?;

        let last = salvage.last_entry.map_or_else(
            || format!("entry {}, the end of the snapshot", salvage.last_index),
            |entry| entry.to_string(),
        );
        print_stdout(&format!(
            "saved     all writes up to log {last}\n{}lost      any later writes\n",
            data_until(salvage.data_until)
        ))?;
        list_lost(&salvage.damage)?;

        print_stdout(&match salvage.set_aside {
            Some(aside) => format!(
                "this node is now the only member of a new cluster. Start it as usual. The old log is in {}\n",
                aside.display()
            ),
            None => "dry run, nothing was changed; with --yes this node would become the only member of a new cluster, with what is saved\n".to_owned(),
        })
    }

    fn accept_losses(&self, node: StoppedNode, damage: &[Damage]) -> Result<(), Failure> {
        list_lost(damage)?;
        if !self.yes {
            close(node)?;
            return print_stdout(
                "dry run, nothing was changed; with --yes the loss of these records would be accepted, and all others kept\n",
            );
        }

        block_on(node.accept_losses(damage))?;
        print_stdout("the loss is accepted. Start the node as usual\n")
    }

    /// The only voter needs no new cluster, and has no peer to repair it, so it can only give up its damaged records.
    fn recover(&self, node: StoppedNode) -> Result<(), Failure> {
        let damage = node.find_damage()?;
        if !damage.is_empty() {
            if node.voters() == [node.identity().node_id] {
                return self.accept_losses(node, &damage);
            }
            print_stdout(&format!(
                "lacks     {}\nwarning: the other nodes may have the only copies of these records; recover one of them if you can, and keep their data directories\n",
                Damage::summary(&damage)
            ))?;
        }

        self.force_new_cluster(node)
    }

    fn force_new_cluster(&self, node: StoppedNode) -> Result<(), Failure> {
        if !self.yes {
            close(node)?;
            return print_stdout(
                "dry run, nothing was changed; with --yes this node would become the only member of a new cluster, which rejects the nodes of the old one\n",
            );
        }

        let me = node.identity().node_id;
        let cluster = block_on(node.recover())?;
        print_stdout(&format!(
            "node {me} is now the only member of cluster {cluster}. Start it as usual, wait until it is ready, then start the other nodes with empty data directories. This node may be missing uploaded files, so keep the `files` directories of the other nodes until `hearth cluster status` reports none as lost. Take the lost nodes out of the load balancer: if they return with their data, they can serve as a second cluster\n"
        ))
    }

    fn skip(&self, node: StoppedNode, index: u64) -> Result<(), Failure> {
        let plan = match node.plan_skip(index) {
            Ok(plan) => plan,
            Err(error) => {
                close(node)?;
                return Err(error.into());
            }
        };

        match plan.entries.split_first() {
            None if plan.is_done => {
                print_stdout(&format!("skip      entry {index} is already skipped\n"))?
            }
            None => print_stdout(&format!(
                "skip      entry {index}, which this node has not received yet\n"
            ))?,
            Some((entry, retries)) => {
                print_stdout(&format!("skip      {entry}\n"))?;
                for retry in retries {
                    print_stdout(&format!("retry     {retry}\n"))?;
                }
            }
        }

        if !self.yes {
            close(node)?;
            return print_stdout(&format!(
                "dry run, nothing was changed; with --yes this node would discard entry {index} permanently\n"
            ));
        }

        let lacks_entry = plan.entries.is_empty() && !plan.is_done;
        let cluster = block_on(node.skip(plan))?;
        if lacks_entry {
            print_stdout(&format!(
                "warning: this node has no entry {index}, so only its cluster id has changed; if no other node has it either, the index was wrong\n"
            ))?;
        }
        print_stdout(&format!(
            "entry {index} is skipped, and the cluster id is now {cluster}; run the same command on every other node, then start them all\n"
        ))
    }
}

fn list_lost(damage: &[Damage]) -> Result<(), Failure> {
    damage
        .iter()
        .try_for_each(|one| print_stdout(&format!("lost      {one}\n")))
}

fn check_is_data_dir(dir: &Path) -> Result<(), Failure> {
    match ["node.json", "log/db"]
        .iter()
        .any(|file| dir.join(file).exists())
    {
        true => Ok(()),
        false => Err(format!("{} is not a data directory", dir.display()).into()),
    }
}

/// Opens the data directory of a stopped node without applying its log.
pub(crate) fn open(dir: &Path) -> Result<StoppedNode, Failure> {
    check_is_data_dir(dir)?;
    Ok(StoppedNode::open(dir)?)
}

pub(crate) fn close(node: StoppedNode) -> Result<(), Failure> {
    block_on(node.close())
}

fn block_on<T>(work: impl Future<Output = Result<T, OpenError>>) -> Result<T, Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    Ok(runtime.block_on(work)?)
}

fn describe(node: &StoppedNode) -> Result<(), Failure> {
    print_stdout(&format!(
        "node      {}\ncluster   {}\nvoters    {}\n",
        node.identity().node_id,
        node.identity().cluster_id,
        list(&node.voters())
    ))?;

    let end = node.last().map_or_else(
        || "none".to_owned(),
        |LogId { leader_id, index }| {
            format!(
                "term {}, leader {}, index {index}",
                leader_id.term, leader_id.node_id
            )
        },
    );
    print_stdout(&format!(
        "last log  {end}\n{}",
        data_until(node.data_until())
    ))?;

    if let Some(index) = node.last_crash().and_then(|crash| crash.index()) {
        for entry in node.describe(index..index.saturating_add(1))? {
            print_stdout(&format!("crashed   at {entry}\n"))?;
        }
    }
    Ok(())
}

/// The line with the time up to which data survives.
fn data_until(time: Option<Timestamp>) -> String {
    let time = time.map_or_else(|| "an unknown time".to_owned(), Timestamp::to_stamp);
    format!("data      until {time}\n")
}

fn list(voters: &[NodeId]) -> String {
    voters
        .iter()
        .map(NodeId::to_string)
        .collect::<Vec<_>>()
        .join(" ")
}

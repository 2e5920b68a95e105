//! `hearth restore`: creates a new cluster from a backup.

use std::path::PathBuf;

use clap::Args;
use hearth_service::backup::{RestoreError, is_queued_stanza, restore};

use super::backup::{Source, incomplete};
use crate::cli::{Failure, print_stdout};

/// Create the data directory of a new single-node cluster from a backup.
///
/// Start the node afterwards. Other nodes join it with empty data directories. The cluster gets a
/// new id, so nodes of the old one are rejected. A backup does not contain hearth.toml,
/// certificates or the cluster secret.
#[derive(Args, Debug)]
pub(crate) struct Restore {
    #[command(flatten)]
    source: Source,
    /// An empty directory. The restored files get the same owner.
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// Send the stanzas that were waiting for other servers when the backup was taken. Most have arrived since.
    #[arg(long)]
    resend_queued: bool,
}

impl Restore {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let mut records = self.source.open("restoring")?;
        let (index, time) = (records.head().index, records.head().time.to_stamp());
        let source = records.head().cluster;
        let mut unsent = 0;
        let kept = records.by_ref().filter(|record| {
            let is_left_out = !self.resend_queued && record.as_ref().is_ok_and(is_queued_stanza);
            unsent += u64::from(is_left_out);
            !is_left_out
        });
        let cluster = restore(&self.data_dir, source, index, kept);
        let cluster = cluster.map_err(|error| match error {
            RestoreError::Backup(error) => self.source.named(&error),
            error => error.into(),
        })?;
        hearth_raft::suspect_at_start(&self.data_dir, &records.missing_records())?;
        let failure = incomplete(&records);
        drop(records); // clears the progress line
        if unsent > 0 {
            eprintln!(
                "hearth: {unsent} stanzas for other servers were left out; restore with --resend-queued to send them"
            );
        }
        if let Some(failure) = failure {
            eprintln!("hearth: warning: {failure}");
        }
        print_stdout(&format!(
            "restored the backup of {time} to {}, as the only member of the new cluster {cluster}. Start this node, wait until it is ready, then start the other nodes with empty data directories\n",
            self.data_dir.display()
        ))
    }
}

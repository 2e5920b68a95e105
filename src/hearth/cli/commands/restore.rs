//! `hearth restore`: creates a new cluster from a backup.

use std::path::PathBuf;

use clap::Args;
use hearth_service::backup::{RestoreError, restore};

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
}

impl Restore {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let mut records = self.source.open("restoring")?;
        let (index, time) = (records.head().index, records.head().time.to_stamp());
        let cluster = restore(&self.data_dir, index, &mut records);
        let cluster = cluster.map_err(|error| match error {
            RestoreError::Backup(error) => self.source.named(&error),
            error => error.into(),
        })?;
        let missing = records.missing_files();
        drop(records); // clears the progress line
        if missing > 0 {
            eprintln!("hearth: warning: {}", incomplete(missing));
        }
        print_stdout(&format!(
            "restored the backup of {time} to {}, as the only member of the new cluster {cluster}. Start this node, wait until it is ready, then start the other nodes with empty data directories\n",
            self.data_dir.display()
        ))
    }
}

//! `hearth restore`: makes a new cluster from a backup.

use std::path::PathBuf;

use clap::Args;

use crate::actions::backup::{RestoreError, restore};

use super::backup::{Source, incomplete};
use super::{Failure, say};

/// Makes the data directory of a new cluster of one node from a backup.
///
/// Start the node when this is done. Others join it with empty data directories. The cluster has
/// a new id, so nodes of the old one are not let in. hearth.toml, certificates and the secret of
/// the cluster are not in a backup.
#[derive(Args, Debug)]
pub struct Restore {
    #[command(flatten)]
    source: Source,
    /// An empty directory. Its owner gets the files.
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
}

impl Restore {
    pub fn run(self) -> Result<(), Failure> {
        let mut records = self.source.open("restoring")?;
        let (index, time) = (records.head().index, records.head().time.to_stamp());
        let cluster = restore(&self.data_dir, index, &mut records);
        let cluster = cluster.map_err(|error| match error {
            RestoreError::Backup(error) => self.source.named(&error),
            error => error.into(),
        })?;
        let missing = records.missing_files();
        drop(records); // clears the line with the progress
        if missing > 0 {
            eprintln!("hearth: warning: {}", incomplete(missing));
        }
        say(&format!(
            "{} has everything up to {time}, as the whole of the new cluster {cluster}: start its node; once it serves, others join it with empty data directories\n",
            self.data_dir.display()
        ))
    }
}

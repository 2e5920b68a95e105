//! `hearth state`: inspects the data directory of a stopped node.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use hearth_actors::Actors;
use hearth_base::config::Store;
use hearth_service::audit;

use crate::cli::{Failure, print_stdout};

#[derive(Args, Debug)]
pub(crate) struct State {
    /// Data directory of the stopped node.
    #[arg(long, value_name = "DIR", default_value = "./data")]
    data_dir: PathBuf,
}

impl State {
    pub(crate) fn run(self) -> Result<(), Failure> {
        if !self.data_dir.join("node.json").exists() {
            return Err(format!("{} is not a data directory", self.data_dir.display()).into());
        }
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .build()?;
        runtime.block_on(async {
            let actors = Arc::new(Actors::start()?);
            let views = actors.views();
            let store = Store::default();
            let node = hearth_raft::open(
                &self.data_dir,
                None,
                &store,
                actors,
                hearth_raft::StartMode::Standalone,
            )
            .await?;
            let state = views.load_full();
            let checksum: String = state
                .checksum()
                .iter()
                .map(|byte| format!("{byte:02x}"))
                .collect();
            print_stdout(&format!(
                "index     {}\nchecksum  {checksum}\nusers     {}\n",
                state.index,
                state.users.len()
            ))?;
            let (tables, audited) = (node.tables(), Arc::clone(&state));
            let verified =
                tokio::task::spawn_blocking(move || audit::verify(&*tables, &audited.audit))
                    .await?;
            node.close().await?;
            print_stdout(&format!(
                "audit     {} entries, hash chain intact\n",
                verified?
            ))
        })
    }
}

//! `hearth state`: inspects the data directory of a stopped node.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use hearth_actors::Actors;
use hearth_base::config::Store;
use hearth_service::audit;

use crate::cli::{Failure, say};

#[derive(Args, Debug)]
pub struct State {
    /// Data directory of the stopped node.
    #[arg(long, value_name = "DIR", default_value = "./data")]
    data_dir: PathBuf,
}

impl State {
    pub fn run(self) -> Result<(), Failure> {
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
            say(&format!(
                "index     {}\nchecksum  {checksum}\nusers     {}\n",
                state.index,
                state.users.len()
            ))?;
            let (ledgers, audited) = (node.ledgers(), Arc::clone(&state));
            let verified =
                tokio::task::spawn_blocking(move || audit::verify(&*ledgers, &audited.audit))
                    .await?;
            node.close().await?;
            say(&format!("audit     {} entries, chain whole\n", verified?))
        })
    }
}

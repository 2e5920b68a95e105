//! openraft's own test suite for log storage and state machines.

use hearth_store::engine::{Engine, MemoryDisk};
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use tempfile::TempDir;

use super::{TestReplica, stack};
use crate::log_store::{CacheLimits, LogStore};
use crate::state_machine::StateMachine;
use crate::types::TypeConfig;

/// Builds a store on a new engine for each case.
struct Builder {
    engine: fn() -> Engine,
    limits: CacheLimits,
}

type Built = (TempDir, LogStore, StateMachine<TestReplica>);

impl StoreBuilder<TypeConfig, LogStore, StateMachine<TestReplica>, TempDir> for Builder {
    async fn build(&self) -> Result<Built, StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().unwrap();
        let engine = (self.engine)().open(&dir.path().join("log")).unwrap();
        let stack = stack(engine, &dir.path().join("snapshots"), self.limits)
            .await
            .unwrap();
        Ok((dir, stack.log, stack.machine))
    }
}

fn sled() -> Engine {
    Engine::Sled {
        cache_bytes: 8 << 20,
    }
}

fn memory() -> Engine {
    Engine::Memory(MemoryDisk::new())
}

/// Almost every read goes to the engine.
const NO_CACHE: CacheLimits = CacheLimits {
    entries: 1,
    bytes: 1,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn openraft_suite_passes_on_sled() {
    let limits = CacheLimits::default();
    let builder = Builder {
        engine: sled,
        limits,
    };
    Suite::test_all(builder).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn openraft_suite_passes_without_an_entry_cache() {
    let builder = Builder {
        engine: memory,
        limits: NO_CACHE,
    };
    Suite::test_all(builder).await.unwrap();
}

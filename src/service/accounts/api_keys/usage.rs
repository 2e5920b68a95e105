//! Records when API keys were last used, without making requests wait for the log.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::worker::{self, Next, RunResult, Task, Worker};
use hearth_state::Command;
use hearth_state::keys::{Command as Change, Key};
use tokio::sync::watch;

use super::ApiKeyManager;
use crate::NamedKey;
use crate::accounts::auth::console_logins::TOUCH_INTERVAL_MS;
use crate::common::backend::Request;

/// The names of the keys whose use is not recorded in the log yet. Bounded by the number of keys.
pub(crate) type UsedKeys = watch::Sender<BTreeSet<String>>;

impl ApiKeyManager {
    /// Records that a key is in use, unless that was recorded recently.
    pub fn record_key_use(&self, (name, key): &NamedKey) {
        if is_due(key) {
            let insert = |names: &mut BTreeSet<String>| names.insert(name.clone());
            self.used_keys.send_if_modified(insert);
        }
    }

    pub(crate) fn start_key_usage(self: &Arc<Self>) {
        let task = KeyUsage {
            manager: Arc::clone(self),
            used: self.used_keys.subscribe(),
        };
        self.backend
            .workers()
            .spawn(Worker::per_node("key-usage"), task);
    }
}

fn is_due(key: &Key) -> bool {
    let is_old = |used: Timestamp| Timestamp::now().0 - used.0 > TOUCH_INTERVAL_MS;
    key.last_used.is_none_or(is_old)
}

struct KeyUsage {
    manager: Arc<ApiKeyManager>,
    used: watch::Receiver<BTreeSet<String>>,
}

impl Task for KeyUsage {
    async fn run(&mut self) -> RunResult {
        let Some(name) = self.used.borrow_and_update().first().cloned() else {
            return Ok(Next::Idle);
        };
        let manager = &self.manager;
        if manager
            .backend
            .local()
            .keys
            .get(&name)
            .is_some_and(|key| is_due(key))
        {
            let touch = Command::Keys(Change::Touch(name.clone()));
            manager.backend.execute(Request::untracked(touch)).await?;
        }
        manager
            .used_keys
            .send_if_modified(|names| names.remove(&name));
        Ok(Next::Continue)
    }

    async fn woken(&mut self) {
        worker::changed(&mut self.used).await;
    }
}

//! Records when API keys were last used, without making requests wait for the log.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::worker::{self, Next, RunResult, Task, Worker};
use hearth_state::Command;
use hearth_state::keys::{Command as Change, Key};
use tokio::sync::watch;

use super::console_logins::TOUCH_INTERVAL_MS;
use crate::{NamedKey, Service};

/// The names of the keys whose use is not recorded in the log yet. Bounded by the number of keys.
pub(crate) type UsedKeys = watch::Sender<BTreeSet<String>>;

impl Service {
    /// Records that a key is in use, unless that was recorded recently.
    pub fn record_key_use(&self, (name, key): &NamedKey) {
        if is_due(key) && self.local().nodes.format() >= 2 {
            let insert = |names: &mut BTreeSet<String>| names.insert(name.clone());
            self.used_keys.send_if_modified(insert);
        }
    }

    pub fn start_key_usage(self: &Arc<Self>) {
        let task = KeyUsage {
            service: Arc::clone(self),
            used: self.used_keys.subscribe(),
        };
        self.workers().spawn(Worker::per_node("key-usage"), task);
    }
}

fn is_due(key: &Key) -> bool {
    let is_old = |used: Timestamp| Timestamp::now().0 - used.0 > TOUCH_INTERVAL_MS;
    key.last_used.is_none_or(is_old)
}

struct KeyUsage {
    service: Arc<Service>,
    used: watch::Receiver<BTreeSet<String>>,
}

impl Task for KeyUsage {
    async fn run(&mut self) -> RunResult {
        let Some(name) = self.used.borrow_and_update().first().cloned() else {
            return Ok(Next::Idle);
        };
        let service = &self.service;
        if service
            .local()
            .keys
            .get(&name)
            .is_some_and(|key| is_due(key))
        {
            let touch = Command::Keys(Change::Touch(name.clone()));
            service.execute_untracked(touch).await?;
        }
        service
            .used_keys
            .send_if_modified(|names| names.remove(&name));
        Ok(Next::Continue)
    }

    async fn woken(&mut self) {
        worker::changed(&mut self.used).await;
    }
}

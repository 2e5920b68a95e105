//! Waits until another node has received what this node has routed to it.
//!
//! A routed stanza and a later message take different paths, and the log can be the faster one.

use std::collections::HashMap;
use std::time::Duration;

use hearth_base::sync::{Mutex, MutexGuard};
use tokio::sync::oneshot;
use tokio::time::timeout;
use uuid::Uuid;

use super::router::Router;

/// Starts the parcels of barriers. As the start of a routed stanza, it would be stream id 0, which no
/// stream has.
pub(crate) const BARRIER_PREFIX: [u8; 2] = [1, 0];
/// The relay may lose a parcel.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The barriers that wait for their echo, by id.
#[derive(Default)]
pub(crate) struct Barriers(Mutex<HashMap<u64, oneshot::Sender<()>>>);

impl Barriers {
    fn lock(&self) -> MutexGuard<'_, HashMap<u64, oneshot::Sender<()>>> {
        self.0.lock()
    }
}

impl Router {
    pub(crate) async fn wait_until_routed(&self, node: Uuid) {
        let id = self.clients.new_stream_id();
        let (sender, echo) = oneshot::channel();
        {
            let mut waiting = self.barriers.lock();
            waiting.retain(|_, sender| !sender.is_closed());
            waiting.insert(id, sender);
        }

        if self.send_barrier(node, id, false) {
            let _ = timeout(TIMEOUT, echo).await;
        }
    }

    pub(crate) fn handle_barrier(&self, from: Uuid, (id, is_echo): (u64, bool)) {
        if is_echo {
            self.barriers.lock().remove(&id);
        } else {
            self.send_barrier(from, id, true);
        }
    }

    fn send_barrier(&self, node: Uuid, id: u64, is_echo: bool) -> bool {
        let parcel = postcard::to_extend(&(id, is_echo), BARRIER_PREFIX.to_vec());
        parcel.is_ok_and(|parcel| {
            self.service
                .messages
                .send_to_node(node, parcel.into())
                .is_ok()
        })
    }
}

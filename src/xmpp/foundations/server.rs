//! The parts of a node's XMPP server. Each holds the parts that it uses, and none knows the whole.

use std::sync::Arc;

use hearth_service::{LastUpdate, Service};
use tokio::runtime::Handle;
use tokio::sync::Notify;

use crate::entry_points::bosh::BoshSessions;
use crate::entry_points::s2s::dial::Connector;
use crate::entry_points::s2s::federation::Federation;
use crate::foundations::connection::admission::Admission;
use crate::foundations::local_node::LocalNode;
use crate::foundations::routing::router::Router;
use crate::foundations::session::fairness::ListScheduler;
use crate::foundations::sm::handover::parts::Handovers;
use crate::protocols::muc::events::Rooms;
use crate::protocols::presence::broadcaster::Broadcaster;
use crate::protocols::pubsub::notifier::Notifier;
use crate::protocols::roster::cache::RosterCache;

pub(crate) struct Server {
    pub service: Arc<Service>,
    pub node: Arc<LocalNode>,
    pub router: Arc<Router>,
    pub presence: Arc<Broadcaster>,
    pub rosters: RosterCache,
    pub rooms: Rooms,
    pub pubsub: Arc<Notifier>,
    pub federation: Arc<Federation>,
    pub bosh: Arc<BoshSessions>,
    pub handovers: Handovers,
    /// Notified when a push notification has become due.
    pub push_due: Notify,
    pub admission: Admission,
    pub component_admission: Admission,
    /// Schedules the clients that are being sent long lists.
    pub turns: ListScheduler,
}

impl Server {
    pub(crate) fn new(
        service: Arc<Service>,
        connector: Option<Connector>,
        runtime: Handle,
        last_update: LastUpdate,
    ) -> Self {
        let node = Arc::new(LocalNode::new(&service, runtime, last_update));
        let router = Arc::new(Router::new(&service, &node, connector.is_some()));
        let pubsub = Arc::new(Notifier::new(&router));
        let config = &service.config().xmpp;
        Self {
            presence: Arc::new(Broadcaster::new(&router, &pubsub)),
            rosters: RosterCache::default(),
            rooms: Rooms::new(&router),
            federation: Arc::new(Federation::new(&router, &pubsub, connector)),
            bosh: Arc::new(BoshSessions::new(&service, &node)),
            handovers: Handovers::default(),
            push_due: Notify::new(),
            admission: Admission::new(config),
            component_admission: Admission::new(config),
            turns: ListScheduler::new(config.worker_threads()),
            service,
            node,
            router,
            pubsub,
        }
    }
}

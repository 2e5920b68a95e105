//! The console's state on this node, which all requests share.
//!
//! ```text
//! logins               the logged-in user, and read-only logins that only this node knows
//! overview             the cached cluster overview, and the display names of nodes
//! history              when the quorum was lost
//! import, csv_import   uploaded files and running imports
//! import_notes         what an import's report lists besides its counts
//! ```

pub(crate) mod csv_import;
pub(crate) mod history;
pub(crate) mod import;
pub(crate) mod import_notes;
pub(crate) mod logins;
pub(crate) mod overview;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};

use hearth_base::sync::Mutex;
use hearth_service::Service;
use hearth_state::logins::TokenHash;
use tokio::sync::watch;

use self::csv_import::CsvImports;
use self::history::History;
use self::import::ImportState;
use self::overview::CachedOverview;

/// The console of this node.
pub struct Console {
    pub service: Arc<Service>,
    pub history: History,
    pub import: ImportState,
    pub csv_imports: CsvImports,
    /// The number of open live update streams.
    pub streams: AtomicUsize,
    pub stopping: watch::Sender<bool>,
    overview: Mutex<CachedOverview>,
    is_refreshing: AtomicBool,

    /// Logins that began while this node had no quorum.
    local_logins: Mutex<HashMap<TokenHash, logins::LocalLogin>>,
}

impl Console {
    /// Must be called within a Tokio runtime.
    pub fn start(service: &Arc<Service>) -> Arc<Self> {
        let console = Arc::new(Self {
            service: Arc::clone(service),
            history: History::default(),
            import: ImportState::new(),
            csv_imports: CsvImports::new(),
            streams: AtomicUsize::new(0),
            stopping: watch::channel(false).0,
            overview: Mutex::default(),
            is_refreshing: AtomicBool::new(false),

            local_logins: Mutex::default(),
        });
        tokio::spawn(history::watch_quorum(Arc::downgrade(&console)));
        console
    }

    /// Ends the live updates, so that the server can stop.
    pub fn stop(&self) {
        self.stopping.send_replace(true);
    }
}

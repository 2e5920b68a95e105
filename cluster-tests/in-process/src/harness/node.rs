//! A standalone node, started as `hearth serve` does, with its log and tables in memory.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, Once};
use std::{fs, panic, thread};

use cluster_tests::Client;
use cluster_tests::browser::Browser;
use cluster_tests::node::{PASSWORD, SECRET};
use hearth::{Node, StartOptions};
use hearth_base::config::Config;
use hearth_base::jid::Domain;
use hearth_base::secrets::Secret;
use hearth_store::engine::{Engine, MemoryDisk};
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;

use super::{Api, DOMAIN, TIMEOUT, clock};

/// A panic in the server's code. It would end a real node, but only ends a task here.
static SERVER_PANIC: Mutex<Option<String>> = Mutex::new(None);

/// A running node. It stops when dropped.
///
/// Memory pools and metrics are shared by all nodes of the process, so their tests need a real one.
pub(crate) struct TestNode {
    node: Option<Node>,
    runtime: Runtime,
    /// Holds the configuration, certificates, uploads, snapshots and the archive index.
    dir: TempDir,
    disk: Option<MemoryDisk>,
    api_secret: Mutex<String>,
    serial: AtomicUsize,
    _clock: clock::Guard,
}

impl TestNode {
    pub(crate) fn start() -> Self {
        Self::configured("")
    }

    /// Starts a node with this configuration file.
    pub(crate) fn configured(toml: &str) -> Self {
        Self::launch(tempfile::tempdir().unwrap(), toml, Some(MemoryDisk::new()))
    }

    /// Starts a node on a copy of a data directory that an earlier release has written, and so upgrades it.
    /// `5/undelete` names `cluster-tests/released/5/undelete.tar.xz`.
    #[track_caller]
    pub(crate) fn on_sample(name: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let archive = released(&format!("{name}.tar.xz"));

        let mut tar = Command::new("tar");
        tar.arg("-xJf").arg(archive).current_dir(&dir);
        assert!(tar.status().unwrap().success(), "cannot unpack {name}");

        Self::launch(dir, "", None)
    }

    /// Without a `disk`, the log and the tables are files in `dir`.
    fn launch(dir: TempDir, toml: &str, disk: Option<MemoryDisk>) -> Self {
        observe_server();
        let _clock = clock::guard();
        let options = StartOptions {
            admin_password: Some(Secret::new(PASSWORD)),
            api_secret: Some(Secret::new(SECRET)),
            engine: disk.clone().map(Engine::Memory),
            ..StartOptions::default()
        };
        let mut runtime = Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).enable_all().build().unwrap();
        let node = runtime.block_on(Node::start(config(&dir, toml), options));
        Self {
            node: Some(node.unwrap()),
            runtime,
            dir,
            disk,
            api_secret: Mutex::new(SECRET.to_owned()),
            serial: AtomicUsize::new(0),
            _clock,
        }
    }

    fn node(&self) -> &Node {
        self.node.as_ref().unwrap()
    }

    /// The log and the tables.
    pub(crate) fn disk(&self) -> &MemoryDisk {
        self.disk.as_ref().expect("a sample is not in memory")
    }

    /// The address of the listener with this configuration key, such as `xmpp.listen`.
    #[track_caller]
    pub(crate) fn address(&self, key: &str) -> SocketAddr {
        self.node().address(key).expect(key)
    }

    /// `host:port` of the APIs and the console.
    pub(crate) fn rest_address(&self) -> String {
        self.address("rest.listen").to_string()
    }

    /// The self-signed certificate of the XMPP and file ports.
    pub(crate) fn certificate(&self) -> PathBuf {
        self.dir.path().join("data/xmpp-cert.pem")
    }

    /// An HTTP client without credentials.
    pub(crate) fn http(&self) -> Client {
        Client::new(&self.rest_address())
    }

    /// An HTTP client with the API secret, which sends exactly the given bytes.
    pub(crate) fn client(&self) -> Client {
        self.http().header("Authorization", &self.api_secret())
    }

    /// A client for Hearth's own API.
    pub(crate) fn api(&self) -> Api {
        Api::new(self.http(), "/hearth/v1", self.api_secret())
    }

    /// A client for Openfire's API.
    pub(crate) fn openfire(&self) -> Api {
        Api::new(self.http(), cluster_tests::rest::BASE, self.api_secret())
    }

    pub(crate) fn api_secret(&self) -> String {
        self.api_secret.lock().unwrap().clone()
    }

    /// Changes the API secret. Clients that are created afterwards send the new one.
    #[track_caller]
    pub(crate) fn set_api_secret(&self, secret: &str) {
        // The secret may not change itself.
        let admin = self.http().basic("admin", PASSWORD);
        admin.set_property("plugin.restapi.secret", secret);

        secret.clone_into(&mut self.api_secret.lock().unwrap());
    }

    /// A browser that is not logged in.
    pub(crate) fn browser(&self) -> Browser {
        Browser::for_address(&self.rest_address())
    }

    /// A browser that is logged in to the console as `admin`.
    pub(crate) fn console(&self) -> Browser {
        self.browser().into_admin()
    }

    /// Runs a worker of `docs/operations/background-tasks.md` until it has no more work.
    #[track_caller]
    pub(crate) fn run_worker(&self, name: &str) {
        let run = self.node().workers().run_to_completion(name);
        let result = self.runtime.block_on(async { timeout(TIMEOUT, run).await });
        assert_eq!(result, Ok(Ok(())), "{name}");
    }

    /// A name that this node has not handed out before.
    pub(crate) fn unique(&self, prefix: &str) -> String {
        format!("{prefix}{}", self.serial.fetch_add(1, Ordering::Relaxed))
    }
}

impl Drop for TestNode {
    fn drop(&mut self) {
        let stopped = self.runtime.block_on(self.node.take().unwrap().stop());
        let panic = SERVER_PANIC.lock().unwrap().take();
        if !thread::panicking() {
            assert_eq!(panic, None, "the node of this or a concurrent test");
            stopped.unwrap();
        }
    }
}

/// The path of a file in `cluster-tests/released`.
pub(crate) fn released(name: &str) -> PathBuf {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.join("../released").join(name)
}

fn config(dir: &TempDir, toml: &str) -> Config {
    let file = dir.path().join("hearth.toml");
    fs::write(&file, toml).unwrap();
    let mut config = Config::load(&file).unwrap();
    config.data_dir = dir.path().join("data");
    config.domain = Some(Domain::parse(DOMAIN).unwrap());
    let any_port = SocketAddr::from(([127, 0, 0, 1], 0));
    config.rest.listen = any_port;
    config.xmpp.listen = Some(any_port);
    config.xmpp.tls_listen = Some(any_port);
    config.files.listen = Some(any_port);
    config.components.listen = Some(any_port);
    // The tests already run in parallel, one for each CPU.
    (config.rest.workers, config.xmpp.workers) = (1, 1);
    config.validate().unwrap();
    config
}

/// Adds a node's log to the output of its test, and records the server's panics.
fn observe_server() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let filter: Targets = Config::default().log.filter.parse().unwrap();
        let log = tracing_subscriber::fmt::layer().with_ansi(false);
        let log = log.with_test_writer();
        tracing_subscriber::registry().with(filter).with(log).init();
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if info
                .location()
                .is_some_and(|at| at.file().starts_with("src/"))
            {
                *SERVER_PANIC.lock().unwrap() = Some(info.to_string());
            }
            print(info);
        }));
    });
}

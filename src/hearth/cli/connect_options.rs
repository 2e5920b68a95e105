//! Connection options: which nodes a command talks to, and with which credentials.
//!
//! On a node's own machine no setup is needed, because its data directory has a Unix socket.

use std::env;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use hearth_base::secrets::Secret;

use super::client::{Address, Client};
use super::context::{Context, Contexts};
use super::{Failure, Status, refusal};
use crate::node::SOCKET;

/// Generous, because a node may query all others and each may compute a checksum of its state.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
pub(crate) const DEFAULT_URL: &str = "http://127.0.0.1:9090";
/// The default data directories of a local node.
const DATA_DIRS: [&str; 2] = ["./data", "/var/lib/hearth"];

// Not a doc comment: clap would use it as the help text of every command that flattens this.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct ConnectOptions {
    /// URLs of one or more nodes, tried in order. Set the API secret in HEARTH_API_SECRET [env:
    /// HEARTH_URL].
    #[arg(
        long,
        global = true,
        value_name = "URL,…",
        value_delimiter = ',',
        help_heading = "Cluster"
    )]
    url: Vec<String>,
    /// Name of a context, see `hearth context` [env: HEARTH_CONTEXT].
    #[arg(
        long,
        global = true,
        value_name = "NAME",
        conflicts_with = "url",
        help_heading = "Cluster"
    )]
    context: Option<String>,
    /// Data directory of a node on this machine [env: HEARTH_DATA_DIR].
    #[arg(long, global = true, value_name = "DIR", conflicts_with_all = ["url", "context"])]
    #[arg(help_heading = "Cluster")]
    data_dir: Option<PathBuf>,
}

impl ConnectOptions {
    /// # Errors
    /// A URL, context or file is invalid.
    pub(crate) fn client(&self) -> Result<Client, Failure> {
        if let Some(dir) = &self.data_dir {
            return connect_to_socket(&dir.join(SOCKET));
        }
        if !self.url.is_empty() {
            return connect_to_urls(&self.url);
        }
        if let Some(name) = &self.context {
            return connect(&Contexts::of_user()?.read(name)?);
        }
        if let Some(urls) = env_value("HEARTH_URL") {
            return connect_to_urls(&urls.split(',').map(str::to_owned).collect::<Vec<_>>());
        }
        let contexts = Contexts::of_user();
        let in_use = contexts.as_ref().ok().and_then(Contexts::in_use);
        if let Some(name) = env_value("HEARTH_CONTEXT").or(in_use) {
            return connect(&contexts?.read(&name)?);
        }
        match socket()? {
            Some(path) => connect_to_socket(&path),
            None => connect_to_urls(&[DEFAULT_URL.to_owned()]),
        }
    }
}

fn env_value(variable: &str) -> Option<String> {
    env::var(variable).ok().filter(|value| !value.is_empty())
}

fn connect_to_urls(urls: &[String]) -> Result<Client, Failure> {
    connect(&Context {
        addresses: urls.to_vec(),
        secret: env_value("HEARTH_API_SECRET"),
        ..Context::default()
    })
}

fn connect_to_socket(socket: &Path) -> Result<Client, Failure> {
    let address = Address::Socket(socket.to_owned());
    Client::new(vec![address], REQUEST_TIMEOUT, None, None)
}

/// A client for the nodes of a context.
///
/// # Errors
/// An address or the CA file is invalid.
pub(crate) fn connect(context: &Context) -> Result<Client, Failure> {
    let basic = context.user.as_ref().map(|user| {
        let password = context.password.as_deref().unwrap_or_default();
        format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
    });
    let authorization = basic.or_else(|| context.secret.clone()).map(Secret::new);
    Client::new(
        context.parse_addresses()?,
        REQUEST_TIMEOUT,
        context.ca.as_deref(),
        authorization,
    )
}

/// The candidate socket paths of a local node.
fn sockets() -> impl Iterator<Item = PathBuf> {
    let from_env = env::var_os("HEARTH_DATA_DIR").map(PathBuf::from);
    let dirs = from_env.into_iter().chain(DATA_DIRS.map(PathBuf::from));
    dirs.map(|dir| dir.join(SOCKET))
}

/// The socket of a local node, ignoring permission errors. This is enough for health checks.
pub(crate) fn find_local_socket() -> Option<PathBuf> {
    sockets().find(|path| path.symlink_metadata().is_ok())
}

/// The socket of a local node, if there is one.
fn socket() -> Result<Option<PathBuf>, Failure> {
    for path in sockets() {
        match path.symlink_metadata() {
            Ok(_) => return Ok(Some(path)),
            Err(error)
                if error.kind() == io::ErrorKind::PermissionDenied
                    && env_value("HEARTH_API_SECRET").is_none() =>
            {
                let text = format!(
                    "only root and the owner of the node can use {}; others need a context or HEARTH_API_SECRET",
                    path.display()
                );
                return Err(refusal(Status::NotAllowed, text));
            }
            Err(_) => {}
        }
    }
    Ok(None)
}

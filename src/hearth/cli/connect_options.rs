//! Connection options: which nodes a command talks to, and with which credentials.
//!
//! On a node's own machine no setup is needed, because its data directory has a Unix socket.

use std::env;
use std::io;
use std::os::unix::net::UnixStream;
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
const DEFAULT_URL: &str = "http://127.0.0.1:9090";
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
        match self.selection()? {
            Selection::Socket(path) => connect_to_socket(&path),
            Selection::Context(context) => connect(&context),
            Selection::Local => match socket()? {
                Some(path) => connect_to_socket(&path),
                None => connect(&with_urls(vec![DEFAULT_URL.to_owned()])),
            },
        }
    }

    /// A client without credentials, for the probes, which need none.
    ///
    /// # Errors
    /// As [`Self::client`].
    pub(crate) fn probe_client(&self, timeout: Duration) -> Result<Client, Failure> {
        let anonymous = |addresses, ca: Option<&Path>| Client::new(addresses, timeout, ca, None);
        match self.selection()? {
            Selection::Socket(path) => anonymous(vec![Address::Socket(path)], None),
            Selection::Context(context) => {
                anonymous(context.parse_addresses()?, context.ca.as_deref())
            }
            // A starting node has no Unix socket yet, and not every user may open it, but it responds on its port.
            Selection::Local => {
                let socket = sockets().find(|path| UnixStream::connect(path).is_ok());
                let address = match socket {
                    Some(path) => Address::Socket(path),
                    None => Address::parse(DEFAULT_URL)?,
                };
                anonymous(vec![address], None)
            }
        }
    }

    fn selection(&self) -> Result<Selection, Failure> {
        if let Some(dir) = &self.data_dir {
            return Ok(Selection::Socket(dir.join(SOCKET)));
        }
        if !self.url.is_empty() {
            return Ok(Selection::Context(with_urls(self.url.clone())));
        }
        if let Some(name) = &self.context {
            return Ok(Selection::Context(Contexts::of_user()?.read(name)?));
        }
        if let Some(urls) = env_value("HEARTH_URL") {
            let urls = urls.split(',').map(str::to_owned).collect();
            return Ok(Selection::Context(with_urls(urls)));
        }

        let contexts = Contexts::of_user();
        let in_use = contexts.as_ref().ok().and_then(Contexts::in_use);
        Ok(match env_value("HEARTH_CONTEXT").or(in_use) {
            Some(name) => Selection::Context(contexts?.read(&name)?),
            None => Selection::Local,
        })
    }
}

/// The nodes that the options, the environment or the current context select.
enum Selection {
    Socket(PathBuf),
    Context(Context),
    /// None, so the command looks for a node on this machine.
    Local,
}

fn env_value(variable: &str) -> Option<String> {
    env::var(variable).ok().filter(|value| !value.is_empty())
}

fn with_urls(addresses: Vec<String>) -> Context {
    Context {
        addresses,
        secret: env_value("HEARTH_API_SECRET"),
        ..Context::default()
    }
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

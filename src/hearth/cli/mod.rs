//! The command-line interface, with one module for each subcommand.

mod arguments;
mod body;
mod client;
mod commands;
mod confirmation;
mod connect_options;
mod context;
mod edit;
mod failure;
mod fields;
mod help;
mod names;
mod output;
mod pagination;
mod process;
mod progress;
mod prompt;
mod property_units;
mod request;
mod resources;
mod responses;
mod shell;
#[cfg(test)]
mod tests;
mod time;
mod verb;

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{ArgMatches, Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use failure::{Failure, Status, exit_code, refusal};
use hearth_base::config::{Config, ConfigError};
use hearth_base::jid::Domain;
use hearth_base::telemetry::journal;
use hearth_base::version;
use resources::{RESOURCES, Resource};

/// Hearth: the Openfire REST API on a cluster without a single point of failure.
#[derive(Debug, Parser)]
#[command(name = "hearth", version = version::display(), about)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Start the server.
    ///
    /// HEARTH_ADMIN_PASSWORD and HEARTH_API_SECRET set the password of the administrator `admin`
    /// and the API secret on the first start. Without them Hearth generates both, prints them once,
    /// and stores them in the data directory. HEARTH_LOG sets the log filter.
    Serve(Box<commands::serve::Serve>),
    /// Check a configuration file, or print an example with every key.
    #[command(subcommand)]
    Config(commands::config::Command),
    /// Send any request to the API.
    Api(commands::api::Api),
    /// Manage contexts: named clusters with their addresses and credentials.
    Context(commands::contexts::Command),
    /// Show the name and the permissions of the credentials in use.
    Whoami(commands::whoami::Whoami),
    /// Inspect the data directory of a stopped node: log index, state checksum, audit chain.
    State(commands::state::State),
    /// List the Raft log entries of a stopped node, with the command and the author of each.
    ///
    /// Nothing is applied, so it also works on a node in a crash loop. The arguments of commands,
    /// such as secrets and message texts, are never shown.
    Log(commands::log::Log),
    /// Back up a running cluster, once or continuously, or verify a backup.
    Backup(Box<commands::backup::Backup>),
    /// Create the data directory of a new cluster from a backup.
    Restore(commands::restore::Restore),
    /// Import an Openfire database dump or an XEP-0227 export.
    Import(Box<commands::import::Import>),
    /// Export all accounts, groups and rooms to a file that other servers can read.
    Export(commands::export::Export),
    /// Repair a stopped node: form a new cluster from it, or skip a log entry that crashes it.
    ///
    /// Without --skip-entry, the node becomes the only member of a new cluster. Use this when the
    /// quorum is permanently lost. Run it without --yes on all survivors first, and choose the one
    /// with the most recent log: compare the term, then the leader's node id, then the index.
    /// Writes that only the other nodes had are lost. The others then rejoin with empty data
    /// directories.
    ///
    /// If the store is damaged, the command saves what is readable and lists what is not.
    ///
    /// With --skip-entry, one log entry is discarded and the membership is kept. Use this when the
    /// nodes crash at the same entry on every start.
    Recover(commands::recover::Recover),
    /// Keep groups, rooms, rules and properties in files: export, compare and apply them.
    Manifest(commands::manifest::Command),
    /// Follow the cluster's change feed.
    Watch(commands::watch::Watch),
    /// Check whether a running node is live or ready, and report it in the exit status.
    Health(commands::health::Health),
    /// Generate a cluster secret file, unless it already exists.
    Secret(commands::secret::Secret),
    /// Print a shell completion script.
    Completion(commands::manual::Completion),
    /// Write the manual pages to a directory.
    Man(commands::manual::Manual),
}

/// The configuration file and the options that override it.
#[derive(Args, Debug, Default)]
struct Settings {
    /// Configuration file (TOML).
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Data directory of the node [default: ./data].
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// XMPP domain, for a new data directory [default: HEARTH_DOMAIN, or localhost].
    #[arg(long, value_name = "NAME", value_parser = |text: &str| Domain::parse(text))]
    domain: Option<Domain>,
    /// Address and port of the REST API [default: 127.0.0.1:9090].
    #[arg(long, value_name = "ADDR:PORT")]
    rest_listen: Option<std::net::SocketAddr>,
    /// Address and port for XMPP clients that use STARTTLS [default: 127.0.0.1:5222].
    #[arg(long, value_name = "ADDR:PORT")]
    xmpp_listen: Option<std::net::SocketAddr>,
    /// Address and port for XMPP clients that use direct TLS [default: 127.0.0.1:5223].
    #[arg(long, value_name = "ADDR:PORT")]
    xmpps_listen: Option<std::net::SocketAddr>,
    /// Address and port for HTTP file upload [default: 127.0.0.1:5443].
    #[arg(long, value_name = "ADDR:PORT")]
    files_listen: Option<std::net::SocketAddr>,
    /// TLS certificate for XMPP clients, in PEM [default: generated on the first start].
    #[arg(long, value_name = "FILE", requires = "xmpp_key")]
    xmpp_cert: Option<PathBuf>,
    /// Private key of that certificate.
    #[arg(long, value_name = "FILE", requires = "xmpp_cert")]
    xmpp_key: Option<PathBuf>,
    /// Addresses or CIDR ranges of proxies that are trusted to report the client's address.
    #[arg(long, value_name = "ADDR,…", value_delimiter = ',')]
    trusted_proxies: Vec<String>,
}

impl Settings {
    /// Loads the configuration. In increasing precedence: defaults, the file, these options,
    /// `overrides`.
    fn load_with(self, overrides: impl FnOnce(&mut Config)) -> Result<Config, ConfigError> {
        let mut config = self
            .config
            .as_deref()
            .map_or_else(|| Ok(Config::default()), Config::load)?;
        config.data_dir = self.data_dir.unwrap_or(config.data_dir);
        let domain = from_environment("HEARTH_DOMAIN", Domain::parse)?;
        config.domain = self.domain.or(domain).or(config.domain);
        if let Some(bytes) = from_environment("HEARTH_AVAILABLE_MEMORY_BYTES", parse_bytes)? {
            config.limits.available_memory_bytes = bytes;
        }
        config.rest.listen = self.rest_listen.unwrap_or(config.rest.listen);
        config.files.listen = self.files_listen.or(config.files.listen);
        let xmpp = &mut config.xmpp;
        xmpp.listen = self.xmpp_listen.or(xmpp.listen);
        xmpp.tls_listen = self.xmpps_listen.or(xmpp.tls_listen);
        xmpp.cert = self.xmpp_cert.or(xmpp.cert.take());
        xmpp.key = self.xmpp_key.or(xmpp.key.take());
        if !self.trusted_proxies.is_empty() {
            config.proxies.trusted = self.trusted_proxies;
        }
        overrides(&mut config);
        config.validate()?;
        Ok(config)
    }
}

fn parse_bytes(text: &str) -> Result<usize, &'static str> {
    text.parse()
        .map_err(|_| "must be a number of bytes, without a unit")
}

/// An empty variable counts as absent, because Compose passes an unset one on as empty.
fn from_environment<T, E: ToString>(
    key: &'static str,
    parse: fn(&str) -> Result<T, E>,
) -> Result<Option<T>, ConfigError> {
    let text = std::env::var_os(key).filter(|text| !text.is_empty());
    let value = text.map(|text| parse(&text.to_string_lossy())).transpose();
    value.map_err(|error| ConfigError::InvalidValue {
        file: None,
        line: None,
        key,
        reason: error.to_string(),
    })
}

/// The complete clap command tree.
fn command() -> clap::Command {
    let of_resource = |resource: &&Resource| resource.command();
    let command = Cli::command().subcommands(RESOURCES.iter().map(of_resource));
    help::arrange(verb::with_synonyms(command))
}

/// Runs the command line of this process.
pub fn run() -> ExitCode {
    hearth_raft::init_recovery_trials();

    if let Some(commit) = option_env!("HEARTH_BUILD_COMMIT") {
        version::set_commit(commit);
    }
    process::panics::install_hook();
    let status = match dispatch(&command().get_matches()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            let text = error.to_string();
            if !text.is_empty() {
                journal::print_failure(&text);
            }
            exit_code(&error)
        }
    };

    hearth_base::telemetry::output::flush();
    status
}

fn dispatch(matches: &ArgMatches) -> Result<(), Failure> {
    if let Some((name, sub_matches)) = matches.subcommand()
        && let Some(resource) = RESOURCES.iter().find(|resource| resource.name == name)
    {
        return resource.run(sub_matches);
    }
    match Cli::from_arg_matches(matches)?.command {
        Command::Serve(serve) => serve.run(),
        Command::Config(command) => command.run(),
        Command::Api(api) => api.run(),
        Command::Context(context) => context.run(),
        Command::Whoami(whoami) => whoami.run(),
        Command::State(state) => state.run(),
        Command::Log(log) => log.run(),
        Command::Backup(backup) => backup.run(),
        Command::Restore(restore) => restore.run(),
        Command::Import(import) => import.run(),
        Command::Export(export) => export.run(),
        Command::Recover(recover) => recover.run(),
        Command::Manifest(manifest) => manifest.run(),
        Command::Watch(watch) => watch.run(),
        Command::Health(health) => health.run(),
        Command::Secret(secret) => secret.run(),
        Command::Completion(completion) => completion.run(command()),
        Command::Man(manual) => manual.run(command()),
    }
}

/// Whether the failure is a broken pipe, because a reader such as `head` closed the output.
fn is_broken_pipe(failure: &Failure) -> bool {
    let error = failure.downcast_ref::<std::io::Error>();
    error.is_some_and(|error| error.kind() == std::io::ErrorKind::BrokenPipe)
}

/// Prints to standard output, ignoring a broken pipe.
fn print_stdout(text: &str) -> Result<(), Failure> {
    let mut out = output::terminal::stdout();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        result => Ok(result?),
    }
}

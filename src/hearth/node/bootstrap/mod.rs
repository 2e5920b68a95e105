//! Bootstraps a new data directory with an administrator, the API secret and the domain.
//!
//! Secrets that were not provided are generated, printed once on a terminal, and stored in a file that only the
//! process owner can read. That file is written first, so a crash cannot lose them.

pub(crate) mod domain;

use std::fs::{self, File, OpenOptions};
use std::io::{self, IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use hearth_base::clock::Timestamp;
use hearth_base::config::Config;
use hearth_base::ids;
use hearth_base::jid::Localpart;
use hearth_base::secrets::{DEFAULT_ITERATIONS, Secret, SecretHash};
use hearth_base::telemetry::output::{self, Stream};
use hearth_service::rooms::services;
use hearth_service::{Backend, ServiceError, properties};
use hearth_state::users::{Command as User, NewUser};
use hearth_state::{Authority, Command, Proposal, Refusal, RequestId, properties as stored};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::StartError;

/// The file with generated secrets.
const SECRETS_FILE: &str = "secrets.toml";

/// Start-up inputs that are not part of the configuration.
#[derive(Debug, Default)]
pub struct StartOptions {
    pub admin_password: Option<Secret>,
    pub api_secret: Option<Secret>,
    /// Required on every start of a clustered node.
    pub cluster_secret: Option<Secret>,
    /// Another cluster secret that peers may use, while it is rotated.
    pub accepted_secret: Option<Secret>,
    /// See [`super::restore_access`].
    pub restore_access: bool,
    /// Whether a new store needs a configured domain.
    pub requires_domain: bool,
    /// Stores the log and the tables elsewhere than in the data directory. For tests.
    pub engine: Option<hearth_raft::Engine>,
    /// A clustered node enables it as soon as it knows its cluster.
    pub exit_reporter: hearth_cluster::ExitReporter,
}

impl StartOptions {
    /// Call before the first store of a cluster is created.
    pub(crate) fn check_domain(&self, config: &Config) -> Result<(), StartError> {
        match self.requires_domain && config.domain.is_none() {
            true => Err(StartError::NoDomain),
            false => Ok(()),
        }
    }
}

/// Generated secrets.
#[derive(Default, Serialize, Deserialize)]
struct GeneratedSecrets {
    #[serde(skip_serializing_if = "Option::is_none")]
    admin_password: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    api_secret: Option<String>,
}

impl GeneratedSecrets {
    fn is_empty(&self) -> bool {
        self.admin_password.is_none() && self.api_secret.is_none()
    }
}

/// Bootstraps a data directory that is not initialized yet. It continues after an interrupted start.
///
/// # Errors
/// The secrets cannot be generated or stored, or the log cannot be written.
pub(crate) async fn initialize(backend: &Backend, options: StartOptions) -> Result<(), StartError> {
    let generated = load_or_generate_secrets(&backend.config.data_dir, &options)
        .map_err(|error| bootstrap_error(&format!("{SECRETS_FILE}: {error}")))?;
    let password = options
        .admin_password
        .or_else(|| generated.admin_password.clone().map(Secret::new))
        .ok_or_else(|| bootstrap_error(&"no password"))?;
    let secret = options
        .api_secret
        .or_else(|| generated.api_secret.clone().map(Secret::new))
        .ok_or_else(|| bootstrap_error(&"no secret"))?;

    create_administrator(backend, password).await?;
    if let Some(seed) = services::seed(&backend.domain) {
        propose(backend, seed).await?;
    }
    // The domain property marks the directory as initialized, so it is written last.
    seed_properties(backend, &secret).await?;

    print_secrets(&generated, &backend.config.data_dir.join(SECRETS_FILE));
    Ok(())
}

async fn create_administrator(backend: &Backend, password: Secret) -> Result<(), StartError> {
    let username =
        Localpart::parse(stored::FIRST_ADMIN).map_err(|error| bootstrap_error(&error))?;
    let verifier = backend.hasher.derive(password, DEFAULT_ITERATIONS).await?;
    let admin = NewUser {
        username,
        raw_username: stored::FIRST_ADMIN.into(),
        name: Some("Administrator".into()),
        email: None,
        verifier,
        properties: Vec::new(),
    };

    match propose(backend, Command::Users(User::Create(vec![admin]))).await {
        Ok(()) => Ok(()),
        // An earlier start got this far.
        Err(ServiceError::Refused(Refusal::UserExists(_))) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Stores the domain, the API secret and a new cluster key in one log entry.
async fn seed_properties(backend: &Backend, secret: &Secret) -> Result<(), StartError> {
    let key = ids::random_secret().map_err(|error| bootstrap_error(&error))?;
    let state = backend.reads.local();
    let secret = match state.properties.has_hashed_secret() && !secret.is_blank() {
        true => SecretHash::derive(secret.expose(), &key).encode(),
        false => secret.expose().to_owned(),
    };

    let mut seeds = properties::initial_properties(&backend.domain, &secret, &key);
    let admin = format!("{}@{}", stored::FIRST_ADMIN, backend.domain);
    seeds.push((stored::ADMINS.into(), admin));

    propose(backend, Command::Properties(stored::Command::Seed(seeds))).await?;
    Ok(())
}

fn bootstrap_error(error: &dyn std::fmt::Display) -> StartError {
    StartError::Bootstrap(error.to_string())
}

async fn propose(backend: &Backend, command: Command) -> Result<(), ServiceError> {
    let proposal = Proposal {
        id: Some(RequestId(Uuid::new_v4())),
        fingerprint: None,
        at: Timestamp::now(),
        domain: backend.domain.clone(),
        audit: None,
        command,
        precondition: None,
        authority: Authority::Full,
        quotas: Default::default(),
        credential: None,
    };
    backend.proposer.propose(proposal).await??;
    Ok(())
}

/// Generates and stores the secrets that were not provided, unless an earlier start did.
fn load_or_generate_secrets(dir: &Path, options: &StartOptions) -> io::Result<GeneratedSecrets> {
    let file = dir.join(SECRETS_FILE);
    let mut generated = match fs::read_to_string(&file) {
        Ok(text) => toml::from_str(&text).map_err(io::Error::other)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => GeneratedSecrets::default(),
        Err(error) => return Err(error),
    };

    let fresh = || ids::random_secret().map_err(io::Error::other);
    if options.admin_password.is_none() && generated.admin_password.is_none() {
        generated.admin_password = Some(fresh()?);
    }
    if options.api_secret.is_none() && generated.api_secret.is_none() {
        generated.api_secret = Some(fresh()?);
    }

    if !generated.is_empty() {
        store_secrets(dir, &generated)?;
    }
    Ok(generated)
}

/// Replaces the file, durably, with one that only its owner can read.
fn store_secrets(dir: &Path, generated: &GeneratedSecrets) -> io::Result<()> {
    let text = toml::to_string(generated).map_err(io::Error::other)?;

    // The mode applies only to a new file.
    let file = dir.join(SECRETS_FILE);
    let _ = fs::remove_file(&file);
    let mut out = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&file)?;

    out.write_all(b"# Generated on the first start. Later changes are not recorded here.\n")?;
    out.write_all(text.as_bytes())?;
    out.sync_all()?;
    File::open(dir)?.sync_all()
}

/// Prints the secrets to standard output. Unless that is a terminal, it is probably a log,
/// and gets only the file name.
fn print_secrets(generated: &GeneratedSecrets, file: &Path) {
    let is_log = !io::stdout().is_terminal();

    let line = |what: &str, secret: &Option<String>| {
        if let Some(secret) = secret.as_ref().filter(|_| !is_log) {
            output::write(Stream::Stdout, format!("{what}: {secret}\n"));
        }
    };
    line(
        "Password of the administrator `admin`",
        &generated.admin_password,
    );
    line("API secret", &generated.api_secret);

    if !generated.is_empty() {
        let shown = if is_log {
            "Generated secrets"
        } else {
            "Shown once"
        };
        let note = format!("{shown}; stored in {}\n", file.display());
        output::write(Stream::Stdout, note);
    }
}

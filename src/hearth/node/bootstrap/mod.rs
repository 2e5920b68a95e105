//! Bootstraps a new data directory with an administrator, the API secret and the domain.
//!
//! Secrets that were not provided are generated, printed once, and stored in a file that only the
//! process owner can read. That file is written first, so a crash cannot lose them.

pub mod domain;

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use hearth_base::clock::Timestamp;
use hearth_base::ids;
use hearth_base::jid::Localpart;
use hearth_base::secrets::{DEFAULT_ITERATIONS, Secret};
use hearth_base::telemetry::journal;
use hearth_service::rooms::services;
use hearth_service::{Dependencies, ServiceError, properties};
use hearth_state::users::{Command as User, NewUser};
use hearth_state::{Authority, Command, Proposal, Refusal, RequestId, properties as stored};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::StartError;

/// The file with generated secrets.
const FILE: &str = "secrets.toml";
const ADMIN: &str = "admin";

/// Start-up inputs that are not part of the configuration.
#[derive(Debug, Default)]
pub struct Given {
    pub admin_password: Option<Secret>,
    pub api_secret: Option<Secret>,
    /// Required on every start of a clustered node.
    pub cluster_secret: Option<Secret>,
    /// See [`super::restore_access`].
    pub restore_access: bool,
}

/// Generated secrets.
#[derive(Default, Serialize, Deserialize)]
struct Made {
    #[serde(skip_serializing_if = "Option::is_none")]
    admin_password: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    api_secret: Option<String>,
}

/// Bootstraps the data directory. If it is already initialized, only replaces a missing cluster
/// key.
///
/// # Errors
/// The secrets cannot be generated or stored, or the log cannot be written.
pub async fn fill(parts: &Dependencies, given: Given) -> Result<(), StartError> {
    if domain::is_initialized(&parts.reads.local()) {
        return keep_key(parts).await;
    }
    let made =
        keep(&parts.config.data_dir, &given).map_err(|error| first(&format!("{FILE}: {error}")))?;
    let password = given
        .admin_password
        .or_else(|| made.admin_password.clone().map(Secret::new))
        .ok_or_else(|| first(&"no password"))?;
    let secret = given
        .api_secret
        .or_else(|| made.api_secret.clone().map(Secret::new))
        .ok_or_else(|| first(&"no secret"))?;
    let username = Localpart::parse(ADMIN).map_err(|error| first(&error))?;
    let verifier = parts.hasher.derive(password, DEFAULT_ITERATIONS).await?;
    let admin = NewUser {
        username,
        given: ADMIN.into(),
        name: Some("Administrator".into()),
        email: None,
        verifier,
        properties: Vec::new(),
    };
    match propose(parts, Command::Users(User::Create(vec![admin]))).await {
        Ok(()) | Err(ServiceError::Refused(Refusal::UserExists(_))) => {} // an earlier start got this far
        Err(fault) => return Err(fault.into()),
    }
    if let Some(seed) = services::seed(&parts.domain) {
        propose(parts, seed).await?;
    }
    // The domain property marks the directory as initialized, so it is written last.
    let key = ids::random_secret().map_err(|error| first(&error))?;
    let seeds = properties::seeds(&parts.domain, secret.expose(), &key);
    propose(parts, Command::Properties(stored::Command::Seed(seeds))).await?;
    show(&made, &parts.config.data_dir.join(FILE));
    Ok(())
}

fn first(error: &dyn std::fmt::Display) -> StartError {
    StartError::First(error.to_string())
}

/// Generates a cluster key if there is none. In format 1 it was a property that an administrator
/// could delete.
async fn keep_key(parts: &Dependencies) -> Result<(), StartError> {
    let state = parts.reads.local();
    if state.nodes.format() >= 2 && state.properties.cluster_key().is_empty() {
        let key = ids::random_secret().map_err(|error| first(&error))?;
        let seeds = vec![(stored::CLUSTER_KEY.into(), key)];
        propose(parts, Command::Properties(stored::Command::Seed(seeds))).await?;
    }
    Ok(())
}

async fn propose(parts: &Dependencies, command: Command) -> Result<(), ServiceError> {
    let proposal = Proposal {
        id: Some(RequestId(Uuid::new_v4())),
        fingerprint: None,
        at: Timestamp::now(),
        domain: parts.domain.clone(),
        audit: None,
        command,
        precondition: None,
        authority: Authority::Full,
        quotas: Default::default(),
    };
    parts.proposer.propose(proposal).await??;
    Ok(())
}

/// Generates and stores the secrets that were not provided, unless an earlier start did.
fn keep(dir: &Path, given: &Given) -> io::Result<Made> {
    let file = dir.join(FILE);
    let mut made = match fs::read_to_string(&file) {
        Ok(text) => toml::from_str(&text).map_err(io::Error::other)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => Made::default(),
        Err(error) => return Err(error),
    };
    let fresh = || ids::random_secret().map_err(io::Error::other);
    if given.admin_password.is_none() && made.admin_password.is_none() {
        made.admin_password = Some(fresh()?);
    }
    if given.api_secret.is_none() && made.api_secret.is_none() {
        made.api_secret = Some(fresh()?);
    }
    if made.admin_password.is_some() || made.api_secret.is_some() {
        let text = toml::to_string(&made).map_err(io::Error::other)?;
        let _ = fs::remove_file(&file);
        let mut out = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&file)?;
        out.write_all(b"# Made at the first start. What is changed later is not written here.\n")?;
        out.write_all(text.as_bytes())?;
        out.sync_all()?;
        File::open(dir)?.sync_all()?;
    }
    Ok(made)
}

/// Prints the secrets to standard output. They are never logged, so the systemd journal gets only
/// the file name.
fn show(made: &Made, file: &Path) {
    let journal = journal::is_at(1);
    let mut out = io::stdout().lock();
    let mut line = |what: &str, secret: &Option<String>| {
        if let Some(secret) = secret.as_ref().filter(|_| !journal) {
            let _ = writeln!(out, "{what}: {secret}");
        }
    };
    line(
        "Password of the administrator `admin`",
        &made.admin_password,
    );
    line("API secret", &made.api_secret);
    if made.admin_password.is_some() || made.api_secret.is_some() {
        let shown = if journal {
            "Made secrets"
        } else {
            "Shown once"
        };
        let _ = writeln!(out, "{shown}; kept in {}", file.display());
    }
}

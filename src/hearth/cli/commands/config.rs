//! `hearth config`: checks configuration files.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use clap::Subcommand;
use hearth_base::config::Config;
use hearth_http::tls::{self, CertificateProblem};
use hearth_http::{local, trust};

use crate::cli::{Failure, print_stdout};

/// The annotated example file: every key with its default. It is embedded here because every other
/// crate would be rebuilt with `base`.
const EXAMPLE: &str = include_str!("../../../base/config/hearth.example.toml");

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Validate a configuration file and its certificates. Errors name the line and the key.
    ///
    /// Run it as the service user, so that it detects files which that user cannot read.
    Check {
        /// Configuration file (TOML).
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
    },
    /// Print an example with every key and its default.
    Example,
}

impl Command {
    pub(crate) fn run(self) -> Result<(), Failure> {
        match self {
            Self::Check { config } => {
                let checked = Config::load(&config)?;
                for problem in tls::check(&checked)? {
                    match problem {
                        CertificateProblem::Expired(..) => return Err(problem.into()),
                        _ => eprintln!("hearth: {problem}"),
                    }
                }
                check_trusted_certificates(&checked)?;
                if let Some(user) = service_user(&checked) {
                    eprintln!(
                        "hearth: the data directory is owned by {user}, who may not be able to read every file that root can; repeat the check with `sudo -u {user} hearth config check …`"
                    );
                }
                print_stdout(&format!("{}: valid\n", config.display()))
            }
            Self::Example => print_stdout(EXAMPLE),
        }
    }
}

/// Loads the CA files that the configuration names, as a node does when it connects to a server.
fn check_trusted_certificates(config: &Config) -> Result<(), String> {
    if let Some(file) = &config.webhooks.ca {
        trust::certificates(Some(file)).map_err(|error| format!("webhooks.ca: {error}"))?;
    }
    if let Some(file) = &config.oidc.ca {
        trust::certificates(Some(file)).map_err(|error| format!("oidc.ca: {error}"))?;
    }
    if let Some(file) = &config.telemetry.otlp_ca {
        trust::certificates(Some(file)).map_err(|error| format!("telemetry.otlp_ca: {error}"))?;
    }
    if let Some(file) = &config.directory.ca {
        hearth_ldap::tls_config(Some(file)).map_err(|error| format!("directory.ca: {error}"))?;
    }
    Ok(())
}

/// The service user, if root runs the check and the configuration names a private key file.
fn service_user(config: &Config) -> Option<String> {
    let xmpp_key = config.xmpp.key.as_ref().filter(|_| config.xmpp.enabled);
    xmpp_key.or(config.rest.key.as_ref())?;
    let owner = std::fs::metadata(&config.data_dir).ok()?.uid();
    let is_other = rustix::process::geteuid().is_root() && owner != 0;
    is_other.then(|| local::name(owner))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_ca_file_of_the_collector_is_an_error() {
        let mut config = Config::default();
        config.telemetry.otlp_ca = Some("/nonexistent/ca.pem".into());
        let checked = check_trusted_certificates(&config);
        assert!(checked.is_err_and(|error| error.starts_with("telemetry.otlp_ca: ")));
    }
}

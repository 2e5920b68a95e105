//! `hearth config`: checks configuration files.

use std::net::TcpListener;
use std::os::unix::fs::MetadataExt;

use clap::Subcommand;
use hearth_base::config::Config;
use hearth_base::jid::Jid;
use hearth_http::tls::{self, CertificateProblem};
use hearth_http::{local, trust};
use hearth_raft::Identity;
use serde_json::json;

use super::serve::NodeSettings;
use crate::cli::{Failure, print_stdout};
use crate::node::cluster_credentials;

/// The annotated example file: every key with its default. It is embedded here because every other
/// crate would be rebuilt with `base`.
const EXAMPLE: &str = include_str!("../../../base/config/hearth.example.toml");

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Validate a configuration as `serve` does, with the same options. Errors name the line and the key.
    ///
    /// Run it as the service user, so that it detects files which that user cannot read.
    #[command(mut_arg("config", |arg| arg.required(true)))]
    Check {
        #[command(flatten)]
        settings: Box<NodeSettings>,
        /// Print the result as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Print an example with every key and its default.
    Example,
}

impl Command {
    pub(crate) fn run(self) -> Result<(), Failure> {
        match self {
            Self::Check { settings, json } => {
                let (file, mut warnings) = (settings.file().unwrap_or_default(), Vec::new());
                let checked = check(*settings, &mut warnings);
                if json {
                    let error = checked.as_ref().err().map(ToString::to_string);
                    print_stdout(&format!(
                        "{}\n",
                        json!({ "valid": error.is_none(), "error": error, "warnings": warnings })
                    ))?;
                    return checked;
                }
                warnings
                    .iter()
                    .for_each(|warning| eprintln!("hearth: {warning}"));
                checked?;
                print_stdout(&format!("{}: valid\n", file.display()))
            }
            Self::Example => print_stdout(EXAMPLE),
        }
    }
}

fn check(settings: NodeSettings, warnings: &mut Vec<String>) -> Result<(), Failure> {
    let (config, options) = settings.load()?;
    if config.data_dir.exists() && !config.data_dir.is_dir() {
        return Err(format!("data_dir: {} is not a directory", config.data_dir.display()).into());
    }
    // A node of a cluster may get the domain from the others.
    if config.cluster.listen.is_none() && matches!(Identity::read(&config.data_dir), Ok(None)) {
        options.check_domain(&config)?;
    }
    warnings.extend(unusable_addresses(&config).chain(remote_recipients(&config)));
    for problem in tls::check(&config)? {
        match problem {
            CertificateProblem::Expired(..) => return Err(problem.into()),
            _ => warnings.push(problem.to_string()),
        }
    }
    check_trusted_certificates(&config)?;
    if config.cluster.listen.is_some() {
        match options.cluster_secret.is_some() || config.cluster.secret_file.is_some() {
            true => drop(cluster_credentials(&config, &options)?),
            // The packaged unit passes it in.
            false => warnings.push("the cluster secret was not checked: the node needs HEARTH_CLUSTER_SECRET, cluster.secret_file or systemd's credential".to_owned()),
        }
    }
    warnings.extend(service_user(&config).map(|user| {
        format!("the data directory is owned by {user}, who may not be able to read every file that root can; repeat the check with `sudo -u {user} hearth config check …`")
    }));
    Ok(())
}

/// They are only warnings, because the file may be meant for another machine. A running node holds the ports.
fn unusable_addresses(config: &Config) -> impl Iterator<Item = String> {
    config
        .listeners()
        .into_iter()
        .filter_map(|(key, mut address)| {
            address.set_port(0);
            let error = TcpListener::bind(address).err()?;
            Some(format!(
                "{key}: this machine cannot listen on {}: {error}",
                address.ip()
            ))
        })
}

fn remote_recipients(config: &Config) -> impl Iterator<Item = String> {
    config.notifications.xmpp.iter().filter_map(|to| {
        let (domain, jid) = (
            config.domain.as_ref()?,
            Jid::parse(to).ok().filter(|_| to.contains('@'))?,
        );
        let is_local = format!(".{}", jid.bare.domain()).ends_with(&format!(".{domain}"));
        (!is_local).then(|| format!("notifications.xmpp: {to} is not a user or a room of {domain}"))
    })
}

/// Loads the CA files that the configuration names, as a node does when it connects to a server.
fn check_trusted_certificates(config: &Config) -> Result<(), String> {
    for (key, file) in [
        ("webhooks.ca", &config.webhooks.ca),
        ("notifications.webhook_ca", &config.notifications.webhook_ca),
        ("oidc.ca", &config.oidc.ca),
        ("telemetry.otlp_ca", &config.telemetry.otlp_ca),
        ("federation.ca", &config.federation.ca),
    ] {
        if let Some(file) = file {
            trust::certificates(Some(file)).map_err(|error| format!("{key}: {error}"))?;
        }
    }
    if let Some(file) = &config.directory.ca {
        hearth_ldap::tls_config(Some(file)).map_err(|error| format!("directory.ca: {error}"))?;
    }
    Ok(())
}

/// The service user, if root runs the check and the configuration names a file with a private key or a secret.
fn service_user(config: &Config) -> Option<String> {
    let xmpp_key = config.xmpp.key.as_ref().filter(|_| config.xmpp.enabled);
    xmpp_key
        .or(config.rest.key.as_ref())
        .or(config.cluster.secret_file.as_ref())?;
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

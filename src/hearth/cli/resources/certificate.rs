//! `hearth certificate`: one TLS certificate for all nodes.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use clap::{Arg, ArgAction, ArgMatches, value_parser};
use hearth_rest::bodies::certificate::{CertificateNode, CertificateStatus, ClusterCertificate};
use hearth_rest::handlers as api;
use hearth_service::DateTime;
use ureq::http::Uri;

use super::Resource;
use crate::cli::body;
use crate::cli::client::{Address, ApiResponse};
use crate::cli::request::{self, fetch, parse};
use crate::cli::shell::CommandContext;
use crate::cli::verb::{ConfirmPolicy, Verb, verb};
use crate::cli::{Failure, Status, prompt, refusal};

pub(crate) static CERTIFICATE: Resource = Resource {
    name: "certificate",
    about: "Install one TLS certificate for all nodes",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "show",
        "Show the cluster certificate, and the nodes that do not use it",
        &api::certificate::GET,
    )
    .run(show),
    verb(
        "set",
        "Install a certificate; as a certbot or lego hook it needs no arguments",
        &api::certificate::SET,
    )
    .without(&["/chain", "/key"])
    .more(arguments)
    .run(set),
    verb(
        "delete",
        "Delete the cluster certificate",
        &api::certificate::DELETE,
    )
    .care(ConfirmPolicy::Ask)
    .run(remove),
];

const CERT: &str = "cert";
const KEY: &str = "key";
const ALLOW_PLAIN_HTTP: &str = "allow-plain-http";

fn arguments() -> Vec<Arg> {
    let file = |id: &'static str, other: &'static str| {
        Arg::new(id)
            .long(id)
            .value_name("FILE")
            .requires(other)
            .value_parser(value_parser!(PathBuf))
    };
    vec![
        file(CERT, KEY).help("The certificate followed by its chain, in PEM"),
        file(KEY, CERT).help("The private key, in PEM; - for standard input"),
        Arg::new(ALLOW_PLAIN_HTTP)
            .long(ALLOW_PLAIN_HTTP)
            .action(ArgAction::SetTrue)
            .help("Send the private key even to an http:// URL of another machine"),
    ]
}

fn show(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    print(shell, fetch(shell, verb, matches)?)
}

fn set(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let option = |id: &str| matches.get_one::<PathBuf>(id).cloned();
    let files = option(CERT).zip(option(KEY));
    let Some((cert, key)) = files.or_else(|| hook_files(path_variable)) else {
        let text = "name the files with --cert and --key, or run this as a certbot or lego hook";
        return Err(refusal(Status::Usage, text));
    };
    if !matches.get_flag(ALLOW_PLAIN_HTTP)
        && let Some(address) = shell.client.addresses().find(|one| is_exposed(one))
    {
        let text = format!(
            "the private key would be sent to {address} unencrypted; use an https:// URL, run this on a node, or add --{ALLOW_PLAIN_HTTP}"
        );
        return Err(refusal(Status::Usage, text));
    }
    let mut body = body::changes(verb, matches)?;
    body.insert("chain".to_owned(), read(&cert)?.into());
    body.insert("key".to_owned(), read(&key)?.into());
    let request = request::from_args(verb.endpoint, matches, &[])?.json(&body.into());
    print(shell, shell.client.execute(&request)?)?;
    if shell.client.is_dry_run() {
        eprintln!("hearth: dry run: the certificate would be installed; nothing was changed");
    } else {
        shell.done(verb.name, "certificate");
    }
    Ok(())
}

fn remove(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    request::run(shell, verb, matches)?;
    if !shell.output.is_human_readable() {
        return Ok(());
    }
    let text = match shell.client.is_dry_run() {
        true => {
            "Dry run: nothing was changed. Nodes without certificate files would return to self-signed certificates."
        }
        false => {
            "Deleted the cluster certificate. Nodes without certificate files now use self-signed certificates."
        }
    };
    shell.output.copy(text.as_bytes())
}

fn path_variable(name: &str) -> Option<PathBuf> {
    let value = std::env::var_os(name).filter(|value| !value.is_empty());
    value.map(PathBuf::from)
}

/// The chain and the key that an ACME client passes to its hook: certbot, lego 5 or lego 4.
fn hook_files(variable: impl Fn(&str) -> Option<PathBuf>) -> Option<(PathBuf, PathBuf)> {
    variable("RENEWED_LINEAGE")
        .map(|dir| (dir.join("fullchain.pem"), dir.join("privkey.pem")))
        .or_else(|| variable("LEGO_HOOK_CERT_PATH").zip(variable("LEGO_HOOK_CERT_KEY_PATH")))
        .or_else(|| variable("LEGO_CERT_PATH").zip(variable("LEGO_CERT_KEY_PATH")))
}

/// Whether a request to this address leaves the machine unencrypted.
fn is_exposed(address: &Address) -> bool {
    let Address::Url(url) = address else {
        return false;
    };
    let Ok(uri) = url.parse::<Uri>() else {
        return true;
    };
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host.eq_ignore_ascii_case("localhost")
        || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    uri.scheme_str() != Some("https") && !is_loopback
}

fn read(file: &Path) -> Result<String, Failure> {
    let text = String::from_utf8(prompt::read(file)?);
    text.map_err(|_| format!("{} is not in PEM format", file.display()).into())
}

fn print(shell: &CommandContext, response: ApiResponse) -> Result<(), Failure> {
    let (CertificateStatus { certificate, nodes }, json) = parse(response)?;
    for warning in certificate.iter().flat_map(|one| warnings(one, &nodes)) {
        eprintln!("hearth: warning: {warning}");
    }
    if shell.output.is_quiet() {
        let names = certificate
            .map(|one| one.names.join("\n"))
            .unwrap_or_default();
        return match names.is_empty() {
            true => Ok(()),
            false => shell.output.copy(names.as_bytes()),
        };
    }
    if !shell.output.is_human_readable() {
        return shell.output.record(json.as_bytes());
    }
    let Some(certificate) = certificate else {
        let text = "No cluster certificate is installed.";
        return shell.output.copy(text.as_bytes());
    };
    let stamp = |time: Option<DateTime>| time.map(|time| time.0.to_stamp()).unwrap_or_default();
    let installed = match shell.client.is_dry_run() {
        true => "no (dry run)".to_owned(),
        false => certificate.installed.0.to_stamp(),
    };
    let chain = match certificate.chain_length {
        1 => "1 certificate".to_owned(),
        length => format!("{length} certificates"),
    };
    let rows = [
        ("names", certificate.names.join(", ")),
        ("issuer", certificate.issuer.unwrap_or_default()),
        ("chain", chain),
        ("valid from", stamp(certificate.not_before)),
        ("expires", stamp(certificate.not_after)),
        ("installed", installed),
        ("SHA-256", certificate.fingerprint),
    ];
    let lines = rows.map(|(label, value)| format!("{label:<12}{value}"));
    shell.output.copy(lines.join("\n").as_bytes())
}

/// The certificate's own problems, and the nodes that may present another certificate.
fn warnings(certificate: &ClusterCertificate, nodes: &[CertificateNode]) -> Vec<String> {
    let mut warnings = Vec::from_iter(certificate.problem.clone());
    warnings.extend_from_slice(&certificate.warnings);
    for node in nodes {
        let name = format!("node {} ({})", node.id, node.name);
        let keys = node.overridden_by.join(" and ");
        if !node.reachable {
            warnings.push(format!(
                "{name} does not respond, so it is unknown whether it uses this certificate"
            ));
        } else if !keys.is_empty() {
            let scope = match keys.as_str() {
                "rest.cert" => " for HTTPS",
                _ => "",
            };
            warnings.push(format!(
                "{name} does not use this certificate{scope}, because its configuration sets {keys}"
            ));
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_http_to_another_machine_exposes_the_key() {
        for (url, expected) in [
            ("http://127.0.0.1:9090", false),
            ("http://[::1]:9090", false),
            ("http://localhost", false),
            ("https://chat.example.org", false),
            ("http://chat.example.org", true),
            ("http://localhost.example.org", true),
            ("http://192.0.2.1:9090", true),
        ] {
            assert_eq!(is_exposed(&Address::Url(url.into())), expected, "{url}");
        }
        assert!(!is_exposed(&Address::Socket("hearth.sock".into())));
    }
}

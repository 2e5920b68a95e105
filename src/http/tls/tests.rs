#![allow(clippy::unwrap_used)]

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::config::Config;
use hearth_base::jid::Domain;
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, Issuer, KeyPair};

use super::files::{PemFiles, generate};
use super::*;

/// A certificate for `name` that is valid in 2024 and 2025.
fn files(dir: &Path, name: &str) -> [PathBuf; 2] {
    let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
    params.not_before = rcgen::date_time_ymd(2024, 1, 1);
    params.not_after = rcgen::date_time_ymd(2026, 1, 1);
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let [cert_file, key_file] = ["cert", "key"].map(|kind| dir.join(format!("{name}-{kind}.pem")));
    fs::write(&cert_file, params.self_signed(&key).unwrap().pem()).unwrap();
    fs::write(&key_file, key.serialize_pem()).unwrap();
    [cert_file, key_file]
}

fn read(cert: &Path, key: &Path) -> Result<Certificate, CertificateError> {
    let (purpose, cert, key) = (Purpose::Xmpp, cert.to_owned(), key.to_owned());
    PemFiles { purpose, cert, key }.read()
}

fn https_config(dir: &Path) -> Config {
    let mut config = Config {
        data_dir: dir.to_owned(),
        ..Config::default()
    };
    config.rest.tls_listen = Some("127.0.0.1:0".parse().unwrap());
    config
}

fn load(config: &Config) -> NodeCertificates {
    NodeCertificates::load(config, &Domain::parse("example.org").unwrap()).unwrap()
}

#[test]
fn problems_are_reported_before_clients_reject_the_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let [cert, key] = files(dir.path(), "example.org");
    let certificate = read(&cert, &key).unwrap();
    let origin = Origin::File(Purpose::Xmpp, cert);
    let end = Timestamp(1_767_225_600_000); // 2026-01-01
    assert_eq!(certificate.not_after(), Some(end));
    assert_eq!(certificate.not_before(), Some(end.earlier(DAY * 731)));
    let [right, wrong] = ["example.org", "example.com"].map(|name| Domain::parse(name).unwrap());
    let trouble = |domain, days: u32| certificate.problem(Some(domain), end.earlier(DAY * days));
    assert_eq!(
        trouble(&right, 0),
        Some(CertificateProblem::Expired(end, origin.clone()))
    );
    assert_eq!(
        trouble(&right, 29),
        Some(CertificateProblem::ExpiresSoon(end, origin.clone()))
    );
    assert_eq!(trouble(&right, 31), None);
    assert_eq!(
        trouble(&right, 800),
        Some(CertificateProblem::NotYetValid(origin.clone()))
    );
    let other = CertificateProblem::DomainMismatch(wrong.clone(), origin.clone());
    assert_eq!(trouble(&wrong, 31), Some(other));
    let message = CertificateProblem::Expired(end, origin).to_string();
    assert!(
        message.contains("expired on 2026-01-01") && message.contains("cert.pem"),
        "{message}"
    );
}

#[test]
fn an_error_names_the_file_and_the_cause() {
    let dir = tempfile::tempdir().unwrap();
    let [cert, key] = files(dir.path(), "example.org");
    let [_, other_key] = files(dir.path(), "example.com");
    let absent = dir.path().join("absent.pem");
    let looped = dir.path().join("loop.pem");
    symlink(&looped, &looped).unwrap();
    for (cert_file, key_file, words) in [
        (
            &absent,
            &key,
            ["certificate for XMPP clients", "absent.pem: No such file"],
        ),
        (
            &cert,
            &absent,
            ["the key for XMPP clients", "absent.pem: No such file"],
        ),
        (&cert, &looped, ["the key", "loop.pem: "]),
        (&key, &key, ["no certificate", "key.pem"]),
        (&cert, &cert, ["no key", "cert.pem"]),
        (&cert, &other_key, ["does not match", "cert.pem"]),
    ] {
        let message = read(cert_file, key_file).err().unwrap().to_string();
        assert!(
            words.iter().all(|words| message.contains(words)),
            "{message}"
        );
        assert!(!message.contains('\n'), "{message}");
    }
}

#[test]
fn a_certificate_is_generated_once_and_reloaded_when_it_changes() {
    let dir = tempfile::tempdir().unwrap();
    let config = https_config(dir.path());
    let active = |all: &NodeCertificates| all.select(Purpose::Xmpp, None).unwrap().leaf().to_vec();
    let certificates = load(&config);
    let first = active(&certificates);
    assert_eq!(active(&load(&config)), first);
    let files = PemFiles::self_signed(dir.path());
    let (chain, key) = generate("chat.example.org").unwrap();
    files.write(&chain, &key).unwrap();
    certificates.reload().unwrap();
    let second = active(&certificates);
    assert_ne!(second, first);
    files.write("no certificate", &key).unwrap();
    assert!(certificates.reload().is_err());
    assert!(certificates.reload().is_err(), "it is retried");
    assert_eq!(active(&certificates), second);
}

#[test]
fn configured_files_take_precedence_over_the_cluster_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let [cert, key] = files(dir.path(), "cluster");
    let cluster = Arc::new(read(&cert, &key).unwrap());
    let names = |config: &Config| {
        let certificates = load(config);
        [Purpose::Xmpp, Purpose::Https].map(|purpose| {
            let selected = certificates.select(purpose, Some(Arc::clone(&cluster)));
            selected.unwrap().names().concat()
        })
    };
    let mut config = https_config(dir.path());
    assert_eq!(names(&config), ["cluster", "cluster"]);
    [config.xmpp.cert, config.xmpp.key] = files(dir.path(), "xmpp").map(Some);
    assert_eq!(names(&config), ["xmpp", "xmpp"]);
    [config.rest.cert, config.rest.key] = files(dir.path(), "rest").map(Some);
    assert_eq!(names(&config), ["xmpp", "rest"]);
    let overrides = NodeCertificates::overrides(&config);
    assert_eq!(overrides, ["xmpp.cert", "rest.cert"]);
    config.xmpp.enabled = false;
    assert_eq!(NodeCertificates::overrides(&config), ["rest.cert"]);
}

#[test]
fn a_starting_node_presents_the_certificate_that_it_last_used() {
    let dir = tempfile::tempdir().unwrap();
    let config = https_config(dir.path());
    let name = || startup_certificate(&config).unwrap().names().concat();
    assert!(!name().is_empty());
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    let certificates = load(&config);
    let (chain, key) = generate("cluster").unwrap();
    let pem = (chain.as_str(), key.as_str());
    certificates.save_cluster_copy(7, Some(pem)).unwrap();
    assert_eq!(certificates.cluster_copy().unwrap().0, 7);
    assert_eq!(name(), "cluster");
    certificates.save_cluster_copy(8, None).unwrap();
    assert_eq!(name(), "example.org");
}

/// 2025-01-01
const NOW: Timestamp = Timestamp(1_735_689_600_000);

/// The PEM of a server's certificate, of its issuer's, and of its key.
fn issue(issuer_end: i32, usage: ExtendedKeyUsagePurpose) -> [String; 3] {
    let [ca_key, key] = [(); 2].map(|()| KeyPair::generate().unwrap());
    let mut ca = CertificateParams::default();
    ca.distinguished_name.push(DnType::CommonName, "Test CA");
    ca.not_after = rcgen::date_time_ymd(issuer_end, 1, 1);
    let ca_pem = ca.self_signed(&ca_key).unwrap().pem();
    let mut params = CertificateParams::new(vec!["example.org".to_owned()]).unwrap();
    params.extended_key_usages = vec![usage];
    let leaf = params.signed_by(&key, &Issuer::new(ca, ca_key)).unwrap();
    [leaf.pem(), ca_pem, key.serialize_pem()]
}

fn parse(chain: &str, key: &str) -> Result<Certificate, PemError> {
    Certificate::from_pem(chain.as_bytes(), key.as_bytes(), Origin::Cluster)
}

#[test]
fn a_byte_order_mark_or_a_missing_newline_loses_no_certificate() {
    let [leaf, ca, key] = issue(2030, ExtendedKeyUsagePurpose::ServerAuth);
    let (bare, key) = (leaf.trim_end(), format!("\u{feff}{key}"));
    for chain in [
        format!("{bare}{ca}"),
        format!("\u{feff}{leaf}\u{feff}{ca}"),
        format!("{bare}\u{feff}{ca}"),
    ] {
        let certificate = parse(&chain, &key).unwrap();
        assert_eq!(certificate.chain_length(), 2);
        assert_eq!(certificate.issuer().unwrap(), "CN=Test CA");
        assert!(certificate.defects(NOW).is_empty());
    }
}

#[test]
fn a_defective_chain_is_loaded_and_reported() {
    let defects = |chain: &str, key: &str| parse(chain, key).unwrap().defects(NOW);
    let [leaf, ca, key] = issue(2030, ExtendedKeyUsagePurpose::ServerAuth);
    assert_eq!(defects(&leaf, &key), [Defect::IssuerMissing]);
    let (other, _) = generate("other").unwrap();
    let chain = format!("{leaf}{ca}{other}");
    assert_eq!(defects(&chain, &key), [Defect::Unrelated(3)]);
    let (bare, cut) = (leaf.trim_end(), &ca[..100]);
    for chain in [format!("{leaf} {ca}"), format!("{bare}{cut}")] {
        let expected = [Defect::Unreadable, Defect::IssuerMissing];
        assert_eq!(defects(&chain, &key), expected);
    }
    let truncated = parse(&format!("{leaf}{cut}"), &key);
    assert!(matches!(truncated, Err(PemError::DamagedChain)));

    let [leaf, ca, key] = issue(2020, ExtendedKeyUsagePurpose::ClientAuth);
    let expected = [Defect::NotForServers, Defect::IssuerExpired(2)];
    assert_eq!(defects(&format!("{leaf}{ca}"), &key), expected);

    let key = KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
    let chain = CertificateParams::default()
        .self_signed(&key)
        .unwrap()
        .pem();
    assert_eq!(defects(&chain, &key.serialize_pem()), [Defect::Ed25519]);
}

//! Checks a certificate chain for what clients object to, as far as that needs no trust anchors.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use rustls::pki_types::{CertificateDer, UnixTime};
use webpki::{EndEntityCert, Error, KeyUsage, anchor_from_trusted_cert};

use super::problem::Defect;

/// The verification error that `webpki` reports at the given time. It checks the validity period
/// first. With no trust anchors, verification always fails.
pub(super) fn verify_at(der: &CertificateDer<'_>, since_epoch: Duration) -> Option<Error> {
    let certificate = EndEntityCert::try_from(der).ok()?;
    let time = UnixTime::since_unix_epoch(since_epoch);
    let usage = KeyUsage::server_auth();
    let result = certificate.verify_for_usage(&[], &[], &[], time, usage, None, None);
    result.err()
}

/// The defects of a chain that starts with the server's certificate. Signatures are not verified.
pub(super) fn defects(chain: &[CertificateDer<'_>], now: Timestamp) -> Vec<Defect> {
    let Some(leaf) = chain.first() else {
        return Vec::new();
    };
    let mut defects = Vec::new();
    let error = verify_at(leaf, now.since_epoch());
    if matches!(error, Some(Error::RequiredEkuNotFoundContext(_))) {
        defects.push(Defect::NotForServers);
    }
    let issuers: Vec<Vec<u8>> = chain.iter().filter_map(issuer).collect();
    for (der, position) in chain.iter().zip(1..).skip(1) {
        let Some(name) = subject(der) else {
            defects.push(Defect::Unreadable);
            continue;
        };
        match verify_at(der, now.since_epoch()) {
            Some(Error::CertExpired { .. }) => defects.push(Defect::IssuerExpired(position)),
            Some(Error::CertNotValidYet { .. }) => {
                defects.push(Defect::IssuerNotYetValid(position));
            }
            _ => {}
        }
        // A root is its own issuer, which does not relate it to the others.
        let own = usize::from(issuer(der).as_ref() == Some(&name));
        if issuers.iter().filter(|other| **other == name).count() <= own {
            defects.push(Defect::Unrelated(position));
        }
    }
    if let Some(name) = issuer(leaf)
        && !chain.iter().filter_map(subject).any(|other| other == name)
    {
        defects.push(Defect::IssuerMissing);
    }
    defects
}

/// The issuer of a certificate for display, such as `C=US, O=Let's Encrypt, CN=R11`. Less common
/// attributes are left out.
pub(super) fn issuer_name(der: &CertificateDer<'_>) -> Option<String> {
    let content = issuer(der)?;
    let name = yasna::construct_der(|writer| {
        writer.write_sequence(|sequence| sequence.next().write_der(&content));
    });
    let mut attributes = Vec::new();
    let parsed = yasna::parse_ber(&name, |reader| {
        reader.read_sequence_of(|set| {
            set.read_set_of(|attribute| {
                attribute.read_sequence(|fields| {
                    let oid = fields.next().read_oid()?;
                    let value = fields.next().read_tagged_der()?;
                    attributes.extend(attribute_text(oid.components(), value.value()));
                    Ok(())
                })
            })
        })
    });
    parsed.ok().map(|()| attributes.join(", "))
}

fn attribute_text(oid: &[u64], value: &[u8]) -> Option<String> {
    let label = match oid {
        [2, 5, 4, 3] => "CN",
        [2, 5, 4, 6] => "C",
        [2, 5, 4, 10] => "O",
        [2, 5, 4, 11] => "OU",
        _ => return None,
    };
    let value = String::from_utf8_lossy(value).replace(char::is_control, "");
    Some(format!("{label}={value}"))
}

fn issuer(der: &CertificateDer<'_>) -> Option<Vec<u8>> {
    let certificate = EndEntityCert::try_from(der).ok()?;
    Some(certificate.issuer().to_vec())
}

/// Unlike [`EndEntityCert`], this also reads the X.509 version 1 of old roots.
fn subject(der: &CertificateDer<'_>) -> Option<Vec<u8>> {
    let anchor = anchor_from_trusted_cert(der).ok()?;
    Some(anchor.subject.to_vec())
}

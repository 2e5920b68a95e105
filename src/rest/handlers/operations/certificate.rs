//! The cluster certificate: `/hearth/v1/certificate`.

use hearth_state::State;
use hearth_state::certificates::Pem;

use crate::bodies::DateTime;
use crate::bodies::certificate::{
    CertificateNode, CertificateRequest, CertificateStatus, ClusterCertificate,
};
use crate::handlers::prelude::*;

fn item((): ()) -> Item {
    Item::Certificate
}

/// Describe the cluster certificate.
///
/// Describes the certificate, and lists for each node the configuration keys that override it.
#[endpoint(GET "/hearth/v1/certificate", CERTIFICATE, version(item))]
async fn get(call: &Call) -> Result<Json<CertificateStatus>> {
    let state = call.state().await?;
    status(call, &state).await
}

#[derive(Parameters)]
struct SetOptions {
    /// Install the certificate even if it does not cover the XMPP domain, or has a defective chain or usage.
    force: bool,
}

/// Install a TLS certificate for all nodes.
///
/// Each node uses the certificate for new connections as soon as it has applied the change. Open connections are not
/// affected. Installing the same certificate again changes nothing. The request contains the private key, so send it
/// over HTTPS.
///
/// # Errors
/// - `IllegalArgument`, with the reason in the message: the chain or the key is malformed or larger than 64 KiB, the
///   key is unsupported or does not match, or the certificate has expired or is not valid yet. Unless `force` is set,
///   also if it does not cover the XMPP domain, is not for servers, or its chain has an unreadable, expired or not yet
///   valid certificate.
#[endpoint(PUT "/hearth/v1/certificate", CERTIFICATE, version(item))]
async fn set(
    call: &Call,
    options: Result<Query<SetOptions>>,
    Json(CertificateRequest { chain, key }): Json<CertificateRequest>,
) -> Result<Json<CertificateStatus>> {
    let Query(options) = options.map_err(|error| error.kind.with(error.message, "force"))?;
    let (certificates, pem) = (&call.service.certificates, Pem { chain, key });
    certificates.set(&call.caller, pem, options.force).await?;
    let state = call.service.read_for(&call.caller).await?;
    status(call, &state).await
}

/// Delete the cluster certificate.
///
/// Nodes without configured certificate files return to their self-signed certificates.
///
/// # Errors
/// - `CertificateNotFound`
#[endpoint(DELETE "/hearth/v1/certificate", CERTIFICATE, version(item))]
async fn delete(call: &Call) -> Result<Done> {
    match call.service.certificates.delete(&call.caller).await? {
        true => Ok(Done),
        false => Err(CertificateNotFound.about("certificate")),
    }
}

async fn status(call: &Call, state: &State) -> Result<Json<CertificateStatus>> {
    let details = call.service.certificates.describe(&call.caller, state)?;
    let certificate = details.map(|details| ClusterCertificate {
        names: details.names,
        fingerprint: details.fingerprint,
        issuer: details.issuer,
        chain_length: details.chain_length,
        not_before: details.not_before.map(DateTime),
        not_after: details.not_after.map(DateTime),
        installed: DateTime(details.installed),
        problem: details.problem,
        warnings: details.warnings,
    });
    let overview = call.service.cluster.overview(false).await;
    let mut nodes = Vec::new();
    for member in overview.members {
        let name = member.name;
        let overrides = member.report.map(|report| report.certificate_overrides);
        nodes.push(CertificateNode {
            id: member.id,
            name,
            reachable: overrides.is_some(),
            overridden_by: overrides.unwrap_or_default(),
        });
    }
    Ok(Json(CertificateStatus { certificate, nodes }))
}

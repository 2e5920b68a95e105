//! The cluster certificate: `/hearth/v1/certificate`.

use actix_web::http::StatusCode;
use hearth_service::{Invalid, ServiceError};
use hearth_state::State;
use hearth_state::certificates::Pem;

use crate::bodies::DateTime;
use crate::bodies::certificate::{
    CertificateNode, CertificateRequest, CertificateStatus, ClusterCertificate,
};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};

/// `GET /hearth/v1/certificate`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let state = call.state().await?;
    status(&call, &state).await
}

/// `PUT /hearth/v1/certificate`
pub(crate) async fn set(call: Call) -> Result<Response> {
    let force = match call.query.get("force") {
        None | Some("false") => false,
        Some("true") => true,
        Some(_) => return Err(ApiError::illegal("force must be true or false", "force")),
    };
    let CertificateRequest { chain, key } = call.read_json()?;
    let certificates = &call.service.certificates;
    let installed = certificates.set(&call.caller, Pem { chain, key }, force);
    installed.await.map_err(api_error)?;
    let state = call.service.read_for(&call.caller).await?;
    status(&call, &state).await
}

/// `DELETE /hearth/v1/certificate`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    match call.service.certificates.delete(&call.caller).await? {
        true => Ok(DONE),
        false => Err(ApiError::not_found(
            "CertificateNotFoundException",
            "There is no cluster certificate",
            "certificate",
        )),
    }
}

async fn status(call: &Call, state: &State) -> Result<Response> {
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
    let body = CertificateStatus { certificate, nodes };
    Ok(Response::json(StatusCode::OK, &body))
}

fn api_error(error: ServiceError) -> ApiError {
    map(error, |error| match error {
        ServiceError::Invalid(Invalid::Certificate(reason)) => {
            Some(ApiError::illegal(reason.clone(), "certificate"))
        }
        _ => None,
    })
}

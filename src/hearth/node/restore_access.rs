//! Restores API access for `hearth serve --restore-access`.
//!
//! This is needed because the properties that lock the API can only be changed through the API.

use hearth_base::addresses::ClientAddress;
use hearth_base::secrets::Secret;
use hearth_cluster::Cluster;
use hearth_service::properties::{API_ALLOWED_IPS, API_AUTH, API_ENABLED, API_SECRET};
use hearth_service::{Caller, Service, ServiceError};
use tokio::time::sleep;

use super::StartError;
use super::waiting::WAIT_LOG_INTERVAL;

/// The actor and the channel recorded in the audit log. No account can have this name.
const OPERATOR: &str = "the operator";
const VIA: &str = "start with --restore-access";

/// Enables the API, allows every address and every kind of credentials, and sets the API secret if
/// one is given. Waits for a quorum.
///
/// # Errors
/// The node has to stop, or the secret is invalid.
pub(crate) async fn restore(
    raft: &hearth_raft::Node,
    cluster: &Cluster,
    service: &Service,
    secret: Option<&Secret>,
) -> Result<(), StartError> {
    loop {
        tokio::select! {
            reason = raft.stopped() => return Err(StartError::Bootstrap(reason)),
            reason = cluster.stopped() => return Err(StartError::Join(reason)),
            reset = reset_access_properties(service, secret) => match reset {
                Ok(()) => break,
                Err(ServiceError::Unavailable(reason)) => tracing::info!(%reason, "access to the API is not restored yet"),
                Err(error) => return Err(StartError::Access(error)),
            },
            () = sleep(WAIT_LOG_INTERVAL) => tracing::info!("waiting for a quorum to restore access to the API"),
        }
    }

    tracing::warn!(
        secret = secret.is_some(),
        "access to the API is restored; omit --restore-access on the next start"
    );
    Ok(())
}

/// The address restriction is lifted last, so that an old secret which others may know is replaced
/// first.
async fn reset_access_properties(
    service: &Service,
    secret: Option<&Secret>,
) -> Result<(), ServiceError> {
    let caller = Caller::new(OPERATOR, ClientAddress::LOCALHOST, VIA);
    service.lease().acquired().await;

    if let Some(secret) = secret {
        service
            .properties
            .set_property(&caller, API_SECRET.key, secret.expose().to_owned())
            .await?;
    }
    service
        .properties
        .set_property(&caller, API_ENABLED.key, "true".to_owned())
        .await?;

    let may_be_missing = true;
    service
        .properties
        .delete_property(&caller, API_AUTH.key, may_be_missing)
        .await?;
    service
        .properties
        .delete_property(&caller, API_ALLOWED_IPS.key, may_be_missing)
        .await
}

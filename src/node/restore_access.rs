//! Opens the API again for `hearth serve --restore-access`.
//!
//! The properties that lock the API can be changed only over the API.

use std::net::Ipv4Addr;

use tokio::time::sleep;

use super::{StartError, TELLING};
use crate::actions::properties::{API_ALLOWED_IPS, API_AUTH, API_ENABLED, API_SECRET};
use crate::actions::{Caller, Service, ServiceError};
use crate::base::secrets::Secret;
use crate::raft;

/// The name and the way in, for the audit log. No account can have such a name.
const OPERATOR: &str = "the operator";
const VIA: &str = "start with --restore-access";

/// Enables the API, allows every address and each kind of credentials, and sets the API secret if
/// one is given. Waits for a majority.
///
/// # Errors
/// The node has to stop, or the secret is invalid.
pub async fn restore(
    raft: &raft::Node,
    hearth: &Service,
    secret: Option<&Secret>,
) -> Result<(), StartError> {
    loop {
        tokio::select! {
            why = raft.stopped() => return Err(StartError::First(why)),
            why = hearth.parts.cluster.stopped() => return Err(StartError::Join(why)),
            opened = open(hearth, secret) => match opened {
                Ok(()) => break,
                Err(ServiceError::Unavailable(why)) => tracing::info!(%why, "access to the API is not restored yet"),
                Err(fault) => return Err(StartError::Access(fault)),
            },
            () = sleep(TELLING) => tracing::info!("waiting for a majority to restore access to the API"),
        }
    }
    tracing::warn!(
        secret = secret.is_some(),
        "access to the API is restored; leave --restore-access out at the next start"
    );
    Ok(())
}

/// Addresses are allowed last: until then, nobody can use an old secret that others may know.
async fn open(hearth: &Service, secret: Option<&Secret>) -> Result<(), ServiceError> {
    let caller = Caller::new(OPERATOR, Ipv4Addr::LOCALHOST.into(), VIA);
    hearth.parts.cluster.group().lease().acquired().await;
    if let Some(secret) = secret {
        hearth
            .set_property(&caller, API_SECRET.key, secret.expose().to_owned())
            .await?;
    }
    hearth
        .set_property(&caller, API_ENABLED.key, "true".to_owned())
        .await?;
    hearth.delete_property(&caller, API_AUTH.key, true).await?;
    hearth
        .delete_property(&caller, API_ALLOWED_IPS.key, true)
        .await
}

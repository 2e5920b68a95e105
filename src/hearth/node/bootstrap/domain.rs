//! Determines the XMPP domain at startup, and repairs a damaged `xmpp.domain`.
//!
//! The property is read-only, but earlier releases let it be overwritten or deleted. Chat services
//! cannot be renamed or deleted, so their addresses still show the domain of the store.

use std::sync::Arc;

use hearth_base::addresses::ClientAddress;
use hearth_base::jid::Domain;
use hearth_base::worker::{Next, Worker};
use hearth_service::properties::{API_SECRET, DOMAIN};
use hearth_service::rooms::services;
use hearth_service::{Caller, Service, ServiceError};
use hearth_state::State;
use hearth_state::services::domain_of;

use crate::node::StartError;

/// Whether the first start of the cluster has completed. Its last log entry stores both properties,
/// so either one proves it. The domain may have been deleted since, but the secret cannot be.
pub(crate) fn is_initialized(state: &State) -> bool {
    let is_stored = |key| state.properties.value(key).is_some();
    is_stored(DOMAIN.key) || is_stored(API_SECRET.key)
}

/// The domain to serve: the configured one for a new store (by default `localhost`), and otherwise
/// the store's own.
///
/// # Errors
/// The store belongs to another domain than the configured one.
pub(crate) fn resolve(configured: Option<&Domain>, state: &State) -> Result<Domain, StartError> {
    let is_in_use = |domain: &Domain| {
        let mut services = state.services.iter();
        services
            .any(|(address, service)| domain_of(&service.name, domain).as_ref() == Some(address))
    };

    match (stored(state), configured) {
        (Some(stored), None) => Ok(stored),
        (Some(stored), Some(configured)) if stored == *configured => Ok(stored),
        (Some(stored), Some(configured)) if is_in_use(&stored) || !is_in_use(configured) => {
            Err(StartError::Domain {
                stored: stored.to_string(),
                configured: configured.to_string(),
            })
        }
        // No domain is stored, or the chat services show that the stored one was overwritten.
        (_, Some(configured)) => Ok(configured.clone()),
        (None, None) => Ok(original(state).unwrap_or_else(Domain::localhost)),
    }
}

/// The domain that this node will serve, unless it has yet to learn it from its cluster.
///
/// # Errors
/// See [`resolve`].
pub(crate) fn expected(
    configured: Option<&Domain>,
    state: &State,
) -> Result<Option<Domain>, StartError> {
    match is_initialized(state) {
        true => resolve(configured, state).map(Some),
        false => Ok(configured.cloned()),
    }
}

fn stored(state: &State) -> Option<Domain> {
    Domain::parse(DOMAIN.get(state)?).ok()
}

/// The domain under which the first start created the default chat service.
fn original(state: &State) -> Option<Domain> {
    let mut all = state.services.iter();
    let (address, _) = all.find(|(_, service)| service.name == services::DEFAULT)?;
    Domain::parse(address.as_str().split_once('.')?.1).ok()
}

/// Restores `xmpp.domain` if [`resolve`] had to overrule it. Waits for a quorum.
pub(crate) fn start_repair(service: &Arc<Service>) {
    let state = service.local();
    if stored(&state).as_ref() == Some(service.domain()) {
        return;
    }

    let damaged = state.properties.value(DOMAIN.key).map(str::to_owned);
    let owner = Arc::clone(service);
    service
        .workers()
        .spawn(Worker::per_node("domain-repair"), move || {
            let service = Arc::clone(&owner);
            let damaged = damaged.clone();
            async move {
                restore(&service, damaged.as_deref()).await?;
                Ok(Next::Done)
            }
        });
}

async fn restore(service: &Service, damaged: Option<&str>) -> Result<(), ServiceError> {
    let domain = service.domain();
    if service.read().await?.properties.value(DOMAIN.key) != damaged {
        return Ok(()); // another node was first
    }

    tracing::warn!(stored = damaged, %domain, "xmpp.domain was overwritten or deleted; restoring it");
    let caller = Caller::new("the server", ClientAddress::LOCALHOST, "startup repair");
    service
        .properties
        .set_property(&caller, DOMAIN.key, domain.to_string())
        .await
}

//! Tries a connection to a domain and back, for `hearth federation check`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use hearth_base::jid::Domain;
use hearth_base::panics::{Protocol, contain};
use hearth_http::tls::Purpose;
use hearth_service::domains::{DomainOwner, Unroutable, check_link, policy};
use hearth_service::federation::{CheckedStep, policy_name};
use hearth_state::federation::{LinkId, Step};
use tokio::time::timeout;

use super::dial::{Connector, Dial, DialError};
use super::federation::Federation;
use super::stream::round_trip;
use crate::foundations::connection::channel::StreamEnd;

const DIAL_TIMEOUT: Duration = Duration::from_secs(15);
const RETURN_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) fn register(federation: &Arc<Federation>) {
    if !federation.router.is_gateway {
        return;
    }

    let weak = Arc::downgrade(federation);
    federation
        .service
        .federation
        .set_prober(Box::new(move |domain| {
            // The resolver and the relay belong to the runtime of the XMPP server.
            let task = weak.upgrade().map(|federation| {
                let runtime = federation.node.runtime.clone();
                runtime.spawn(check(federation, domain))
            });

            Box::pin(async move {
                match task {
                    Some(task) => task.await.unwrap_or_else(|_| node_is_stopping()),
                    None => node_is_stopping(),
                }
            })
        }));
}

fn node_is_stopping() -> Vec<CheckedStep> {
    vec![CheckedStep::failed(
        Step::Configuration,
        "this node is stopping",
    )]
}

async fn check(federation: Arc<Federation>, remote: Domain) -> Vec<CheckedStep> {
    let local = federation.service.domain().clone();
    let mut steps = Vec::new();
    let link = LinkId { remote, local };

    let tried = contain(Protocol::Server, try_steps(&federation, &link, &mut steps)).await;
    if let Err(DialError { failure, .. }) = tried.unwrap_or_else(|panic| Err(panic.into())) {
        steps.retain(|passed| passed.step < failure.step);
        steps.push(CheckedStep::failed(failure.step, &*failure.message));
    }
    steps
}

/// Adds each step that passes to `steps`, and returns the error of the first that fails.
async fn try_steps(
    federation: &Federation,
    link: &LinkId,
    steps: &mut Vec<CheckedStep>,
) -> Result<(), DialError> {
    let service = &federation.service;
    let remote = &link.remote;
    let allowed = check_link(&service.local(), service.domain(), link, true);

    let connector = federation
        .connector
        .as_ref()
        .filter(|_| allowed != Err(Unroutable::FederationOff));
    let waiting = "federation is still starting; try again in a moment";
    let connector = connector.ok_or_else(|| DialError::new(Step::Configuration, waiting))?;
    steps.push(CheckedStep::passed(
        Step::Configuration,
        describe_own_certificate(federation, connector),
    ));

    if service.owner_of(&service.local(), remote) != DomainOwner::Remote {
        let message = format!("{remote} is served here; name the domain of another server");
        return Err(DialError::new(Step::Policy, message));
    }
    let advice = format!("allow it with `hearth federation domain set {remote} --policy allow`");
    allowed.map_err(|why| DialError::new(Step::Policy, format!("{why}; {advice}")))?;
    let policy = policy_name(policy(&service.local(), remote));
    steps.push(CheckedStep::passed(
        Step::Policy,
        format!("the policy is {policy}"),
    ));

    let mut dial = Dial::new(service, connector, link);
    let dialled = timeout(DIAL_TIMEOUT, dial.authenticated()).await;
    steps.append(&mut dial.passed);
    let (mut peer, _) = dialled.unwrap_or_else(|_| Err(timed_out_after(steps)))?;

    let returned = round_trip(federation, link, &mut peer, RETURN_TIMEOUT).await;
    peer.channel.end(&StreamEnd::ClosedByClient).await;
    returned?;
    steps.push(CheckedStep::passed(
        Step::Return,
        format!("{remote} has answered a ping"),
    ));
    Ok(())
}

/// Blames a timeout on the first step that has not passed.
fn timed_out_after(passed: &[CheckedStep]) -> DialError {
    let step = [Step::Dns, Step::Tcp, Step::Tls, Step::Certificate]
        .into_iter()
        .find(|step| passed.iter().all(|one| one.step < *step))
        .unwrap_or(Step::Authentication);
    DialError::new(
        step,
        format!("no answer within {} s", DIAL_TIMEOUT.as_secs()),
    )
}

/// Mentions if our certificate is not valid for the domain or a chat service, because peers that insist on certificates
/// refuse the links from those.
fn describe_own_certificate(federation: &Federation, connector: &Connector) -> String {
    let service = &federation.service;
    let state = service.local();
    let chain = service
        .certificates
        .current(Purpose::Xmpp)
        .map(|own| own.chain().to_vec());

    let rooms = state.services.iter().map(|(domain, _)| domain);
    let defects = [service.domain()]
        .into_iter()
        .chain(rooms)
        .filter_map(|domain| connector.tls.verify(chain.as_ref()?, domain).err());

    match Vec::from_iter(BTreeSet::from_iter(defects)).join(", and ") {
        defects if defects.is_empty() => "this node is a gateway".into(),
        defects => format!("this node is a gateway, but its certificate {defects}"),
    }
}

//! Federation with other XMPP servers: `/hearth/v1/federation`.

use std::net::SocketAddr;

use hearth_base::jid::Domain;
use hearth_service::federation::{CheckedStep, LinkReport, link_reports};
use hearth_state::federation::{LinkState, Policy, Rule};

use crate::bodies::DateTime;
use crate::bodies::federation::{
    FederationCheck, FederationCheckRequest, FederationCheckStep, FederationLink,
    FederationLinkError, FederationLinkState, FederationLinks, FederationPolicy, FederationRule,
    FederationRuleRequest, FederationRules,
};
use crate::handlers::prelude::*;

text_segment! {
    /// The domain of another server
    Peer = "domain", example "partner.example"
}

fn item(Path(peer): Path<Peer>) -> Option<Item> {
    Domain::parse(&peer).ok().map(Item::FederationRule)
}

/// List the federation rules.
///
/// Sorted by domain.
#[endpoint(GET "/hearth/v1/federation/domains", FEDERATION, key("domain"))]
async fn list_rules(call: &Call) -> Result<JsonListing<FederationRules>> {
    let state = call.state().await?;
    let rules = state.federation.rules();
    let domains = rules.map(|(domain, one)| rule(domain, *one)).collect();
    Ok(JsonListing(FederationRules { domains }))
}

/// Read the rule for a domain.
///
/// Returns the rule that was set for exactly this domain, not one that it inherits from a parent domain.
///
/// # Errors
/// - `FederationRuleNotFound`
#[endpoint(GET "/hearth/v1/federation/domains/{domain}", FEDERATION, version(item))]
async fn get_rule(call: &Call, Path(Peer(name)): Path<Peer>) -> Result<Json<FederationRule>> {
    let state = call.state().await?;
    let domain = Domain::parse(&name).map_err(|_| FederationRuleNotFound.about(&name))?;
    let found = state.federation.rule(&domain);
    let found = found.ok_or_else(|| FederationRuleNotFound.about(&name))?;
    Ok(Json(rule(&domain, *found)))
}

/// Allow or deny a domain.
///
/// Creates or replaces the rule. It covers the subdomains of the domain, and the most specific rule applies. With the
/// policy `push`, only IQ requests go out and only their responses come in, which is enough for a push service
/// (XEP-0357).
///
/// `dialback: true` accepts the peer without a valid certificate, on the evidence of DNS (XEP-0220). The connection is
/// still encrypted.
///
/// ```json
/// {"policy": "allow", "dialback": false}
/// ```
///
/// # Errors
/// - `IllegalArgument`, with the reason in the message. Wildcards are not accepted.
/// - `DomainInUse`
/// - `TooMany`: there are 10,000 rules already.
#[endpoint(PUT "/hearth/v1/federation/domains/{domain}", FEDERATION, version(item))]
async fn set_rule(
    call: &Call,
    Path(Peer(name)): Path<Peer>,
    Json(FederationRuleRequest { policy, dialback }): Json<FederationRuleRequest>,
) -> Result<Done> {
    let policy = match policy {
        FederationPolicy::Allow => Policy::Allow,
        FederationPolicy::Deny => Policy::Deny,
        FederationPolicy::Push => Policy::Push,
    };
    let federation = &call.service.federation;
    let set = federation.set_rule(&call.caller, &name, Rule { policy, dialback });
    set.await.reword(|error| match error {
        ServiceError::Refused(Refusal::DomainInUse(domain)) => {
            let message = "The domain belongs to a component or to a service of this server";
            Some(DomainInUse.with(message, domain))
        }
        _ => None,
    })?;
    Ok(Done)
}

/// Delete the rule for a domain.
///
/// The rule of a parent domain then applies, or else `xmpp.server.permission`.
///
/// # Errors
/// - `FederationRuleNotFound`
#[endpoint(DELETE "/hearth/v1/federation/domains/{domain}", FEDERATION, version(item))]
async fn delete_rule(call: &Call, Path(Peer(name)): Path<Peer>) -> Result<Done> {
    let deleted = call.service.federation.delete_rule(&call.caller, &name);
    deleted.await.reword(|error| match error {
        ServiceError::Refused(Refusal::FederationRuleNotFound(_)) => {
            Some(FederationRuleNotFound.about(&name))
        }
        _ => None,
    })?;
    Ok(Done)
}

/// List the links to other servers.
///
/// A link is the outgoing connection from one of our domains to one of theirs, so a chat service has links of its own.
/// One gateway owns all links, and every node gives the same answer. The list has the links with a queue, and the 2,000
/// that changed their state last.
///
/// Stanzas stay queued until the peer confirms them. After `xmpp.server.queue.seconds` they are returned to their
/// senders.
#[endpoint(GET "/hearth/v1/federation/links", FEDERATION, key("domain"), duplicate_keys)]
async fn list_links(call: &Call) -> Result<JsonListing<FederationLinks>> {
    let state = call.state().await?;
    let links = link_reports(&state).into_iter().map(link).collect();
    Ok(JsonListing(FederationLinks { links }))
}

/// Test the connection to another server step by step.
///
/// Opens a new connection from the node that gets the request, and reports each step up to the first that fails:
///
/// - `configuration`: this node is a gateway.
/// - `policy`: the rules allow the domain.
/// - `dns`, `tcp`, `tls`: the peer is found, accepts a connection, and encrypts it.
/// - `certificate`: its certificate is valid for the domain, or the rule permits dialback.
/// - `authentication`: the peer accepts us.
/// - `return`: it connects back with the answer to a ping.
///
/// A failed check also has the status 200, with `ok` false. **A check can take 25 seconds.** That does not count
/// towards the request timeout, but your client and a reverse proxy must wait long enough.
///
/// ```json
/// {"domain": "partner.example"}
/// ```
#[endpoint(POST "/hearth/v1/federation/checks", FEDERATION, no_dry_run)]
async fn check(
    call: &Call,
    Json(FederationCheckRequest { domain }): Json<FederationCheckRequest>,
) -> Result<Json<FederationCheck>> {
    let running = call.service.federation.check(&domain);
    let steps = call.deadline.extend_during(running).await?;
    let step = |checked: CheckedStep| FederationCheckStep {
        step: checked.step.name().to_owned(),
        ok: checked.is_ok,
        message: checked.message,
    };
    Ok(Json(FederationCheck {
        domain,
        ok: steps.iter().all(|step| step.is_ok),
        steps: steps.into_iter().map(step).collect(),
    }))
}

fn rule(domain: &Domain, Rule { policy, dialback }: Rule) -> FederationRule {
    FederationRule {
        domain: domain.to_string(),
        policy: match policy {
            Policy::Allow => FederationPolicy::Allow,
            Policy::Deny => FederationPolicy::Deny,
            Policy::Push => FederationPolicy::Push,
        },
        dialback,
    }
}

fn link(report: LinkReport) -> FederationLink {
    let idle = FederationLink {
        domain: report.id.remote.to_string(),
        local_domain: report.id.local.to_string(),
        node: report.node.map(|node| node.to_string()),
        state: FederationLinkState::Idle,
        since: report.since.map(DateTime),
        address: None,
        authentication: None,
        queued: report.queued,
        oldest: report.oldest.map(DateTime),
        error: None,
    };
    match report.state {
        LinkState::Idle if report.is_connecting() => FederationLink {
            state: FederationLinkState::Connecting,
            ..idle
        },
        LinkState::Idle => idle,
        LinkState::Connected {
            address,
            authentication,
            ..
        } => FederationLink {
            state: FederationLinkState::Connected,
            address: Some(SocketAddr::from(address).to_string()),
            authentication: Some(authentication.name()),
            ..idle
        },
        LinkState::Failed(failure) => FederationLink {
            state: FederationLinkState::Failed,
            error: Some(FederationLinkError {
                step: failure.step.name(),
                message: failure.message.to_string(),
            }),
            ..idle
        },
    }
}

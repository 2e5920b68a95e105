//! Federation with other XMPP servers: `/hearth/v1/federation`.

use std::net::SocketAddr;

use actix_web::http::StatusCode;
use hearth_base::jid::Domain;
use hearth_service::ServiceError;
use hearth_service::federation::{CheckedStep, LinkReport, link_reports};
use hearth_state::Refusal;
use hearth_state::federation::{LinkState, Policy, Rule};

use crate::bodies::DateTime;
use crate::bodies::federation::{
    FederationCheck, FederationCheckRequest, FederationCheckStep, FederationLink,
    FederationLinkError, FederationLinkState, FederationLinks, FederationPolicy, FederationRule,
    FederationRuleRequest, FederationRules,
};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};

/// `GET /hearth/v1/federation/domains`
pub(crate) async fn list_rules(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let rules = state.federation.rules();
    let domains = rules.map(|(domain, one)| rule(domain, *one)).collect();
    Ok(Response::json_list(FederationRules { domains }))
}

/// `GET /hearth/v1/federation/domains/{domain}`
pub(crate) async fn get_rule(call: Call) -> Result<Response> {
    let (name, state) = (call.param(0), call.state().await?);
    let domain = Domain::parse(name).map_err(|_| not_found(name))?;
    let found = state.federation.rule(&domain);
    let found = found.ok_or_else(|| not_found(name))?;
    Ok(Response::json(StatusCode::OK, &rule(&domain, *found)))
}

/// `PUT /hearth/v1/federation/domains/{domain}`
pub(crate) async fn set_rule(call: Call) -> Result<Response> {
    let (name, FederationRuleRequest { policy, dialback }) = (call.param(0), call.read_json()?);
    let policy = match policy {
        FederationPolicy::Allow => Policy::Allow,
        FederationPolicy::Deny => Policy::Deny,
        FederationPolicy::Push => Policy::Push,
    };
    let federation = &call.service.federation;
    let set = federation.set_rule(&call.caller, name, Rule { policy, dialback });
    set.await.map_err(|error| map_error(error, name))?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/federation/domains/{domain}`
pub(crate) async fn delete_rule(call: Call) -> Result<Response> {
    let name = call.param(0);
    let deleted = call.service.federation.delete_rule(&call.caller, name);
    deleted.await.map_err(|error| map_error(error, name))?;
    Ok(DONE)
}

/// `GET /hearth/v1/federation/links`
pub(crate) async fn list_links(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let links = link_reports(&state).into_iter().map(link).collect();
    Ok(Response::json_list(FederationLinks { links }))
}

/// `POST /hearth/v1/federation/checks`
pub(crate) async fn check(call: Call) -> Result<Response> {
    let FederationCheckRequest { domain } = call.read_json()?;
    let running = call.service.federation.check(&domain);
    let steps = call.deadline.extend_during(running).await?;
    let step = |checked: CheckedStep| FederationCheckStep {
        step: checked.step.name(),
        ok: checked.is_ok,
        message: checked.message,
    };
    let check = FederationCheck {
        domain,
        ok: steps.iter().all(|step| step.is_ok),
        steps: steps.into_iter().map(step).collect(),
    };
    Ok(Response::json(StatusCode::OK, &check))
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

fn not_found(name: &str) -> ApiError {
    let message = "There is no federation rule for this domain";
    ApiError::not_found("FederationRuleNotFoundException", message, name)
}

fn map_error(error: ServiceError, name: &str) -> ApiError {
    map(error, |error| match error {
        ServiceError::Refused(Refusal::FederationRuleNotFound(_)) => Some(not_found(name)),
        ServiceError::Refused(Refusal::DomainInUse(domain)) => {
            let message = "The domain belongs to a component or to a service of this server";
            Some(ApiError::conflict("DomainInUseException", message, domain))
        }
        ServiceError::Refused(refusal @ Refusal::TooMany(_)) => {
            let message = refusal.to_string();
            Some(ApiError::conflict("TooManyException", message, "domains"))
        }
        _ => None,
    })
}

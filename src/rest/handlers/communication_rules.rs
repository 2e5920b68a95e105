//! Communication rules: `/hearth/v1/communication-rules`.

use std::num::NonZeroUsize;

use actix_web::http::StatusCode;
use hearth_base::jid::Domain;
use hearth_service::ServiceError;
use hearth_service::communication_rules::{explain, parse_party, party_name};
use hearth_state::Refusal;
use hearth_state::communication_rules::{Action, Changes, Party, Rule};

use super::chat::chat_error;
use crate::bodies::communication_rules::{
    CommunicationCheck, CommunicationRule, CommunicationRuleChanges, CommunicationRuleRequest,
    CommunicationRules, CommunicationRulesRequest, CreatedCommunicationRule, RuleAction,
};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, DONE, Response};

/// `GET /hearth/v1/communication-rules`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let (state, own) = (call.state().await?, call.service.domain());
    let all = state.communication_rules.list().iter().zip(1..);
    let all = all.map(|((id, rule), position)| CommunicationRule {
        id: *id,
        position,
        action: match rule.action {
            Action::Allow => RuleAction::Allow,
            Action::Deny => RuleAction::Deny,
        },
        from: party_name(&rule.from, own),
        to: party_name(&rule.to, own),
        enabled: rule.is_enabled,
        description: rule.description.clone(),
    });
    let rules = all.collect();
    Ok(Response::json_list(CommunicationRules { rules }))
}

/// `POST /hearth/v1/communication-rules`
pub(crate) async fn add(call: Call) -> Result<Response> {
    let body: CommunicationRuleRequest = call.read_json()?;
    if body.id.is_some() {
        let message = "The server assigns the id of a new rule; to change a rule, use PATCH";
        return Err(ApiError::illegal(message, "id"));
    }
    let index = body.position.map(index);
    let rule = rule(body, call.service.domain())?;
    let rules = &call.service.communication_rules;
    let added = rules.add(&call.caller, rule, index).await;
    let id = added.map_err(map_error)?;
    let created = CreatedCommunicationRule { id };
    Ok(Response::json(StatusCode::CREATED, &created))
}

/// `PUT /hearth/v1/communication-rules`
pub(crate) async fn replace(call: Call) -> Result<Response> {
    let (CommunicationRulesRequest { rules }, own) = (call.read_json()?, call.service.domain());
    let rules = rules.into_iter().map(|body| rule(body, own));
    let rules = rules.collect::<Result<_>>()?;
    let manager = &call.service.communication_rules;
    let replaced = manager.replace(&call.caller, rules).await;
    replaced.map_err(map_error)?;
    Ok(DONE)
}

/// `PATCH /hearth/v1/communication-rules/{rule}`
pub(crate) async fn update(call: Call) -> Result<Response> {
    let body: CommunicationRuleChanges = call.read_json()?;
    let own = call.service.domain();
    let changes = Changes {
        action: body.action.map(action),
        from: body.from.map(|text| party(&text, own)).transpose()?,
        to: body.to.map(|text| party(&text, own)).transpose()?,
        is_enabled: body.enabled,
        description: body.description,
        index: body.position.map(index),
    };
    if changes == Changes::default() {
        return Err(ApiError::illegal("Name at least one field to change", ""));
    }
    let rules = &call.service.communication_rules;
    let updated = rules.update(&call.caller, id(&call)?, changes).await;
    updated.map_err(map_error)?;
    Ok(DONE)
}

/// `DELETE /hearth/v1/communication-rules/{rule}`
pub(crate) async fn delete(call: Call) -> Result<Response> {
    let rules = &call.service.communication_rules;
    let deleted = rules.delete(&call.caller, id(&call)?).await;
    deleted.map_err(map_error)?;
    Ok(DONE)
}

/// `GET /hearth/v1/communication-rules/check`
pub(crate) async fn check(call: Call) -> Result<Response> {
    call.query.allow_only(&["from", "to"])?;
    let (Some(from), Some(to)) = (call.query.get("from"), call.query.get("to")) else {
        let message = "from and to are required, each a username or a JID";
        return Err(ApiError::illegal(message, ""));
    };
    let state = call.state().await?;
    let answer = explain(&state, call.service.domain(), from, to).map_err(map_error)?;
    let body = CommunicationCheck {
        from: answer.from.to_string(),
        to: answer.to.to_string(),
        allowed: answer.is_allowed,
        rule: answer.rule,
        reason: answer.reason,
    };
    Ok(Response::json(StatusCode::OK, &body))
}

fn rule(body: CommunicationRuleRequest, own: &Domain) -> Result<Rule> {
    Ok(Rule {
        action: action(body.action),
        from: party(&body.from, own)?,
        to: party(&body.to, own)?,
        is_enabled: body.enabled.unwrap_or(true),
        description: body.description.unwrap_or_default(),
    })
}

fn action(action: RuleAction) -> Action {
    match action {
        RuleAction::Allow => Action::Allow,
        RuleAction::Deny => Action::Deny,
    }
}

fn party(text: &str, own: &Domain) -> Result<Party> {
    parse_party(text, own).map_err(|invalid| ApiError::illegal(invalid.to_string(), text))
}

fn index(position: NonZeroUsize) -> usize {
    position.get() - 1
}

fn id(call: &Call) -> Result<u64> {
    call.param(0).parse().map_err(|_| not_found(call.param(0)))
}

fn not_found(id: &str) -> ApiError {
    let message = "There is no such communication rule";
    ApiError::not_found("CommunicationRuleNotFoundException", message, id)
}

fn map_error(error: ServiceError) -> ApiError {
    match error {
        ServiceError::Refused(Refusal::CommunicationRuleNotFound(id)) => not_found(&id.to_string()),
        ServiceError::Refused(refusal @ Refusal::TooMany(_)) => {
            ApiError::conflict("TooManyException", refusal.to_string(), "rules")
        }
        error => chat_error(error),
    }
}

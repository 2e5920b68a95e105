//! Communication rules: `/hearth/v1/communication-rules`.

use std::num::NonZeroUsize;

use hearth_base::jid::Domain;
use hearth_service::communication_rules::{explain, parse_party, party_name};
use hearth_state::communication_rules::{Action, Changes, Party, Rule};

use crate::bodies::communication_rules::{
    CommunicationCheck, CommunicationRule, CommunicationRuleChanges, CommunicationRuleRequest,
    CommunicationRules, CommunicationRulesRequest, CreatedCommunicationRule, RuleAction,
};
use crate::handlers::prelude::*;

struct RuleId(u64);

impl Segment for RuleId {
    const PARAMETER: Parameter =
        Parameter::text("rule", "The `id` of a communication rule").example("1");

    fn parse(text: &str, _: &Call) -> Result<Self> {
        text.parse()
            .map(Self)
            .map_err(|_| CommunicationRuleNotFound.about(text))
    }
}

/// The ordered list has one version.
fn item((): ()) -> Item {
    Item::CommunicationRules
}

/// List the communication rules.
#[endpoint(GET "/hearth/v1/communication-rules", COMMUNICATION_RULES, key("id"), version(item))]
async fn list(call: &Call) -> Result<JsonListing<CommunicationRules>> {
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
    Ok(JsonListing(CommunicationRules { rules }))
}

/// Add a communication rule.
///
/// Only administrators can add a rule; no scope is enough. A `position` beyond the last rule means the end.
///
/// ```json
/// {"action": "deny", "from": "guests", "to": "group:Night Shift", "description": "Guests write to the help desk"}
/// ```
///
/// # Errors
/// - `UserNotFound`
/// - `GroupNotFound`
/// - `RoomNotFound`
/// - `TooMany`: there are 1,000 rules already.
#[endpoint(POST "/hearth/v1/communication-rules", COMMUNICATION_RULES, version(item))]
async fn add(
    call: &Call,
    Json(body): Json<CommunicationRuleRequest>,
) -> Result<Created<Json<CreatedCommunicationRule>>> {
    if body.id.is_some() {
        let message = "The server assigns the id of a new rule; to change a rule, use PATCH";
        return Err(IllegalArgument.with(message, "id"));
    }
    let index = body.position.map(index);
    let rule = rule(body, call.service.domain())?;
    let rules = &call.service.communication_rules;
    let id = rules.add(&call.caller, rule, index).await?;
    Ok(Created(Json(CreatedCommunicationRule { id })))
}

/// Replace all communication rules.
///
/// Only administrators can replace the rules; no scope is enough. The change is atomic. The body can be what `GET`
/// returned: the order of the array counts, and `id` and `position` have no effect. The rules get new ids, unless
/// nothing differs.
///
/// ```json
/// {"rules": [{"action": "allow", "from": "user:mira", "to": "domain:partner.example"},
///  {"action": "deny", "from": "anyone", "to": "domain:partner.example"}]}
/// ```
///
/// # Errors
/// - `UserNotFound`
/// - `GroupNotFound`
/// - `RoomNotFound`
/// - `TooMany`: the list has more than 1,000 rules.
#[endpoint(PUT "/hearth/v1/communication-rules", COMMUNICATION_RULES, version(item))]
async fn replace(call: &Call, Json(body): Json<CommunicationRulesRequest>) -> Result<Done> {
    let (manager, own) = (&call.service.communication_rules, call.service.domain());
    let rules = body.rules.into_iter().map(|body| rule(body, own));
    let rules = rules.collect::<Result<_>>()?;
    manager.replace(&call.caller, rules).await?;
    Ok(Done)
}

/// Change or move a communication rule.
///
/// Only administrators can change a rule; no scope is enough. A `position` beyond the last rule means the end.
///
/// ```json
/// {"position": 1, "enabled": false}
/// ```
///
/// # Errors
/// - `IllegalArgument`: a field is invalid, or the body has none.
/// - `CommunicationRuleNotFound`
/// - `UserNotFound`
/// - `GroupNotFound`
/// - `RoomNotFound`
#[endpoint(PATCH "/hearth/v1/communication-rules/{rule}", COMMUNICATION_RULES, version(item))]
async fn update(
    call: &Call,
    Path(RuleId(id)): Path<RuleId>,
    Json(body): Json<CommunicationRuleChanges>,
) -> Result<Done> {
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
        return Err(IllegalArgument.with("Name at least one field to change", ""));
    }
    let rules = &call.service.communication_rules;
    rules.update(&call.caller, id, changes).await?;
    Ok(Done)
}

/// Delete a communication rule.
///
/// Only administrators can delete a rule; no scope is enough.
///
/// # Errors
/// - `CommunicationRuleNotFound`
#[endpoint(DELETE "/hearth/v1/communication-rules/{rule}", COMMUNICATION_RULES, version(item))]
async fn delete(call: &Call, Path(RuleId(id)): Path<RuleId>) -> Result<Done> {
    let rules = &call.service.communication_rules;
    rules.delete(&call.caller, id).await?;
    Ok(Done)
}

#[derive(Parameters)]
struct Parties {
    /// The sender, by name or by JID. Required.
    from: Option<String>,
    /// The recipient, by name or by JID. Required.
    to: Option<String>,
}

/// Check whether one user may contact another.
///
/// `allowed` says whether the rules let `from` contact `to`, and `blocking` whether one of them has blocked the other.
/// Blocklists are consulted only with `privacy:read`. The settings of rooms are not considered.
///
/// # Errors
/// - `IllegalArgument`: a parameter is missing, unknown or invalid.
/// - `UserNotFound`
#[endpoint(GET "/hearth/v1/communication-rules/check", COMMUNICATION_RULES)]
async fn check(call: &Call, Query(parties): Query<Parties>) -> Result<Json<CommunicationCheck>> {
    let (Some(from), Some(to)) = (&parties.from, &parties.to) else {
        let message = "from and to are required, each a username or a JID";
        return Err(IllegalArgument.with(message, ""));
    };
    let state = call.state().await?;
    let answer = explain(&state, call.service.domain(), &call.caller, from, to)?;
    Ok(Json(CommunicationCheck {
        from: answer.from.to_string(),
        to: answer.to.to_string(),
        allowed: answer.is_allowed,
        rule: answer.rule,
        blocking: answer.blocking,
        reason: answer.text(),
    }))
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
    parse_party(text, own).map_err(|invalid| IllegalArgument.with(invalid.to_string(), text))
}

fn index(position: NonZeroUsize) -> usize {
    position.get() - 1
}

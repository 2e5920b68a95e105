//! Per-account quotas: `/hearth/v1/quotas` and `/hearth/v1/users/{username}/quotas`.

use std::borrow::Cow;

use hearth_service::quotas::{TOP_MAX, Usage, limit};
use hearth_state::State;
use hearth_state::quotas::Quota;

use super::users::{local_user, unknown_user};
use crate::entities::{QuotaUsage, QuotaUsages};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response, listing};

const TOP_DEFAULT: usize = 20;

/// `GET /hearth/v1/quotas`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let (state, mut entities) = (call.state().await?, Vec::new());
    for quota in Quota::ALL {
        let largest = call
            .service
            .quotas
            .largest_consumers(&state, quota, 1)
            .await?;
        entities.push(entity(&state, quota, largest.first()));
    }
    Ok(list_response(&call, entities))
}

/// `GET /hearth/v1/quotas/{quota}`
pub(crate) async fn largest(call: Call) -> Result<Response> {
    let quota = Quota::from_name(call.param(0)).ok_or_else(|| {
        let names = Quota::ALL.map(Quota::name).join(", ");
        let message = format!("There is no such quota. The quotas are: {names}");
        ApiError::not_found("QuotaNotFoundException", message, call.param(0))
    })?;
    let (top, state) = (top(&call)?, call.state().await?);
    let largest = call
        .service
        .quotas
        .largest_consumers(&state, quota, top)
        .await?;
    let entities = largest.iter().map(|one| entity(&state, quota, Some(one)));
    Ok(list_response(&call, entities.collect()))
}

/// `GET /hearth/v1/users/{username}/quotas`
pub(crate) async fn of_user(call: Call) -> Result<Response> {
    let (name, state) = (local_user(&call, unknown_user)?, call.state().await?);
    if !state.users.contains(&name) {
        return Err(unknown_user(call.param(0)));
    }
    let entities = Quota::ALL.map(|quota| {
        let usage = call.service.quotas.usage(&state, &name, quota);
        entity(&state, quota, Some(&usage))
    });
    Ok(list_response(&call, entities.into()))
}

fn top(call: &Call) -> Result<usize> {
    let Some(text) = call.query.get("top") else {
        return Ok(TOP_DEFAULT);
    };
    let top = text.parse().ok().filter(|top| (1..=TOP_MAX).contains(top));
    top.ok_or_else(|| {
        ApiError::illegal(format!("top must be an integer from 1 to {TOP_MAX}"), text)
    })
}

fn list_response(call: &Call, entities: Vec<QuotaUsage<'static>>) -> Response {
    listing::items::<QuotaUsages>(call.accept, entities.into_iter())
}

fn entity(state: &State, quota: Quota, usage: Option<&Usage>) -> QuotaUsage<'static> {
    let signed = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
    QuotaUsage {
        quota: Some(Cow::Borrowed(quota.name())),
        username: usage.map(|usage| Cow::Owned(usage.account.to_string())),
        used: usage.map_or(0, |usage| signed(usage.used)),
        limit: limit(state, quota).map_or(-1, signed),
        unit: Some(Cow::Borrowed(quota.unit())),
        exempt: usage.is_some_and(|usage| usage.is_exempt),
    }
}

//! Per-account quotas: `/hearth/v1/quotas` and `/hearth/v1/users/{username}/quotas`.

use std::borrow::Cow;

use hearth_service::quotas::{TOP_MAX, Usage, limit};
use hearth_state::State;
use hearth_state::quotas::Quota;

use crate::entities::{QuotaUsage, QuotaUsages};
use crate::handlers::prelude::*;

const TOP_DEFAULT: usize = 20;

impl Segment for Quota {
    const PARAMETER: Parameter =
        Parameter::text("quota", "A quota, as `GET /quotas` lists it").example("rooms");

    fn parse(text: &str, _: &Call) -> Result<Self> {
        Self::from_name(text).ok_or_else(|| {
            let names = Self::ALL.map(Self::name).join(", ");
            let message = format!("There is no such quota. The quotas are: {names}");
            QuotaNotFound.with(message, text)
        })
    }
}

#[derive(Parameters)]
struct Ranking {
    /// How many accounts to list, from 1 to 1,000; the default is 20.
    top: Top,
}

struct Top(usize);

impl QueryValue for Top {
    const TYPE: ValueType = ValueType::Integer;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let Some(text) = query.get(name) else {
            return Ok(Self(TOP_DEFAULT));
        };
        let Ok(top @ 1..=TOP_MAX) = text.parse() else {
            let message = format!("{name} must be an integer from 1 to {TOP_MAX}");
            return Err(IllegalArgument.with(message, text));
        };
        Ok(Self(top))
    }
}

/// List the quotas, each with its largest consumer.
///
/// Returns one item per quota, with its largest consumer.
#[endpoint(GET "/hearth/v1/quotas", QUOTAS, key("quota"))]
async fn list(call: &Call) -> Result<Listing<QuotaUsages>> {
    let (state, quotas) = (call.state().await?, &call.service.quotas);
    let mut entities = Vec::new();
    for quota in Quota::ALL {
        let largest = quotas.largest_consumers(&state, quota, 1).await?;
        entities.push(entity(&state, quota, largest.first()));
    }
    Ok(listing::items(call.accept, entities.into_iter()))
}

/// List the largest consumers of a quota.
///
/// Sorted by usage, largest first. Accounts with no usage are omitted.
///
/// # Errors
/// - `IllegalArgument`, `top must be an integer from 1 to 1000`
/// - `QuotaNotFound`
#[endpoint(GET "/hearth/v1/quotas/{quota}", QUOTAS, key("username"))]
async fn largest(
    call: &Call,
    Path(quota): Path<Quota>,
    Query(query): Query<Ranking>,
) -> Result<Listing<QuotaUsages>> {
    let (state, quotas) = (call.state().await?, &call.service.quotas);
    let largest = quotas.largest_consumers(&state, quota, query.top.0).await?;
    let describe = move |usage| entity(&state, quota, Some(&usage));
    Ok(listing::items(
        call.accept,
        largest.into_iter().map(describe),
    ))
}

/// List the quota usage of a user.
///
/// Returns one item per quota.
///
/// # Errors
/// - `UserNotFound`
#[endpoint(GET "/hearth/v1/users/{username}/quotas", QUOTAS, key("quota"))]
async fn of_user(call: &Call, Path(user): Path<LocalUser>) -> Result<Listing<QuotaUsages>> {
    let state = call.state().await?;
    user.find(&state)?;
    let entities = Quota::ALL.map(|quota| {
        let usage = call.service.quotas.usage(&state, &user.name, quota);
        entity(&state, quota, Some(&usage))
    });
    Ok(listing::items(call.accept, entities.into_iter()))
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

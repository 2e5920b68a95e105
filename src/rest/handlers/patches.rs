//! What the `PATCH` endpoints share: their body, and their errors and warnings about names.

use hearth_base::scopes::Area;
use hearth_service::patch::{Document, Patch, parse_user_key};
use hearth_service::suggestion::did_you_mean;
use serde_json::Value;

use super::prelude::*;
use crate::bodies::JsonType;

impl<D: Document> Extract for Patch<D> {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::Json {
        body: JsonType::of::<Self>(),
        is_required: true,
    })];

    fn extract(call: &Call) -> Result<Self> {
        let Json(json) = Json::<Value>::extract(call)?;
        Ok(Self::parse(json, call.service.domain()).map_err(ServiceError::from)?)
    }
}

/// For `reword`: suggests the nearest name of a group or a chat service, if the caller may list those.
pub(super) fn suggest_name(call: &Call, error: &ServiceError) -> Option<ApiError> {
    let state = call.service.local();

    Some(match error {
        ServiceError::Refused(Refusal::GroupNotFound(name))
            if call.caller.has_scope(Area::Groups.read()) =>
        {
            let advice = did_you_mean(name, state.groups.iter().map(|(name, _)| name));
            GroupNotFound.with(format!("There is no group {name:?}{advice}"), name)
        }
        ServiceError::Refused(Refusal::ServiceNotFound(domain)) => {
            let name = hearth_state::services::label(domain, call.service.domain());
            let advice = did_you_mean(
                name,
                state.services.iter().map(|(_, service)| &service.name),
            );
            ServiceNotFound.with(format!("There is no chat service {name:?}{advice}"), name)
        }
        _ => return None,
    })
}

/// A member need not have an account, so an unknown one is no error. A misspelt removal gets the warning too.
pub(super) fn warn_of_unknown_users<D: Document>(call: &Call, patch: &Patch<D>) {
    let own = call.service.domain();
    let names = patch
        .entries(D::USERS)
        .filter_map(|key| parse_user_key(key, own).ok()?.local_user(own));

    if let Some(warning) = call.unknown_users(&call.service.local_for(&call.caller), names) {
        call.headers.warn(&warning);
    }
}

//! Describes an endpoint as an OpenAPI operation: its parameters, its body, and every status that
//! it can return.

use std::collections::BTreeSet;

use actix_web::http::Method;
use serde_json::{Map, Value, json};

use super::context::Context;
use super::parts::{path_parameter, query_parameter, reason};
use super::reference::Text;
use super::{callback, content, headers, security};
use crate::error::ErrorKind;
use crate::request::negotiation::MERGE_PATCH;
use crate::routes::{Access, Endpoint, RequestKind, ResponseKind};

pub(crate) fn operation(context: &Context, endpoint: &Endpoint) -> Value {
    let text = Text::of(endpoint.reference.description);
    let scope = endpoint
        .scope()
        .filter(|_| endpoint.access == Access::Admin);
    let scope = scope.map(|scope| format!("An API key needs the scope `{scope}`."));
    let about = [text.about]
        .into_iter()
        .chain(scope)
        .filter(|text| !text.is_empty());
    let parameters: Vec<Value> = endpoint
        .path_parameters()
        .map(path_parameter)
        .chain(endpoint.parameters().map(query_parameter))
        .chain(headers::parameters(endpoint))
        .collect();
    let mut operation = json!({
        "tags": [endpoint.section.heading],
        "summary": endpoint.reference.summary,
        "description": about.collect::<Vec<_>>().join("\n\n"),
        "operationId": id(endpoint),
        "parameters": parameters,
        "responses": responses(context, endpoint),
        "security": security::requirements(endpoint.access, context.kinds),
    });
    if let Some(mut content) = content::request(&context.schemas, endpoint.takes, text.example) {
        if endpoint.is_merge_patch {
            content[MERGE_PATCH] = content["application/json"].clone();
        }
        let is_optional = matches!(
            endpoint.takes,
            RequestKind::Json {
                is_required: false,
                ..
            }
        );
        operation["requestBody"] = json!({ "required": !is_optional, "content": content });
    }
    if endpoint.path == "/webhooks" && endpoint.method == Method::POST {
        operation["callbacks"] = callback::delivery(&context.schemas);
    }
    operation
}

/// `getUsersUsername` for `GET /users/{username}`.
fn id(endpoint: &Endpoint) -> String {
    let words = endpoint
        .path
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty());
    let mut id = endpoint.method.as_str().to_lowercase();
    for word in words {
        let (first, rest) = word.split_at(1);
        id.push_str(&first.to_uppercase());
        id.push_str(rest);
    }
    id
}

fn responses(context: &Context, endpoint: &Endpoint) -> Map<String, Value> {
    let mut responses = Map::new();
    let mut add = |status: u16, description: &str, content: Option<Value>| {
        let mut response = json!({ "description": description });
        if let Some(content) = content {
            response["content"] = content;
        }
        let headers = headers::of_response(endpoint, status);
        if !headers.is_empty() {
            response["headers"] = headers.into();
        }
        responses.insert(status.to_string(), response);
    };
    let success = content::success(&context.schemas, endpoint.gives);
    let status = endpoint.success.as_u16();
    add(status, reason(status), success);
    if matches!(endpoint.gives, ResponseKind::Vcard) {
        add(204, "The user has no vCard", None);
    }
    if endpoint.is_read() && headers::is_conditional(endpoint) {
        add(304, reason(304), None);
    }
    for status in error_statuses(endpoint) {
        let mut description = format!("{}\n", reason(status));
        let lockout = endpoint
            .can_lock_out
            .then_some((ErrorKind::AdminLockout, ""));
        for (kind, note) in endpoint
            .reference
            .errors
            .iter()
            .copied()
            .chain(lockout)
            .filter(|(kind, _)| kind.status() == status)
        {
            description.extend(["\n- `", kind.exception(), "`", note]);
            if note.is_empty() {
                description.extend([": ", kind.meaning()]);
            }
        }
        let content = content::error(&context.schemas, endpoint, status);
        add(status, description.trim_end(), Some(content));
    }
    responses
}

/// The error statuses of an endpoint: its own, and those of the checks that run before its handler.
fn error_statuses(endpoint: &Endpoint) -> BTreeSet<u16> {
    // Any request can have an invalid target or parameter, hit an internal error, or find the
    // cluster unavailable.
    let mut all = BTreeSet::from([400, 500, 503]);
    all.extend(
        endpoint
            .reference
            .errors
            .iter()
            .map(|(kind, _)| kind.status().as_u16()),
    );
    if endpoint.access == Access::Admin {
        all.extend([401, 403, 429]);
    }
    if endpoint.method != Method::GET {
        all.insert(422); // an Idempotency-Key that was used for a different request
    }
    if endpoint.supports_dry_run {
        all.extend([409, 413]); // the state machine refuses the write, or it exceeds a log entry's budget
    }
    if headers::is_conditional(endpoint) {
        all.insert(412);
    }
    if !matches!(endpoint.takes, RequestKind::Nothing) {
        all.extend([408, 413, 415]);
    }
    if matches!(
        endpoint.gives,
        ResponseKind::Entity(_) | ResponseKind::Vcard
    ) {
        all.insert(406);
    }
    all
}

//! Describes an endpoint as an OpenAPI operation: its parameters, its body, and every status that
//! it can return.

use std::collections::BTreeSet;

use actix_web::http::Method;
use serde_json::{Map, Value, json};

use super::context::Context;
use super::parts::{path_parameter, query_parameter, reason};
use super::reference::Text;
use super::{callback, content, headers, security};
use crate::routes::{Access, Endpoint, RequestKind, ResponseKind, Route};

pub(crate) fn operation(context: &Context, route: &Route, endpoint: &Endpoint) -> Value {
    let text = context.text(&format!("## {} {}", endpoint.method, route.path));
    let scope = endpoint
        .scope()
        .filter(|_| endpoint.access == Access::Admin);
    let scope = scope.map(|scope| format!("An API key needs the scope `{scope}`."));
    let about = text.map(|text| text.about.clone());
    let about = about
        .into_iter()
        .chain(scope)
        .filter(|text| !text.is_empty());
    let parameters: Vec<Value> = path_parameters(route)
        .chain(endpoint.parameters().map(query_parameter))
        .chain(headers::parameters(route, endpoint))
        .collect();
    let mut operation = json!({
        "tags": [endpoint.section.heading],
        "summary": endpoint.summary,
        "description": about.collect::<Vec<_>>().join("\n\n"),
        "operationId": id(route, endpoint),
        "parameters": parameters,
        "responses": responses(context, route, endpoint, text),
        "security": security::requirements(endpoint.access, context.kinds),
    });
    if let Some(content) = content::request(&context.schemas, endpoint.takes, text) {
        let is_optional = matches!(
            endpoint.takes,
            RequestKind::Json {
                is_required: false,
                ..
            }
        );
        operation["requestBody"] = json!({ "required": !is_optional, "content": content });
    }
    if route.path == "/webhooks" && endpoint.method == Method::POST {
        operation["callbacks"] = callback::delivery(&context.schemas);
    }
    operation
}

/// `getUsersUsername` for `GET /users/{username}`.
fn id(route: &Route, endpoint: &Endpoint) -> String {
    let words = route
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

fn path_parameters(route: &Route) -> impl Iterator<Item = Value> {
    let names = route
        .path
        .split('/')
        .filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
    names.map(path_parameter)
}

fn responses(
    context: &Context,
    route: &Route,
    endpoint: &Endpoint,
    text: Option<&Text>,
) -> Map<String, Value> {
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
    add(endpoint.success, reason(endpoint.success), success);
    if matches!(endpoint.gives, ResponseKind::Vcard) {
        add(204, "The user has no vCard", None);
    }
    if endpoint.is_read() && headers::is_conditional(route, endpoint) {
        add(304, reason(304), None);
    }
    let section = context.text(&format!("# {}", endpoint.section.heading));
    for status in error_statuses(route, endpoint) {
        let errors = |text: &'_ Text| text.errors.get(&status).cloned();
        let errors = text.and_then(errors).or_else(|| section.and_then(errors));
        let description = match errors {
            Some(errors) => format!("{}\n{errors}", reason(status)),
            None => reason(status).to_owned(),
        };
        let content = content::error(&context.schemas, endpoint.gives, status);
        add(status, &description, Some(content));
    }
    responses
}

/// The error statuses of an endpoint: its own, and those of the checks that run before its handler.
pub(crate) fn error_statuses(route: &Route, endpoint: &Endpoint) -> BTreeSet<u16> {
    // Any request can have an invalid target or parameter, hit an internal error, or find the
    // cluster unavailable.
    let mut all = BTreeSet::from([400, 500, 503]);
    all.extend(endpoint.refusals);
    if endpoint.access == Access::Admin {
        all.extend([401, 403, 429]);
    }
    if endpoint.method != Method::GET {
        all.insert(422); // an Idempotency-Key that was used for a different request
    }
    if endpoint.supports_dry_run {
        all.extend([409, 413]); // the state machine refuses the write, or it exceeds a log entry's budget
    }
    if headers::is_conditional(route, endpoint) {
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

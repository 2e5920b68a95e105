//! Executes a [`Verb`]: builds the request from the arguments and prints the response.

use std::path::PathBuf;

use clap::ArgMatches;
use clap::parser::ValueSource;
use hearth_base::escape::escape_node;
use hearth_base::jid::Localpart;
use hearth_rest::routes::{Endpoint, Parameter, RequestKind, ResponseKind};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value};
use ureq::http::{Method, header};

use super::arguments::{FILE, Field, FieldKind, parameters, query_id};
use super::client::{ApiRequest, ApiResponse, Body};
use super::confirmation::confirm;
use super::failure::{Refusal, quoted};
use super::output::SUBSCRIPTIONS;
use super::pagination::Pages;
use super::prompt;
use super::shell::CommandContext;
use super::verb::{BodySource, CurrentEntity, Target, Verb};
use super::{Failure, Status, refusal};

/// The characters to percent-encode in a path segment or query value.
const ENCODE_SET: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b'@');

pub(crate) fn run(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    let last = verb.positional().pop().unwrap_or_default();
    if !verb.many {
        let name = text(matches, last);
        confirm(shell, verb, matches, name.as_slice())?;
        return run_once(shell, verb, matches, &|id| text(matches, id));
    }
    let names: Vec<String> = texts(matches, last);
    confirm(shell, verb, matches, &names)?;
    for_each(shell, verb, &names, |name| {
        let named = |id: &str| match id == last {
            true => Some(name.to_owned()),
            false => text(matches, id),
        };
        run_once(shell, verb, matches, &named)
    })
}

/// Runs `action` for each name, up to the first failure. Its message then says what became of the
/// other names.
pub(crate) fn for_each(
    shell: &CommandContext,
    verb: &Verb,
    names: &[String],
    action: impl Fn(&str) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let done = match shell.client.is_dry_run() {
        true => "would be done",
        false => "already done",
    };
    for (at, name) in names.iter().enumerate() {
        if let Err(failure) = action(name) {
            let status = failure
                .downcast_ref::<Refusal>()
                .map_or(Status::Failed, |one| one.status);
            let mut text = failure.to_string();
            for (label, others) in [(done, &names[..at]), ("not attempted", &names[at + 1..])] {
                if !others.is_empty() {
                    text += &format!("; {label}: {}", others.join(", "));
                }
            }
            return Err(refusal(status, text));
        }
        shell.done(verb.name, name);
    }
    Ok(())
}

type ArgLookup<'n> = &'n dyn Fn(&str) -> Option<String>;

/// Sends the verb's request and returns the response.
pub(crate) fn fetch(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<ApiResponse, Failure> {
    send(shell, verb, matches, &|id| text(matches, id))
}

/// Sends the request of a verb without arguments, with this query.
pub(crate) fn fetch_with_query(
    shell: &CommandContext,
    verb: &Verb,
    query: &str,
) -> Result<ApiResponse, Failure> {
    let mut request = build_request(verb.target, &path(verb.target, |_| None)?)?;
    request.path += query;
    shell.client.execute(&request)
}

/// Sends the verb's request with a JSON body.
pub(crate) fn send_json(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    body: Map<String, Value>,
) -> Result<ApiResponse, Failure> {
    let mut request = build_request(verb.target, &path(verb.target, |id| text(matches, id))?)?;
    request.path += &query(verb.target, matches)?;
    request.body = Some(Body::of(Value::Object(body).to_string().into_bytes()));
    shell.client.execute(&request)
}

/// Those of these arguments that are present, as fields of a JSON body.
pub(crate) fn string_fields(matches: &ArgMatches, ids: &[&str]) -> Map<String, Value> {
    let field = |id: &&str| Some(((*id).to_owned(), text(matches, id)?.into()));
    ids.iter().filter_map(field).collect()
}

fn send(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    names: ArgLookup,
) -> Result<ApiResponse, Failure> {
    let (_, endpoint) = route(verb.target)?;
    let mut request = build_request(verb.target, &path(verb.target, names)?)?;
    request.path += &query_from_args(endpoint, matches);
    let explain = |failure| suggest_escape(failure, names);
    if !matches!(endpoint.takes, RequestKind::Nothing) {
        let (body, tag) = body(shell, verb, matches).map_err(explain)?;
        (request.body, request.if_match) = (Some(body), tag);
    }
    shell.client.execute(&request).map_err(explain)
}

/// Adds the escaped spelling to an error about a username with `@`, which was taken for a JID.
fn suggest_escape(mut failure: Failure, names: ArgLookup) -> Failure {
    let mut usernames = ["{username}", "username"].into_iter().filter_map(names);
    if let Some(name) = usernames.find(|name| name.contains('@'))
        && let Some(Refusal { status, text }) = failure.downcast_mut()
        && matches!(status, Status::NotFound | Status::Failed)
    {
        let escaped = quoted(&escape_node(&name));
        *text += &format!("; if the @ is part of the username, type {escaped}");
    }
    failure
}

fn run_once(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    names: ArgLookup,
) -> Result<(), Failure> {
    let (_, endpoint) = route(verb.target)?;
    let is_paginated = endpoint
        .page_parameters()
        .any(|page| is_specified(matches, &query_id(page.name)));
    if is_paginated && !verb.columns.is_empty() {
        return list_pages(shell, verb, matches, names);
    }
    let response = send(shell, verb, matches, names)?;
    match endpoint.gives {
        ResponseKind::Nothing if verb.many => Ok(()),
        ResponseKind::Nothing => {
            let first = verb.positional().first().and_then(|id| names(id));
            shell.done(verb.name, &first.unwrap_or_default());
            Ok(())
        }
        ResponseKind::Vcard if response.status() == 204 => {
            Err(refusal(Status::NotFound, "there is no vCard"))
        }
        ResponseKind::Vcard => shell.output.copy(response.reader()),
        ResponseKind::Entity(_)
        | ResponseKind::Json(_)
        | ResponseKind::Feed { .. }
        | ResponseKind::Download
            if verb.columns.is_empty() =>
        {
            shell.output.record(response.reader())
        }
        ResponseKind::Entity(_)
        | ResponseKind::Json(_)
        | ResponseKind::Feed { .. }
        | ResponseKind::Download => shell.output.list(response.reader(), verb.columns),
    }
}

/// Prints a paginated list to its end, or up to `--limit`.
fn list_pages(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    names: ArgLookup,
) -> Result<(), Failure> {
    let (_, endpoint) = route(verb.target)?;
    let others = parameters(endpoint).filter(|parameter| parameter.name != "limit");
    let mut request = build_request(verb.target, &path(verb.target, names)?)?;
    request.path += &query_of(others, matches);
    let limit = matches.get_one::<i64>(&query_id("limit"));
    let limit = limit.map_or(usize::MAX, |limit| usize::try_from(*limit).unwrap_or(0));
    let mut pages = Pages::open(&shell.client, request, limit)?;
    let printed = shell.output.list(&mut pages, verb.columns);
    pages.finish().and(printed)
}

fn route(target: Target) -> Result<(&'static str, &'static Endpoint), Failure> {
    let found = target
        .route()
        .map(|(route, endpoint)| (route.path, endpoint));
    found.ok_or_else(|| format!("there is no {} {}", target.method, target.path).into())
}

/// Builds a request to the endpoint.
pub(crate) fn build_request(target: Target, path: &str) -> Result<ApiRequest, Failure> {
    let method = Method::from_bytes(target.method.as_bytes())?;
    Ok(ApiRequest::new(method, path))
}

/// The endpoint's path with its parameters filled in from `names`.
pub(crate) fn path(
    target: Target,
    names: impl Fn(&str) -> Option<String>,
) -> Result<String, Failure> {
    let parts = target.path.split('/').skip(1).map(|part| {
        if !part.starts_with('{') {
            return Ok(part.to_owned());
        }
        let name = names(part).filter(|name| !name.is_empty());
        let name = name.ok_or_else(|| format!("{part} is empty"))?;
        let name = match part {
            "{username}" => stored_username(name),
            _ => name,
        };
        Ok::<_, Failure>(encoded(&name))
    });
    let parts = parts.collect::<Result<Vec<_>, _>>()?;
    Ok(format!("{}/{}", target.base.path(), parts.join("/")))
}

/// Escapes a username, or the localpart of a bare JID, that is valid only when escaped (XEP-0106):
/// `o'hara` becomes `o\27hara`. Text with a `/` may be a full JID, and is left as it is.
pub(crate) fn stored_username(typed: String) -> String {
    let (name, domain) = typed.split_at(typed.find('@').unwrap_or(typed.len()));
    if Localpart::parse(name).is_ok() || name != name.trim() || typed.contains('/') {
        return typed;
    }
    let escaped = escape_node(name);
    match Localpart::parse(&escaped) {
        Ok(_) => format!("{escaped}{domain}"),
        Err(_) => typed,
    }
}

pub(crate) fn encoded(text: &str) -> String {
    // Dot segments would change the path.
    match text {
        "." => "%2E".to_owned(),
        ".." => "%2E%2E".to_owned(),
        text => utf8_percent_encode(text, ENCODE_SET).to_string(),
    }
}

/// The query string of the options that were given, including the question mark.
///
/// # Errors
/// There is no such endpoint.
pub(crate) fn query(target: Target, matches: &ArgMatches) -> Result<String, Failure> {
    Ok(query_from_args(route(target)?.1, matches))
}

/// Like [`query`], without some parameters.
pub(crate) fn query_without(
    target: Target,
    matches: &ArgMatches,
    except: &[&str],
) -> Result<String, Failure> {
    let wanted = parameters(route(target)?.1).filter(|one| !except.contains(&one.name));
    Ok(query_of(wanted, matches))
}

fn query_from_args(endpoint: &Endpoint, matches: &ArgMatches) -> String {
    query_of(parameters(endpoint), matches)
}

fn query_of(parameters: impl Iterator<Item = &'static Parameter>, matches: &ArgMatches) -> String {
    let mut query = String::new();
    for parameter in parameters {
        let id = query_id(parameter.name);
        if !is_specified(matches, &id) {
            continue;
        }
        let value = match (parameter.kind, parameter.name) {
            ("integer", _) => matches.get_one::<i64>(&id).map(i64::to_string),
            ("boolean", _) => Some("true".to_owned()),
            _ => matches.get_one::<String>(&id).cloned(),
        };
        query.push(if query.is_empty() { '?' } else { '&' });
        query += &format!("{}={}", parameter.name, encoded(&value.unwrap_or_default()));
    }
    query
}

fn is_specified(matches: &ArgMatches, id: &str) -> bool {
    matches!(matches.try_contains_id(id), Ok(true))
        && matches.value_source(id) == Some(ValueSource::CommandLine)
}

/// The last value of an argument.
pub(crate) fn text(matches: &ArgMatches, id: &str) -> Option<String> {
    texts(matches, id).pop()
}

/// All values of an argument.
pub(crate) fn texts(matches: &ArgMatches, id: &str) -> Vec<String> {
    let values = matches.try_get_many::<String>(id).ok().flatten();
    values.into_iter().flatten().cloned().collect()
}

/// The request body, and the entity tag for `If-Match`.
fn body(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(Body, Option<String>), Failure> {
    if let Ok(Some(file)) = matches.try_get_one::<PathBuf>(FILE) {
        return Ok((Body::of(prompt::read(file)?), None));
    }
    let CurrentEntity { value, tag } = match verb.form {
        BodySource::New => CurrentEntity::default(),
        BodySource::Filled(text) => CurrentEntity {
            value: serde_json::from_str(text)?,
            tag: None,
        },
        BodySource::Changed(current) => current(shell, verb, matches)?,
    };
    let mut entity = match value {
        Value::Object(fields) => fields,
        _ => Map::new(),
    };
    for field in verb.fields() {
        if let Some(value) = field_value(verb, &field, matches, entity.get(&field.key))? {
            entity.insert(field.key, value);
        }
    }
    let entity = Value::Object(entity).to_string();
    Ok((Body::of(entity.into_bytes()), tag))
}

/// The value that the user set for a field, if any.
fn field_value(
    verb: &Verb,
    field: &Field,
    matches: &ArgMatches,
    existing: Option<&Value>,
) -> Result<Option<Value>, Failure> {
    let id = field.key.as_str();
    if field.kind == FieldKind::Password {
        let file = matches.get_one::<PathBuf>(id);
        let password = match (file, verb.prompts) {
            (Some(file), _) => Some(prompt::password_from_file(file)?),
            (None, true) => Some(prompt::new_password()?),
            (None, false) => None,
        };
        return Ok(password.map(Value::from));
    }
    if !is_specified(matches, id) {
        return Ok(None);
    }
    Ok(match field.kind {
        FieldKind::Text if id == "username" => {
            text(matches, id).map(stored_username).map(Value::from)
        }
        FieldKind::Text | FieldKind::Password => text(matches, id).map(Value::from),
        FieldKind::Number => matches.get_one::<i64>(id).copied().map(Value::from),
        FieldKind::Boolean => matches.get_one::<bool>(id).copied().map(Value::from),
        FieldKind::Subscription => {
            let word = text(matches, id);
            let number = SUBSCRIPTIONS
                .iter()
                .position(|known| word.as_deref() == Some(known));
            number.map(Value::from)
        }
        FieldKind::List => {
            let items = texts(matches, id).into_iter();
            Some(items.filter(|item| !item.is_empty()).collect())
        }
        FieldKind::Properties => Some(properties(existing, &texts(matches, id))),
    })
}

/// Applies `KEY=VALUE` changes to the current properties. A bare key removes its property.
fn properties(existing: Option<&Value>, changes: &[String]) -> Value {
    let mut all: Vec<Value> = existing
        .and_then(Value::as_array)
        .cloned()
        .unwrap_or_default();
    for change in changes {
        let (key, value) = match change.split_once('=') {
            Some((key, value)) => (key, Some(value)),
            None => (change.as_str(), None),
        };
        all.retain(|property| property["key"] != key);
        all.extend(value.map(|value| serde_json::json!({ "key": key, "value": value })));
    }
    Value::Array(all)
}

/// Fetches the current state of the object that the path names.
///
/// # Errors
/// The object does not exist, or no node is available.
pub(crate) fn current(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<CurrentEntity, Failure> {
    let target = Target {
        method: "GET",
        ..verb.target
    };
    let mut request = build_request(target, &path(target, |id| text(matches, id))?)?;
    request.path += &query(target, matches)?;
    let response = shell.client.execute(&request)?;
    let tag = response.header(header::ETAG);
    let mut value: Value = response.json()?;
    if let Some(fields) = value.as_object_mut() {
        fields.remove("modificationDate"); // the server sets it
    }
    Ok(CurrentEntity { value, tag })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::cli::verb::{delete, get};

    #[test]
    fn any_name_is_encoded_as_one_path_segment() {
        let named = |name: &str| {
            let target = delete("/users/{username}");
            path(target, |_| Some(name.to_owned())).ok()
        };
        let users = "/plugins/restapi/v1/users/";
        assert_eq!(named("ann@x.org"), Some(format!("{users}ann@x.org")));
        assert_eq!(named("a/b?c%"), Some(format!("{users}a%2Fb%3Fc%25")));
        assert_eq!(named(".."), Some(format!("{users}%2E%2E")));
        assert_eq!(named(""), None);
        assert!(path(get("/users"), |_| None).is_ok());
    }

    #[test]
    fn a_username_is_escaped_only_if_necessary() {
        for (typed, stored) in [
            ("o'hara", r"o\27hara"),
            ("o'hara@example.org", r"o\27hara@example.org"),
            ("ann lee", r"ann\20lee"),
            (r"o\27hara", r"o\27hara"),
            ("ann@example.org/phone", "ann@example.org/phone"),
            (" ann", " ann"),
            ("", ""),
        ] {
            assert_eq!(stored_username(typed.to_owned()), stored);
        }
    }

    #[test]
    fn properties_are_changed_one_by_one() {
        let existing = json!([{"key": "a", "value": "1"}, {"key": "b", "value": "2"}]);
        let changes = ["a=x=y".to_owned(), "b".to_owned(), "c=".to_owned()];
        let changed = properties(Some(&existing), &changes);
        assert_eq!(
            changed,
            json!([{"key": "a", "value": "x=y"}, {"key": "c", "value": ""}])
        );
    }
}

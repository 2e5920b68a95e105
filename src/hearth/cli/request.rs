//! Executes a [`Verb`]: builds the request from the arguments and prints the response.

use std::io::Read;
use std::path::PathBuf;

use clap::ArgMatches;
use serde::Serialize;

use hearth_base::escape::escape_node;
use hearth_base::jid::Localpart;
use hearth_rest::routes::{Endpoint, ResponseKind};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;
use serde_json::Value;
use ureq::http::Method;

use super::arguments::{alternative_id, parameters, query_id};
use super::client::{ApiRequest, ApiResponse};
use super::confirmation::confirm;
use super::failure::{Refusal, quoted, status_of};
use super::pagination::Pages;
use super::prompt;
use super::shell::CommandContext;
use super::verb::{BodySource, Verb};
use super::{Failure, Status, body, edit, refusal};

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
    if verb.many {
        return run_for_each(shell, verb, matches, |name| Ok(name.to_owned()));
    }

    let name = text(matches, verb.positional().pop().unwrap_or_default());
    confirm(shell, verb, matches, name.as_slice())?;
    run_once(shell, verb, matches, &|id| text(matches, id))
}

/// Sends one request for each value of the last argument, in the spelling that `spell` gives it.
pub(crate) fn run_for_each(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    spell: impl Fn(&str) -> Result<String, Failure>,
) -> Result<(), Failure> {
    let last = verb.positional().pop().unwrap_or_default();
    let names: Vec<String> = texts(matches, last);
    confirm(shell, verb, matches, &names)?;

    for_each(shell, verb, &names, |name| {
        let name = spell(name)?;
        let named = |id: &str| match id == last {
            true => Some(name.clone()),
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
            let mut text = failure.to_string();
            for (label, others) in [(done, &names[..at]), ("not attempted", &names[at + 1..])] {
                if !others.is_empty() {
                    text += &format!("; {label}: {}", others.join(", "));
                }
            }
            return Err(refusal(status_of(&failure), text));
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

/// Sends the verb's request, and prints the response as `describe` words it, or for a script.
pub(crate) fn report<T: DeserializeOwned>(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    describe: impl FnOnce(&T) -> String,
) -> Result<T, Failure> {
    let (body, json) = parse(fetch(shell, verb, matches)?)?;
    print(shell, verb, &json, &describe(&body))?;
    Ok(body)
}

/// The body of a response, and its JSON as received.
pub(crate) fn parse<T: DeserializeOwned>(response: ApiResponse) -> Result<(T, String), Failure> {
    let json = response.text()?;
    Ok((serde_json::from_str(&json)?, json))
}

/// Prints `text`, or the response `json` with `--json` and `--quiet`.
pub(crate) fn print(
    shell: &CommandContext,
    verb: &Verb,
    json: &str,
    text: &str,
) -> Result<(), Failure> {
    match shell.output.is_human_readable() {
        true => shell.output.copy(text.as_bytes()),
        false => print_record(shell, verb, json.as_bytes()),
    }
}

/// Like [`print()`], with a table of `rows` instead of a text.
pub(crate) fn print_rows(
    shell: &CommandContext,
    verb: &Verb,
    json: &str,
    rows: &[impl Serialize],
) -> Result<(), Failure> {
    match shell.output.is_human_readable() {
        true => shell
            .output
            .list(serde_json::to_vec(rows)?.as_slice(), verb.columns),
        false => print_record(shell, verb, json.as_bytes()),
    }
}

fn print_record(shell: &CommandContext, verb: &Verb, json: impl Read) -> Result<(), Failure> {
    match verb.quiet {
        Some(field) => shell.output.record_or_field(json, field),
        None => shell.output.record(json),
    }
}

pub(crate) fn send(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    names: ArgLookup,
) -> Result<ApiResponse, Failure> {
    let sent = match verb.form {
        BodySource::Changed(edit) => edit::send(shell, verb, matches, edit),
        BodySource::New | BodySource::Filled(_) => {
            let mut request = to_item(verb.endpoint, names)?.with_extra_time(verb.extra_time);
            request.path += &query(verb.endpoint, matches, &[])?;
            shell.client.execute(&body::attach(request, verb, matches)?)
        }
    };
    sent.map_err(|failure| suggest_escape(failure, names))
}

/// Adds the escaped spelling to an error about a username with `@`, which was taken for a JID.
fn suggest_escape(mut failure: Failure, names: ArgLookup) -> Failure {
    let mut usernames = ["{username}", "/username"].into_iter().filter_map(names);
    if let Some(name) = usernames.find(|name| name.contains('@'))
        && let Some(Refusal { status, text, .. }) = failure.downcast_mut()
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
    let mut pages = verb.endpoint.page_parameters();
    if pages.any(|page| text(matches, &query_id(page.name)).is_some()) && !verb.columns.is_empty() {
        return list_pages(shell, verb, matches);
    }
    let response = send(shell, verb, matches, names)?;
    let done = || {
        let ids = verb.positional();
        let id = ids.iter().rfind(|id| id.starts_with('{')).or(ids.first());
        shell.done(verb.name, &id.and_then(|id| names(id)).unwrap_or_default());
        Ok(())
    };
    if let Some(field) = verb.prints.filter(|_| shell.output.is_human_readable()) {
        return match response.json::<Value>()?[field]
            .as_str()
            .unwrap_or_default()
        {
            "" if !verb.endpoint.is_read() => done(),
            text => shell.output.copy(text.as_bytes()),
        };
    }
    match verb.endpoint.gives {
        ResponseKind::Nothing if verb.many => Ok(()),
        ResponseKind::Nothing => done(),
        ResponseKind::Vcard if response.status() == 204 => {
            Err(refusal(Status::NotFound, "there is no vCard"))
        }
        ResponseKind::Vcard => shell.output.copy(response.reader()),
        _ if verb.columns.is_empty() => print_record(shell, verb, response.reader()),
        _ => shell.output.list(response.reader(), verb.columns),
    }
}

/// Prints a paginated list to its end, or up to `--limit`.
fn list_pages(shell: &CommandContext, verb: &Verb, matches: &ArgMatches) -> Result<(), Failure> {
    let request = from_args(verb.endpoint, matches, &["?limit"])?;
    let limit = matches.get_one::<i64>("?limit");
    let limit = limit.map_or(usize::MAX, |limit| usize::try_from(*limit).unwrap_or(0));
    let mut pages = Pages::open(&shell.client, request, limit)?;
    let printed = shell.output.list(&mut pages, verb.columns);
    pages.finish().and(printed)
}

/// A request to an endpoint without path parameters.
pub(crate) fn to(endpoint: &Endpoint) -> ApiRequest {
    // The server and the client use different versions of `http`, which know the same methods.
    let method: Method = endpoint.method.as_str().parse().unwrap_or_default();
    ApiRequest::new(method, [endpoint.base.path(), endpoint.path].concat())
}

/// A request with the path and the query that the user gave, except for some query parameters.
pub(crate) fn from_args(
    endpoint: &Endpoint,
    matches: &ArgMatches,
    except: &[&str],
) -> Result<ApiRequest, Failure> {
    let mut request = to_item(endpoint, |id| text(matches, id))?;
    request.path += &query(endpoint, matches, except)?;
    Ok(request)
}

/// A request with its path parameters filled in from `names`.
pub(crate) fn to_item(
    endpoint: &Endpoint,
    names: impl Fn(&str) -> Option<String>,
) -> Result<ApiRequest, Failure> {
    let parts = endpoint.path.split('/').skip(1).map(|part| {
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
    let path = format!("{}/{}", endpoint.base.path(), parts.join("/"));
    Ok(ApiRequest {
        path,
        ..to(endpoint)
    })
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
pub(crate) fn query(
    endpoint: &Endpoint,
    matches: &ArgMatches,
    except: &[&str],
) -> Result<String, Failure> {
    let mut query = String::new();
    for parameter in parameters(endpoint) {
        let id = query_id(parameter.name);
        let value = match values(matches, &id)?
            .pop()
            .filter(|_| !except.contains(&id.as_str()))
        {
            None | Some(Value::Bool(false)) => continue,
            Some(Value::String(text)) => encoded(&text),
            Some(other) => other.to_string(),
        };
        query.push(if query.is_empty() { '?' } else { '&' });
        query += &format!("{}={value}", parameter.name);
    }
    Ok(query)
}

/// The last value of an argument, as it was typed.
pub(crate) fn text(matches: &ArgMatches, id: &str) -> Option<String> {
    texts(matches, id).pop()
}

/// All values of an argument, as they were typed.
pub(crate) fn texts(matches: &ArgMatches, id: &str) -> Vec<String> {
    let get = |id: &str| matches.try_get_raw(id).ok().flatten();
    let all = get(id)
        .or_else(|| get(&alternative_id(id)))
        .into_iter()
        .flatten();
    all.map(|text| text.to_string_lossy().into_owned())
        .collect()
}

/// All values of an argument in JSON. A file stands for the secret in it.
pub(crate) fn values(matches: &ArgMatches, id: &str) -> Result<Vec<Value>, Failure> {
    fn of<T: Clone + Into<Value> + Send + Sync + 'static>(
        matches: &ArgMatches,
        id: &str,
    ) -> Option<Vec<Value>> {
        let all = matches.try_get_many::<T>(id).ok()??;
        Some(all.cloned().map(Into::into).collect())
    }
    if let Ok(Some(file)) = matches.try_get_one::<PathBuf>(id) {
        return Ok(vec![prompt::password_from_file(file)?.into()]);
    }
    let types = [of::<String>, of::<bool>, of::<i64>, of::<u64>, of::<Value>];
    let parsed = types.iter().find_map(|of| of(matches, id));
    Ok(parsed.unwrap_or_else(|| texts(matches, id).into_iter().map(Value::from).collect()))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_rest::handlers::users;

    use super::*;

    #[test]
    fn any_name_is_encoded_as_one_path_segment() {
        let named = |name: &str| {
            let request = to_item(&users::DELETE, |_| Some(name.to_owned()));
            request.ok().map(|request| request.path)
        };
        let users = "/plugins/restapi/v1/users/";
        assert_eq!(named("ann@x.org"), Some(format!("{users}ann@x.org")));
        assert_eq!(named("a/b?c%"), Some(format!("{users}a%2Fb%3Fc%25")));
        assert_eq!(named(".."), Some(format!("{users}%2E%2E")));
        assert_eq!(named(""), None);
        assert!(to_item(&users::LIST, |_| None).is_ok());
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
}

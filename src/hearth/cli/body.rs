//! Builds the body of a request from a command's options and its `--file`.

use std::path::PathBuf;

use clap::ArgMatches;
use hearth_base::groupjid;
use hearth_base::jid::Domain;
use hearth_rest::entities::read_partial;
use hearth_rest::routes::RequestKind;
use hearth_service::patch::merge;
use serde_json::{Value, json};

use super::arguments::FILE;
use super::client::{ApiRequest, Body};
use super::failure::warn;
use super::request::{texts, values};
use super::verb::{BodySource, JsonObject, Verb};
use super::{Failure, Status, prompt, refusal};

const PROPERTIES: &str = "properties";
/// The lists of a room that name groups.
const GROUP_LISTS: [&str; 4] = [
    "ownerGroups",
    "adminGroups",
    "memberGroups",
    "outcastGroups",
];

/// The file of `--file`, as it was read.
pub(crate) struct EntityFile {
    path: PathBuf,
    bytes: Vec<u8>,
}

impl EntityFile {
    pub(crate) fn read(matches: &ArgMatches) -> Result<Option<Self>, Failure> {
        let Ok(Some(path)) = matches.try_get_one::<PathBuf>(FILE) else {
            return Ok(None);
        };
        Ok(Some(Self {
            bytes: prompt::read(path)?,
            path: path.clone(),
        }))
    }

    /// The fields that it sets, with a warning for each that the API would ignore. `None` if it lists several items.
    pub(crate) fn fields(&self, verb: &Verb) -> Result<Option<JsonObject>, Failure> {
        let (RequestKind::Entity(name) | RequestKind::Bulk(name)) = verb.endpoint.takes else {
            return Ok(None);
        };
        let Some(partial) = read_partial(name, &self.bytes) else {
            return Ok(None);
        };
        let partial = partial.map_err(|error| format!("{}: {error}", self.path.display()))?;

        let is_list =
            partial.fields.is_empty() && matches!(verb.endpoint.takes, RequestKind::Bulk(_));
        if is_list {
            return Ok(None);
        }
        for name in &partial.unknown {
            warn(&format!(
                "{}: the unknown field {name} is ignored",
                self.path.display()
            ));
        }
        Ok(Some(partial.fields))
    }
}

/// Adds the body of a verb that is not an edit.
pub(crate) fn attach(
    request: ApiRequest,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<ApiRequest, Failure> {
    let file = EntityFile::read(matches)?;
    let has_options = verb
        .fields()
        .iter()
        .any(|field| matches.contains_id(&field.id));
    if let Some(file) = file.as_ref().filter(|_| !has_options) {
        // Only for its warnings: the node reads more forms, and reports the errors.
        let _ = file.fields(verb);
        let body = Some(Body::of(file.bytes.clone()));
        return Ok(ApiRequest { body, ..request });
    }

    let fields = fields(verb, matches, file.as_ref())?;
    Ok(match verb.endpoint.takes {
        RequestKind::Nothing => request,
        // `{}` would lack the required fields of an optional body.
        RequestKind::Json {
            is_required: false,
            body,
        } if fields.is_empty() && body.schema().get("required").is_some() => {
            request.json(&Value::Null)
        }
        _ => request.json(&fields.into()),
    })
}

/// The fields of a body: the options, on top of the file or else of the verb's defaults.
pub(crate) fn fields(
    verb: &Verb,
    matches: &ArgMatches,
    file: Option<&EntityFile>,
) -> Result<JsonObject, Failure> {
    let base = match (file, verb.form) {
        (Some(file), _) => file.fields(verb)?.ok_or_else(|| {
            refusal(Status::Usage, "a name and options apply to one item, but --file has a list; put them into the file")
        })?,
        (None, BodySource::Filled(json)) => serde_json::from_str(json)?,
        (None, _) => JsonObject::new(),
    };

    let changes = changes(verb, matches)?;
    if file.is_some() {
        warn_of_overrides(&base, &changes);
    }
    Ok(merged(base, &changes))
}

/// Objects and properties are merged, but any other value of the command line replaces that of the file.
pub(crate) fn warn_of_overrides(file: &JsonObject, changes: &JsonObject) {
    for (name, change) in changes.iter().filter(|(_, change)| !change.is_object()) {
        if file.get(name).is_some_and(|value| value != change) {
            warn(&format!("the command line overrides {name} of --file"));
        }
    }
}

/// The fields that the options set, as a merge patch. It has no others, because an older node refuses those that it does
/// not know.
pub(crate) fn changes(verb: &Verb, matches: &ArgMatches) -> Result<JsonObject, Failure> {
    let mut changes = JsonObject::new();
    if let Some(prepare) = verb.prepare {
        prepare(&mut changes, matches)?;
    }

    for field in verb.fields() {
        let mut values = values(matches, &field.id)?;
        let Some(last) = values.last().cloned() else {
            continue;
        };

        *slot(&mut changes, &field.id) = match field.is_list() {
            false => last,
            true if field.id == "/properties" => property_changes(&texts(matches, &field.id)),
            true => {
                values.retain(|item| item != "" || !verb.takes_entity());
                values.into()
            }
        };
    }
    Ok(changes)
}

/// Merges `changes` into a body of `POST` or `PUT`.
pub(crate) fn merged(mut body: JsonObject, changes: &JsonObject) -> JsonObject {
    for (name, change) in changes {
        match body.get_mut(name) {
            _ if name == PROPERTIES => {
                drop(body.insert(name.clone(), merged_properties(body.get(name), change)))
            }
            Some(old) => merge(old, change),
            None => drop(body.insert(name.clone(), change.clone())),
        }
    }
    body
}

/// Such a body lists the properties of a user as pairs.
fn merged_properties(pairs: Option<&Value>, changes: &Value) -> Value {
    let pairs = pairs.and_then(Value::as_array).into_iter().flatten();
    let mut by_key = Value::from_iter(pairs.map(|pair| {
        (
            pair["key"].as_str().unwrap_or_default(),
            pair["value"].clone(),
        )
    }));
    merge(&mut by_key, changes);

    let all = by_key.as_object().into_iter().flatten();
    all.map(|(key, value)| json!({ "key": key, "value": value }))
        .collect()
}

/// `KEY=VALUE` sets a property, and a bare key removes it.
fn property_changes(typed: &[String]) -> Value {
    let changes = typed.iter().map(|change| match change.split_once('=') {
        Some((key, value)) => (key, Value::from(value)),
        None => (change.as_str(), Value::Null),
    });
    changes.collect()
}

/// Replaces the names of groups in a room with their JIDs. A node of release 0.7 would store an unknown name as a user.
pub(crate) fn require_groups(room: &mut JsonObject) {
    let lists = room
        .iter_mut()
        .filter(|(name, _)| GROUP_LISTS.contains(&name.as_str()));
    for entry in lists.filter_map(|(_, list)| list.as_array_mut()).flatten() {
        // The domain of such a JID has no meaning.
        if let Some(name) = entry.as_str().filter(|name| !name.contains('@')) {
            *entry = groupjid::encode(name, &Domain::localhost())
                .to_string()
                .into();
        }
    }
}

/// The value at a JSON pointer, which is created if necessary.
fn slot<'b>(body: &'b mut JsonObject, pointer: &str) -> &'b mut Value {
    let mut names = pointer.split('/').skip(1);
    let first = body.entry(names.next().unwrap_or_default());
    names.fold(first.or_insert(Value::Null), |outer, name| {
        if !outer.is_object() {
            *outer = JsonObject::new().into();
        }
        &mut outer[name]
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_are_changed_one_by_one() {
        let existing = json!([{"key": "a", "value": "1"}, {"key": "b", "value": "2"}]);
        let changes = property_changes(&["a=x=y", "b", "c="].map(String::from));

        assert_eq!(
            merged_properties(Some(&existing), &changes),
            json!([{"key": "a", "value": "x=y"}, {"key": "c", "value": ""}])
        );
    }
}

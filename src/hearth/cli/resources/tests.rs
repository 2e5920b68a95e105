//! Checks the commands against the endpoints of the API.

use clap::{Arg, Args, Command, ValueEnum};
use hearth_rest::handlers as api;
use hearth_rest::routes::{Base, Endpoint, ResponseKind};
use serde_json::Value;

use super::RESOURCES;
use crate::cli::arguments::query_id;
use crate::cli::commands::health::Part;
use crate::cli::connect_options::ConnectOptions;
use crate::cli::fields::{entity_schema, request_fields};
use crate::cli::verb::{BodySource, Verb};

/// The endpoints of the commands that are not verbs. `hearth api` fetches the OpenAPI documents.
static OTHERS: &[&Endpoint] = &[
    &api::backup::READ,
    &api::backup::RECORD,
    &api::backup::RECORD_FAILURE,
    &api::backup::EXPORT,
    &api::backup_followers::LOG,
    &api::backup_followers::FILE,
    &api::backup_followers::LIST,
    &api::backup_followers::REPORT,
    &api::backup_followers::RETIRE,
    &api::undelete::SUBMIT,
    &api::import::SUBMIT,
    &api::feed::READ,
    &api::manifest::READ,
    &api::manifest::APPLY,
    &api::manifest::DIFF,
    &api::properties::GET_STORED,
    &api::shared_groups::DELETE,
    &api::rooms::documents::LIST,
    &api::rooms::documents::DELETE,
    &api::permissions::WHOAMI,
    &api::health::LIVENESS,
    &api::health::READINESS,
    &api::documents::OPENFIRE_JSON,
    &api::documents::OPENFIRE_YAML,
    &api::documents::HEARTH_JSON,
    &api::documents::HEARTH_YAML,
];

fn verbs() -> impl Iterator<Item = &'static Verb> {
    RESOURCES.iter().flat_map(|resource| resource.verbs)
}

#[test]
fn every_endpoint_has_its_command() {
    let mut covered = OTHERS.to_vec();
    covered.extend(verbs().flat_map(|verb| verb.also.iter().chain([&verb.endpoint])));
    covered.extend(verbs().filter_map(|verb| match verb.form {
        BodySource::Changed(edit) => edit.patch,
        _ => None,
    }));
    covered.extend(Part::value_variants().iter().map(|part| part.endpoint()));
    for endpoint in Base::ALL.into_iter().flat_map(Base::endpoints) {
        let is_covered = covered.iter().any(|one| std::ptr::eq(*one, endpoint));
        assert!(is_covered, "no command for {endpoint}");
    }
}

#[test]
fn the_arguments_that_a_verb_names_are_in_its_request() {
    for verb in verbs() {
        let (command, endpoint) = (verb.command(), verb.endpoint);
        let overridden = Vec::from_iter(verb.overrides.iter().map(|(id, _)| *id));
        for id in [&overridden, verb.named, verb.node.as_slice()].concat() {
            let exists = command.get_arguments().any(|arg| arg.get_id() == id);
            assert!(exists, "{endpoint} has no {id}");
        }
        for id in [verb.without, verb.only.unwrap_or_default()].concat() {
            let exists = request_fields(endpoint).iter().any(|one| one.is_within(id))
                || endpoint.query().any(|one| query_id(one.name) == id);
            assert!(exists, "{endpoint} has no {id}");
        }
        for field in verb.fields().iter().filter(|field| field.is_list()) {
            let is_parsed = field.schema["items"]["type"] == "string"
                || overridden.contains(&field.id.as_str());
            assert!(is_parsed, "{endpoint}: {} needs a value parser", field.id);
        }
    }
}

/// `path` is as in a column. An empty one stands for a plain string.
fn has_field(schema: &Value, path: &str) -> bool {
    let entity = schema["$ref"].as_str().and_then(|to| to.rsplit('/').next());
    let schema = entity.map_or(schema, |name| entity_schema(name));
    match path.split_once('.') {
        Some((outer, rest)) => has_field(&schema["properties"][outer], rest),
        None if path.is_empty() => schema["type"] == "string",
        None => schema["properties"].get(path).is_some(),
    }
}

#[test]
fn the_fields_that_a_verb_prints_are_in_its_response() {
    for verb in verbs() {
        let schema = match verb.endpoint.gives {
            ResponseKind::Entity(name) => entity_schema(name).clone(),
            ResponseKind::Json(body) => body.schema(),
            _ => Value::Null,
        };
        for field in verb.prints.iter().chain(&verb.quiet) {
            assert!(has_field(&schema, field), "{}: {field}", verb.endpoint);
        }
        let fields = schema["properties"].as_object().into_iter().flatten();
        let mut lists = fields.map(|(_, list)| list).chain([&schema]);
        let has_columns = |list: &Value| {
            verb.columns
                .iter()
                .all(|(_, path)| has_field(&list["items"], path))
        };
        assert!(
            lists.any(has_columns),
            "{}: {:?}",
            verb.endpoint,
            verb.columns
        );
    }
}

#[test]
fn all_command_definitions_are_valid() {
    for resource in RESOURCES {
        resource.command().debug_assert();
    }
}

/// clap would merge such an argument with the global option, and the command would go elsewhere.
#[test]
fn no_argument_has_the_id_of_a_connection_option() {
    let connection = ConnectOptions::augment_args(Command::new("connection"));
    for verb in verbs() {
        let command = verb.command();
        for option in connection.get_arguments() {
            let mut ids = command.get_arguments().map(Arg::get_id);
            assert!(
                ids.all(|id| id != option.get_id()),
                "{}: {}",
                verb.name,
                option.get_id()
            );
        }
    }
}

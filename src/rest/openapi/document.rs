//! Builds an OpenAPI document from the endpoints, the entity descriptions and the reference
//! texts.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::context::Context;
use super::operation::operation;
use super::{headers, security, userservice};
use crate::auth::Kinds;
use crate::entities::{self, Admins, Entity, ErrorBody, Members, Outcasts, Owners};
use crate::error::ErrorKind;
use crate::routes::{Base, Route};

/// Client generators for Java, Python and other languages support this version, and few support a
/// newer one.
const VERSION: &str = "3.0.3";

/// Builds the document of one API.
pub(crate) struct DocumentBuilder {
    context: Context,
}

impl DocumentBuilder {
    pub(crate) fn new(base: Base, kinds: Kinds) -> Self {
        let context = Context::new(base, kinds);
        Self { context }
    }

    /// The title, the server URL, and the prefix of all paths.
    const fn names(&self) -> [&'static str; 3] {
        match self.context.base {
            // Clients generated from Openfire's document expect this server URL.
            Base::Openfire => ["Openfire REST API", "/plugins", "/restapi/v1"],
            Base::Hearth => ["Hearth API", "/hearth/v1", ""],
        }
    }

    /// The document does not describe itself.
    fn routes(&self) -> impl Iterator<Item = &'static Route> + use<> {
        let routes = self.context.base.routes();
        routes.filter(|route| !route.path.starts_with("/openapi."))
    }

    pub(crate) fn document(&self) -> Value {
        let [title, server, _] = self.names();
        let paths = self.paths(); // first, because it collects the schemas
        json!({
            "openapi": VERSION,
            "info": {
                "title": title,
                "version": hearth_base::version::VERSION,
                "description": self.context.about(&format!("# {title}")),
            },
            "servers": [{ "url": server }],
            "tags": self.tags(),
            "paths": paths,
            "components": {
                "schemas": self.components(),
                "headers": headers::components(),
                "securitySchemes": security::schemes(self.context.kinds),
            },
        })
    }

    fn tags(&self) -> Vec<Value> {
        let endpoints = self.routes().flat_map(|route| &route.endpoints);
        let headings: BTreeSet<&str> = endpoints
            .map(|endpoint| endpoint.section.heading)
            .chain((self.context.base == Base::Openfire).then_some(userservice::TAG))
            .collect();
        let tag =
            |name| json!({ "name": name, "description": self.context.about(&format!("# {name}")) });
        headings.into_iter().map(tag).collect()
    }

    fn paths(&self) -> Map<String, Value> {
        let [_, _, prefix] = self.names();
        let operations = |route: &'static Route| {
            let operations = route.endpoints.iter().map(|endpoint| {
                let method = endpoint.method.as_str().to_lowercase();
                (method, operation(&self.context, endpoint))
            });
            let operations: Map<_, _> = operations.collect();
            (format!("{prefix}{}", route.path), operations.into())
        };
        let old = (self.context.base == Base::Openfire).then(|| userservice::path(&self.context));
        self.routes().map(operations).chain(old).collect()
    }

    fn components(&self) -> Map<String, Value> {
        let schemas = match self.context.base {
            Base::Openfire => entities::schemas(),
            Base::Hearth => entities::own_schemas(),
        };
        let described = |(name, schema)| (str::to_owned(name), self.described(name, schema));
        let entities = schemas.into_iter().map(described);
        entities.chain(self.context.schemas.take()).collect()
    }

    /// Adds the reference text and the field examples to a schema.
    fn described(&self, name: &str, mut schema: Value) -> Value {
        if name == "User" {
            schema["properties"]["password"]["writeOnly"] = true.into(); // never in a response
        }
        if name == Members::NAME {
            add_other_affiliations(&mut schema);
        }
        let text = self.context.text(&format!("## {name}"));
        let errors = (name == ErrorBody::NAME).then(error_table);
        for more in text.map(|text| &text.about).into_iter().chain(&errors) {
            let what = schema["description"].as_str().unwrap_or_default();
            schema["description"] = format!("{what}\n\n{more}").trim().into();
        }
        let examples = text.and_then(|text| text.example.as_ref()?.as_object());
        for (field, example) in examples.into_iter().flatten() {
            schema["properties"][field]["example"] = example.clone();
        }
        schema
    }
}

/// The catalogue of errors, in Markdown.
fn error_table() -> String {
    let mut table =
        "| Status | `exception` | Meaning | Default `message` |\n| --- | --- | --- | --- |\n"
            .to_owned();
    for kind in ErrorKind::ALL {
        let (status, exception) = (kind.status().as_u16(), kind.exception());
        let (meaning, message) = (kind.meaning(), kind.default_message());
        table += &format!("| {status} | `{exception}` | {meaning} | `{message}` |\n");
    }
    table
}

/// One path serves all four affiliation lists of a room, and generated clients know its body as
/// `Members`. So that schema also has the fields of the other three.
fn add_other_affiliations(members: &mut Value) {
    members["description"] =
        "The users and groups with one affiliation. The field, and the XML root \
                              element, are named like the affiliation in the path."
            .into();
    for other in [Owners::schema(), Admins::schema(), Outcasts::schema()] {
        for (name, field) in other["properties"].as_object().into_iter().flatten() {
            members["properties"][name] = field.clone();
        }
    }
}

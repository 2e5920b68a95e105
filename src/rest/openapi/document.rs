//! Builds an OpenAPI document from the routing tables, the entity descriptions and the reference
//! texts.

use std::collections::{BTreeSet, HashMap};

use serde_json::{Map, Value, json};

use super::operation::operation;
use super::reference::{Text, texts};
use super::schemas::Schemas;
use super::{headers, userservice};
use crate::entities::{self, Admins, Entity, Members, Outcasts, Owners};
use crate::routes::{Base, Route};
use crate::server::auth::Kinds;

/// Client generators for Java, Python and other languages support this version, and few support a
/// newer one.
const VERSION: &str = "3.0.3";
/// The names of the security schemes.
pub const BASIC: &str = "AdminAccount";
pub const SECRET: &str = "SecretKey";

/// The inputs of one document: the API, its credential types and its reference texts.
pub struct DocumentBuilder {
    pub base: Base,
    /// The credentials that are accepted.
    pub kinds: Kinds,
    /// The schemas of the JSON bodies that operations have referred to so far.
    pub schemas: Schemas,
    texts: HashMap<&'static str, Text>,
}

impl DocumentBuilder {
    pub fn new(base: Base, kinds: Kinds) -> Self {
        Self {
            base,
            kinds,
            schemas: Schemas::new(),
            texts: texts(base),
        }
    }

    /// What the reference says under a heading.
    pub fn text(&self, heading: &str) -> Option<&Text> {
        self.texts.get(heading)
    }

    pub fn about(&self, heading: &str) -> &str {
        self.text(heading).map_or("", |text| &text.about)
    }

    /// The title, the server URL, and the prefix of all paths.
    const fn names(&self) -> [&'static str; 3] {
        match self.base {
            // Clients generated from Openfire's document expect this server URL.
            Base::Openfire => ["Openfire REST API", "/plugins", "/restapi/v1"],
            Base::Hearth => ["Hearth API", "/hearth/v1", ""],
        }
    }

    /// The document does not describe itself.
    fn routes(&self) -> impl Iterator<Item = &'static Route> + use<> {
        let routes = self.base.routes();
        routes.filter(|route| !route.path.starts_with("/openapi."))
    }

    pub fn document(&self) -> Value {
        let [title, server, _] = self.names();
        let paths = self.paths(); // first, because it collects the schemas
        json!({
            "openapi": VERSION,
            "info": {
                "title": title,
                "version": hearth_base::version::VERSION,
                "description": self.about(&format!("# {title}")),
            },
            "servers": [{ "url": server }],
            "tags": self.tags(),
            "paths": paths,
            "components": {
                "schemas": self.components(),
                "headers": headers::components(),
                "securitySchemes": schemes(self.kinds),
            },
        })
    }

    fn tags(&self) -> Vec<Value> {
        let endpoints = self.routes().flat_map(|route| route.endpoints);
        let headings: BTreeSet<&str> = endpoints
            .map(|endpoint| endpoint.section.heading)
            .chain((self.base == Base::Openfire).then_some(userservice::TAG))
            .collect();
        let tag = |name| json!({ "name": name, "description": self.about(&format!("# {name}")) });
        headings.into_iter().map(tag).collect()
    }

    fn paths(&self) -> Map<String, Value> {
        let [_, _, prefix] = self.names();
        let operations = |route: &'static Route| {
            let operations = route.endpoints.iter().map(|endpoint| {
                let method = endpoint.method.as_str().to_lowercase();
                (method, operation(self, route, endpoint))
            });
            let operations: Map<_, _> = operations.collect();
            (format!("{prefix}{}", route.path), operations.into())
        };
        let old = (self.base == Base::Openfire).then(|| userservice::path(self));
        self.routes().map(operations).chain(old).collect()
    }

    fn components(&self) -> Map<String, Value> {
        let schemas = match self.base {
            Base::Openfire => entities::schemas(),
            Base::Hearth => entities::own_schemas(),
        };
        let described = |(name, schema)| (str::to_owned(name), self.described(name, schema));
        let entities = schemas.into_iter().map(described);
        entities.chain(self.schemas.take()).collect()
    }

    /// Adds the reference text and the field examples to a schema.
    fn described(&self, name: &str, mut schema: Value) -> Value {
        if name == "User" {
            schema["properties"]["password"]["writeOnly"] = true.into(); // never in a response
        }
        if name == Members::NAME {
            add_other_affiliations(&mut schema);
        }
        let Some(text) = self.text(&format!("## {name}")) else {
            return schema;
        };
        let what = schema["description"].as_str().unwrap_or_default();
        schema["description"] = format!("{what}\n\n{}", text.about).trim().into();
        let examples = text.example.as_ref().and_then(Value::as_object);
        for (field, example) in examples.into_iter().flatten() {
            schema["properties"][field]["example"] = example.clone();
        }
        schema
    }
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

fn schemes(kinds: Kinds) -> Value {
    let mut schemes = json!({});
    if kinds != Kinds::Secret {
        schemes[BASIC] = json!({
            "type": "http",
            "scheme": "basic",
            "description": "Name and password of an administrator; or any name, and an API key as the password",
        });
    }
    if kinds != Kinds::Basic {
        schemes[SECRET] = json!({
            "type": "apiKey",
            "in": "header",
            "name": "Authorization",
            "description": "The shared secret, or an API key",
        });
    }
    schemes
}

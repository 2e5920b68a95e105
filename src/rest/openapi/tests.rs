#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;

use serde_json::Value;

use super::*;
use crate::routes::{Base, Route};

fn document(base: Base, kinds: Kinds) -> Value {
    serde_json::from_str(&render(base, kinds).json).unwrap()
}

/// Openfire's API.
fn value(kinds: Kinds) -> Value {
    document(Base::Openfire, kinds)
}

/// The routes that a document describes. It does not describe itself.
fn routes(base: Base) -> impl Iterator<Item = &'static Route> {
    let routes = base.routes();
    routes.filter(|route| !route.path.starts_with("/openapi."))
}

fn operations(value: &Value) -> Vec<(&String, &String, &Value)> {
    let paths = value["paths"].as_object().unwrap();
    paths
        .iter()
        .flat_map(|(path, item)| {
            item.as_object()
                .unwrap()
                .iter()
                .map(move |(method, operation)| (path, method, operation))
        })
        .collect()
}

#[test]
fn every_route_but_its_own_is_described() {
    for base in Base::ALL {
        let value = document(base, Kinds::Both);
        let server = value["servers"][0]["url"].as_str().unwrap();
        let described: BTreeSet<(String, String)> = operations(&value)
            .into_iter()
            .map(|(path, method, _)| (format!("{server}{path}"), method.clone()))
            .collect();
        let mut served = BTreeSet::new();
        for route in routes(base) {
            for endpoint in &route.endpoints {
                let path = format!("{}{}", base.path(), route.path);
                served.insert((path, endpoint.method.as_str().to_lowercase()));
            }
        }
        if base == Base::Openfire {
            let path = format!("{}/userservice", base.path());
            served.extend(["get", "post"].map(|method| (path.clone(), method.into())));
        }
        assert_eq!(described, served);
    }
}

/// Otherwise a text under a stale heading would silently disappear from the document.
#[test]
fn the_reference_describes_only_existing_sections_and_fields() {
    for base in Base::ALL {
        let value = document(base, Kinds::Both);
        let mut texts = reference::texts(base);
        let mut text = |heading: String| texts.remove(heading.as_str()).unwrap_or_default();
        text("## GET /userservice".into());
        text(format!("# {}", value["info"]["title"].as_str().unwrap()));
        for tag in value["tags"].as_array().unwrap() {
            text(format!("# {}", tag["name"].as_str().unwrap()));
        }
        for (name, schema) in value["components"]["schemas"].as_object().unwrap() {
            let text = text(format!("## {name}"));
            let example = text.example.unwrap_or_default();
            for field in example.as_object().into_iter().flat_map(|all| all.keys()) {
                let kind = &schema["properties"][field]["type"];
                assert!(kind.is_string(), "{name}: {field}");
            }
        }
        assert!(texts.is_empty(), "{:?}", texts.keys());
    }
}

/// A second text under the same heading would hide the first.
#[test]
fn no_heading_of_the_reference_is_repeated() {
    for base in Base::ALL {
        let mut seen = BTreeSet::new();
        for (heading, _) in reference::blocks(base) {
            assert!(seen.insert(heading), "{heading}");
        }
    }
}

/// Otherwise one schema would replace the other, or get a number that depends on the order of routes.
#[test]
fn no_two_schemas_have_the_same_name() {
    let context = context::Context::new(Base::Hearth, Kinds::Both);
    for route in routes(Base::Hearth) {
        for endpoint in &route.endpoints {
            operation::operation(&context, endpoint);
        }
    }
    let entities = crate::entities::own_schemas().into_iter();
    let mut seen: BTreeSet<String> = entities.map(|(name, _)| name.to_owned()).collect();
    for (name, _) in context.schemas.take() {
        assert!(!name.ends_with(|c: char| c.is_ascii_digit()), "{name}");
        assert!(seen.insert(name.clone()), "{name}");
    }
}

#[test]
fn the_document_is_compatible_with_client_generators() {
    let value = value(Kinds::Both);
    assert_eq!(value["openapi"], "3.0.3");
    assert_eq!(value["info"]["title"], "Openfire REST API");
    assert_eq!(value["servers"][0]["url"], "/plugins");
    // Names of components are limited to these characters.
    let plain = |name: &String| name.chars().all(|c| c.is_ascii_alphanumeric());
    let components = value["components"].as_object().unwrap();
    for components in components.values() {
        assert!(components.as_object().unwrap().keys().all(plain));
    }
}

#[test]
fn operations_have_unique_ids_and_refer_to_existing_schemas() {
    for value in Base::ALL.map(|base| document(base, Kinds::Both)) {
        let ids: BTreeSet<&str> = operations(&value)
            .iter()
            .filter_map(|(_, _, operation)| operation["operationId"].as_str())
            .collect();
        assert_eq!(ids.len(), operations(&value).len());
        let text = value.to_string();
        let schemas = value["components"]["schemas"].as_object().unwrap();
        for reference in text.split("#/components/schemas/").skip(1) {
            let name = reference.split('"').next().unwrap();
            assert!(schemas.contains_key(name), "{name}");
        }
    }
}

#[test]
fn security_schemes_match_the_accepted_credentials() {
    let security = |kinds, path: &str| {
        let value = value(kinds);
        let security = &value["paths"][format!("/restapi/v1{path}")]["get"]["security"];
        let names = |scheme: &Value| scheme.as_object().unwrap().keys().next().cloned();
        let security = security.as_array().unwrap().iter().filter_map(names);
        let security: Vec<String> = security.collect();
        let schemes = value["components"]["securitySchemes"].as_object().unwrap();
        assert!(security.iter().all(|name| schemes.contains_key(name)));
        security
    };
    assert_eq!(
        security(Kinds::Both, "/users"),
        ["AdminAccount", "SecretKey"]
    );
    assert_eq!(security(Kinds::Basic, "/users"), ["AdminAccount"]);
    assert_eq!(security(Kinds::Secret, "/users"), ["SecretKey"]);
    assert_eq!(security(Kinds::Both, "/system/liveness"), [""; 0]);
}

#[test]
fn errors_are_described_with_their_body() {
    let value = value(Kinds::Both);
    for (path, method, operation) in operations(&value) {
        if path.ends_with("/userservice") {
            continue; // it has errors of its own
        }
        for (status, response) in operation["responses"].as_object().unwrap() {
            let error = response["content"]["application/json"]["schema"]["$ref"]
                == "#/components/schemas/ErrorBody";
            // The 410 of the change feed and the refusal of a manifest have more fields, and schemas of their own.
            let refuses_manifest =
                method == "post" && path.contains("/manifest") && status.starts_with('4');
            let is_expected =
                status.starts_with(['4', '5']) && status != "410" && !refuses_manifest;
            assert_eq!(error, is_expected, "{method} {path} {status}");
        }
    }
    let put = &value["paths"]["/restapi/v1/system/properties/{propertyKey}"]["put"]["responses"];
    let statuses: Vec<_> = put
        .as_object()
        .unwrap()
        .keys()
        .map(String::as_str)
        .collect();
    assert_eq!(
        statuses,
        [
            "200", "400", "401", "403", "404", "408", "409", "412", "413", "415", "422", "429",
            "500", "503"
        ]
    );
}

#[test]
fn the_page_has_all_its_files_and_no_others() {
    let index = file("", true).unwrap();
    let index = String::from_utf8(index.bytes.into()).unwrap();
    let files = index
        .split(['"', '\''])
        .filter(|text| text.starts_with("swagger-ui"));
    let files: Vec<&str> = files.collect();
    assert_eq!(files, ["swagger-ui.css", "swagger-ui-bundle.js"]);
    for name in files {
        let packed = file(name, true).unwrap();
        assert!(packed.gzipped && packed.bytes.len() > 10_000, "{name}");
        let plain = file(name, false).unwrap();
        assert!(plain.bytes.is_ascii() || std::str::from_utf8(&plain.bytes).is_ok());
    }
    for name in ["nothing", "swagger-ui.js", "../Cargo.toml"] {
        assert!(file(name, true).is_none(), "{name}");
    }
}

#[test]
fn a_204_response_is_described_without_a_body() {
    let value = value(Kinds::Both);
    for (path, method, operation) in operations(&value) {
        let empty = &operation["responses"]["204"];
        assert!(empty["content"].is_null(), "{method} {path}: {empty}");
    }
    assert!(
        !value["paths"]["/restapi/v1/users/{username}/vcard"]["get"]["responses"]["204"].is_null()
    );
}

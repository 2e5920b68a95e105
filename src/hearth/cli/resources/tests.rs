//! Checks that every API endpoint has a command.

use clap::{Arg, Args, Command, ValueEnum};

use super::RESOURCES;
use crate::cli::commands::health::{LIVE, Part, READY};
use crate::cli::commands::{backup, export, import, watch};
use crate::cli::connect_options::ConnectOptions;
use crate::cli::verb::{Base, Target, get};

/// The OpenAPI documents, which are fetched with `hearth api`.
const DOCUMENTS: [Target; 4] = [
    get("/openapi.json"),
    get("/openapi.yaml"),
    get("/openapi.json").own(),
    get("/openapi.yaml").own(),
];

fn covered() -> Vec<Target> {
    let verbs = RESOURCES.iter().flat_map(|resource| resource.verbs);
    let verbs = verbs.flat_map(|verb| std::iter::once(&verb.target).chain(verb.also).copied());
    let health = Part::value_variants().iter().map(|part| get(part.path()));
    verbs
        .chain(health)
        .chain([get(LIVE), get(READY)])
        .chain([
            backup::DOWNLOAD_TARGET,
            backup::RECORD_TARGET,
            backup::FAILURE_TARGET,
            backup::undelete::TARGET,
            export::EXPORT_TARGET,
            import::IMPORT_TARGET,
            watch::CHANGES_TARGET,
        ])
        .chain(DOCUMENTS)
        .collect()
}

#[test]
fn every_endpoint_has_its_command() {
    let covered = covered();
    let mut missing = Vec::new();
    for base in Base::ALL {
        for route in base.routes() {
            for endpoint in route.endpoints {
                let (method, path) = (endpoint.method.as_str(), route.path);
                if !covered
                    .iter()
                    .any(|target| (target.base, target.method, target.path) == (base, method, path))
                {
                    missing.push(format!("{method} {}{path}", base.path()));
                }
            }
        }
    }
    assert!(missing.is_empty(), "no command for {missing:#?}");
}

#[test]
fn every_command_calls_an_endpoint_that_exists() {
    for target in covered() {
        assert!(target.route().is_some(), "{target:?}");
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
    for verb in RESOURCES.iter().flat_map(|resource| resource.verbs) {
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

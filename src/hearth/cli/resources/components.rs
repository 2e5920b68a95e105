//! `hearth component`: external components (XEP-0114).

use clap::ArgMatches;
use hearth_rest::bodies::cluster::ClusterMember;
use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::arguments::secret_file;
use crate::cli::output::sanitize;
use crate::cli::shell::CommandContext;
use crate::cli::verb::{BodySource, ConfirmPolicy, JsonObject, Verb, verb};
use crate::cli::{Failure, Status, prompt, refusal, request};

const SECRET: &str = "/secret";

pub(crate) static COMPONENTS: Resource = Resource {
    name: "component",
    about: "Manage external components (XEP-0114), such as gateways and bots",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List components, with their connection and queue",
        &api::components::LIST,
    )
    .columns(&[
        ("NAME", "name"),
        ("DOMAIN", "domain"),
        ("CONNECTED", "connected"),
        ("NODE", "node"),
        ("QUEUED", "queued"),
    ])
    .run(with_node_names),
    verb("show", "Show a component", &api::components::GET).run(with_node_names),
    verb("create", "Register a component", &api::components::CREATE)
        .named(&["/name"])
        .overrides(&[(SECRET, secret_file)])
        .prepare(prompt_for_secret),
    verb("edit", "Change a component", &api::components::UPDATE)
        .overrides(&[(SECRET, secret_file)])
        .prepare(require_change),
    verb(
        "set-secret",
        "Change the secret of a component, and close its connection",
        &api::components::UPDATE,
    )
    .only(&[SECRET])
    .overrides(&[(SECRET, secret_file)])
    .prepare(prompt_for_secret),
    verb(
        "allow-upload",
        "Let a component upload files",
        &api::components::UPDATE,
    )
    .only(&[])
    .form(BodySource::Filled(r#"{"upload": true}"#)),
    verb(
        "forbid-upload",
        "Stop a component from uploading files",
        &api::components::UPDATE,
    )
    .only(&[])
    .form(BodySource::Filled(r#"{"upload": false}"#)),
    verb(
        "delete",
        "Delete components, and the messages that wait for them",
        &api::components::DELETE,
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
];

fn require_change(_: &mut JsonObject, matches: &ArgMatches) -> Result<(), Failure> {
    if [SECRET, "/upload"].iter().any(|id| matches.contains_id(id)) {
        return Ok(());
    }
    let text = "nothing to change: use --secret-file or --upload";
    Err(refusal(Status::Usage, text))
}

fn prompt_for_secret(body: &mut JsonObject, matches: &ArgMatches) -> Result<(), Failure> {
    if matches.contains_id(SECRET) {
        return Ok(());
    }
    let secret = prompt::password("Secret of the component:", "--secret-file")?;
    if secret != prompt::password("Again:", "--secret-file")? {
        return Err("the secrets do not match".into());
    }
    body.insert("secret".to_owned(), secret.into());
    Ok(())
}

/// A terminal shows the name of a node instead of its UUID, if the caller may list the nodes.
fn with_node_names(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
) -> Result<(), Failure> {
    let mut shell = shell.clone();
    if shell.output.is_for_terminal()
        && let Ok(response) = shell
            .client
            .send(&request::to(&api::cluster::NODES))?
            .success()
    {
        for node in response.json::<Vec<ClusterMember>>()? {
            let name = sanitize(&node.name);
            shell.output.node_names.insert(node.uuid, name);
        }
    }
    request::run(&shell, verb, matches)
}

//! `hearth context`: manages contexts and selects the current one.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::json;

use crate::cli::client::Address;
use crate::cli::context::{Context, Contexts};
use crate::cli::output::Output;
use crate::cli::{Failure, connect_options, prompt};

#[derive(Debug, Args)]
pub(crate) struct Command {
    #[command(subcommand)]
    verb: Verb,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// List the contexts.
    List,
    /// Create or replace a context. Prompts for the API secret, or for the password of --user.
    Create(Create),
    /// Make a context the default.
    Use { name: String },
    /// Show a context without its secrets.
    Show { name: String },
    /// Check that each address of a context responds.
    Test { name: String },
    /// Delete a context.
    Delete { name: String },
}

#[derive(Debug, Args)]
struct Create {
    name: String,
    /// URLs of the nodes or of a load balancer. They are tried in order.
    #[arg(required = true, value_name = "URL")]
    urls: Vec<String>,
    /// Log in as this administrator instead of with the API secret.
    #[arg(long)]
    user: Option<String>,
    /// File with the API secret or the password; - for standard input.
    #[arg(long, value_name = "FILE")]
    secret_file: Option<PathBuf>,
    /// CA certificates (PEM) to trust for HTTPS instead of the system's.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
}

impl Command {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let contexts = Contexts::of_user()?;
        match self.verb {
            Verb::List => list(&contexts, &self.output),
            Verb::Create(create) => create.run(&contexts),
            Verb::Use { name } => contexts.select(&name),
            Verb::Show { name } => {
                let context = contexts.read(&name)?;
                let shown = json!({
                    "name": name,
                    "addresses": context.addresses,
                    "user": context.user,
                    "ca": context.ca,
                });
                self.output.record(shown.to_string().as_bytes())
            }
            Verb::Test { name } => test(&contexts.read(&name)?, &self.output),
            Verb::Delete { name } => contexts.remove(&name),
        }
    }
}

impl Create {
    fn run(self, contexts: &Contexts) -> Result<(), Failure> {
        self.urls
            .iter()
            .try_for_each(|url| Address::parse(url).map(drop))?;
        let secret = match (&self.secret_file, &self.user) {
            (Some(file), _) => prompt::password_from_file(file)?,
            (None, Some(user)) => {
                prompt::password(&format!("Password for {user}:"), "--secret-file")?
            }
            (None, None) => prompt::password("API secret:", "--secret-file")?,
        };
        let (secret, password) = match self.user {
            Some(_) => (None, Some(secret)),
            None => (Some(secret), None),
        };
        let context = Context {
            addresses: self.urls,
            secret,
            user: self.user,
            password,
            ca: self.ca.map(std::path::absolute).transpose()?,
        };
        contexts.write(&self.name, &context)
    }
}

fn list(contexts: &Contexts, output: &Output) -> Result<(), Failure> {
    let in_use = contexts.in_use();
    let mut rows = Vec::new();
    for name in contexts.names()? {
        let context = contexts.read(&name)?;
        rows.push(json!({
            "name": name,
            "inUse": in_use.as_deref() == Some(&name),
            "addresses": context.addresses,
        }));
    }
    let rows = serde_json::Value::Array(rows).to_string();
    let columns = [
        ("CONTEXT", "name"),
        ("CURRENT", "inUse"),
        ("ADDRESSES", "addresses"),
    ];
    output.list(rows.as_bytes(), &columns)
}

/// Fails if no address responds.
fn test(context: &Context, output: &Output) -> Result<(), Failure> {
    let mut rows = Vec::new();
    let mut failed = None;
    let mut any_responded = false;
    // Scripts compare the value in the JSON output.
    let ok = if output.is_human_readable() {
        "ok"
    } else {
        "good"
    };
    for address in &context.addresses {
        let one = Context {
            addresses: vec![address.clone()],
            ..context.clone()
        };
        let response = connect_options::connect(&one)?.get("/hearth/v1/cluster/nodes");
        any_responded |= response.is_ok();

        let status = match response {
            Ok(_) => ok.to_owned(),
            Err(error) => {
                let message = error.to_string();
                failed = Some(error);
                message
            }
        };
        rows.push(json!({ "address": address, "answer": status }));
    }

    let rows = serde_json::Value::Array(rows).to_string();
    output.list(
        rows.as_bytes(),
        &[("ADDRESS", "address"), ("STATUS", "answer")],
    )?;
    match failed {
        Some(error) if !any_responded => Err(error),
        _ => Ok(()),
    }
}

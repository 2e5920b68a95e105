//! The Openfire that the environment names, checked before the benchmark creates anything there.

use cluster_tests::rest::{BASE, Client};
use measurement::process_tree::ProcessTree;

use super::api::Api;

pub(super) const ITERATIONS_PROPERTY: &str = "sasl.scram-sha-1.iteration-count";

pub(super) struct Openfire {
    pub api: Api,
    /// The JVM, if it runs on this machine.
    pub process: Option<ProcessTree>,
    pub database: Option<ProcessTree>,
    /// The PBKDF2 iterations for a new password.
    pub iterations: u32,
}

impl Openfire {
    pub(super) fn from_environment() -> Result<Self, String> {
        let url = variable("OPENFIRE_URL").ok_or(
            "OPENFIRE_URL is not set. Start an Openfire with the REST API plugin, and set it to the URL of \
             the admin console, such as http://127.0.0.1:9090. See docs/design/benchmarks-openfire.md",
        )?;
        let address = address_of(&url)?;
        let secret = variable("OPENFIRE_SECRET")
            .ok_or("OPENFIRE_SECRET is not set. Set it to the secret key of the REST API plugin")?;

        let process = process_in("OPENFIRE_PID")?;
        let database = process_in("OPENFIRE_DATABASE_PID")?;
        if process.is_none() && database.is_some() {
            return Err("OPENFIRE_DATABASE_PID needs OPENFIRE_PID. Set both or neither".into());
        }

        let client = Client::new(&address)
            .header("Authorization", &secret)
            .json();
        let domain = property(&client, &url, "xmpp.domain")?;
        let iterations = property(&client, &url, ITERATIONS_PROPERTY)?;
        let iterations = iterations
            .parse()
            .map_err(|_| format!("{ITERATIONS_PROPERTY} is {iterations:?}, not a number"))?;

        let api = Api {
            addresses: vec![address],
            secret,
            domain,
            processes: process.into_iter().chain(database).collect(),
        };
        Ok(Self {
            api,
            process,
            database,
            iterations,
        })
    }

    /// Says what the results cover, given the processes that are known.
    pub(super) fn scope(&self) -> &'static str {
        match (self.process, self.database) {
            (Some(_), Some(_)) => "CPU time per request: Openfire and its database over Hearth",
            (Some(_), None) => {
                "CPU time per request: Openfire over Hearth. Set OPENFIRE_DATABASE_PID to include an external database"
            }
            (None, _) => {
                "Rates only: Hearth over Openfire. For CPU time and memory, run Openfire on this machine and set OPENFIRE_PID"
            }
        }
    }
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// `host:port` from the URL of the admin console or of the API.
fn address_of(url: &str) -> Result<String, String> {
    let origin = url.trim_end_matches('/').trim_end_matches(BASE);
    let authority = origin
        .strip_prefix("http://")
        .filter(|authority| !authority.contains(['/', '@']))
        .ok_or_else(|| {
            format!("OPENFIRE_URL is {url}, but must be http://HOST:PORT, without TLS")
        })?;

    if authority.contains(':') && !authority.ends_with(']') {
        Ok(authority.to_owned())
    } else {
        Ok(format!("{authority}:80"))
    }
}

fn process_in(name: &str) -> Result<Option<ProcessTree>, String> {
    let Some(pid) = variable(name) else {
        return Ok(None);
    };

    let process = pid.trim().parse().ok().and_then(ProcessTree::of);
    process
        .map(Some)
        .ok_or_else(|| format!("{name} is {pid:?}, which is not a process on this machine"))
}

fn property(client: &Client, url: &str, key: &str) -> Result<String, String> {
    let target = format!("{BASE}/system/properties/{key}");
    let response = client
        .try_absolute("GET", &target, None)
        .map_err(|error| format!("{url} does not respond: {error}"))?;

    match response.status {
        200 => {}
        401 => {
            return Err(format!(
                "{url} refuses OPENFIRE_SECRET. Check it, and that plugin.restapi.httpAuth is \"secret\""
            ));
        }
        status => {
            return Err(format!(
                "{url} responds to GET {target} with {status}. Check that the REST API plugin is installed, and that \
                 plugin.restapi.enabled and adminConsole.access.allow-wildcards-in-excludes are true"
            ));
        }
    }

    let entity: serde_json::Value = serde_json::from_slice(&response.body).unwrap_or_default();
    let value = entity["value"].as_str().map(str::to_owned);
    value.ok_or_else(|| format!("{url} responds to GET {target}, but not with a system property"))
}

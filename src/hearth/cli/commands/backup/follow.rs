//! `hearth backup follow`: keeps an archive of a cluster, which it reads through the API.

use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use clap::Args;
use hearth_backup::{Cluster, Follower, FollowerOptions, Target};
use hearth_base::clock::DAY;
use hearth_raft::backup::LogBatch;
use hearth_rest::bodies::backup_followers::FollowerPosition;
use hearth_rest::error::ErrorKind;
use hearth_rest::handlers as api;
use hearth_service::backup::followers::MAX_TARGET_CHARS;
use hearth_state::files::FileHash;
use hearth_state::nodes::FollowerReport;
use uuid::Uuid;

use crate::cli::client::{ApiRequest, ApiResponse, Client};
use crate::cli::connect_options::ConnectOptions;
use crate::cli::failure::{is_error, status_of};
use crate::cli::output::sanitize;
use crate::cli::{Failure, Status, refusal, request};

/// After this time, a node counts as frozen, and the next is asked.
const POLL_TIMEOUT: Duration = Duration::from_secs(15);
/// How often each address is asked before the cluster is believed to lack something. Behind a load balancer, each
/// request can reach another node.
const ATTEMPTS_PER_ADDRESS: usize = 6;
/// A batch is about 2 MiB and one log entry.
const BATCH_BYTES_MAX: u64 = 1 << 30;

/// Keep a continuous backup of a cluster, from which `hearth restore` can restore any moment.
///
/// It runs until it is stopped, on any machine, and needs only an API key with the scope backup:read.
/// It stores a base backup every day, and the log entries and uploaded files in between. It retries
/// after any failure, and continues where it left off after a restart.
///
/// For S3, set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the machine or the pod a role.
/// Set AWS_REGION, AWS_ENDPOINT_URL, AWS_SESSION_TOKEN and AWS_CA_BUNDLE as needed.
#[derive(Args, Debug)]
pub(super) struct Follow {
    /// A directory, or s3://bucket/prefix.
    #[arg(value_name = "TARGET")]
    target: PathBuf,
    /// Encrypt the archive to this age public key; can be repeated.
    #[arg(long, value_name = "KEY")]
    recipient: Vec<String>,
    /// Delete what is not needed to restore the last DAYS days [default: delete nothing].
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u32).range(..=36_500))]
    keep_days: Option<u32>,
    /// How often to store new writes. Each time makes one file.
    #[arg(long, value_name = "SECONDS", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=60))]
    interval: u64,
    #[command(flatten)]
    connection: ConnectOptions,
}

impl Follow {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let recipients = super::recipients(&self.recipient)?;
        let target = Target::open(&self.target)
            .map_err(|error| refusal(Status::Usage, error.to_string()))?;
        let cluster = Nodes {
            clients: self.connection.client()?.each_node(),
            preferred: AtomicUsize::new(0),
        };

        // Waiting helps with an outage, but not with a wrong key.
        if let Err(error) = cluster.read_log(None)
            && status_of(&error) == Status::NotAllowed
        {
            return Err(error);
        }

        let options = FollowerOptions {
            label: label(&target),
            target,
            recipients,
            keep: self.keep_days.map(|days| DAY * days),
        };
        Follower::new(Arc::new(cluster), options).run(Duration::from_secs(self.interval))
    }
}

/// Where an operator finds the archive.
fn label(target: &Target) -> String {
    let label = match target.is_local() {
        true => format!("{}:{target}", crate::node::host_name()),
        false => target.to_string(),
    };
    label
        .chars()
        .filter(|c| !c.is_control())
        .take(MAX_TARGET_CHARS)
        .collect()
}

/// The addresses of the cluster.
struct Nodes {
    clients: Vec<Client>,
    /// The one that answered last.
    preferred: AtomicUsize,
}

impl Nodes {
    /// Returns the first successful response, or `None` if every node that answers lacks what was asked for.
    fn ask(&self, request: &ApiRequest) -> Result<Option<ApiResponse>, Failure> {
        let preferred = self.preferred.load(Ordering::Relaxed);
        let mut is_lacking = false;
        let mut failure = None;

        for at in (0..self.clients.len()).map(|offset| (preferred + offset) % self.clients.len()) {
            for _ in 0..ATTEMPTS_PER_ADDRESS {
                match self.clients[at]
                    .send(request)
                    .and_then(ApiResponse::success)
                {
                    Ok(response) => {
                        self.preferred.store(at, Ordering::Relaxed);
                        return Ok(Some(response));
                    }
                    Err(error) if is_error(&error, ErrorKind::Gone) => is_lacking = true,
                    Err(error) => {
                        failure = Some(error);
                        break;
                    }
                }
            }
        }

        match failure {
            Some(failure) if !is_lacking => Err(failure),
            _ => Ok(None),
        }
    }

    fn execute(&self, request: &ApiRequest) -> Result<ApiResponse, Failure> {
        let response = self.ask(request)?;
        response.ok_or_else(|| "the node has refused the request".into())
    }
}

impl Cluster for Nodes {
    fn read_log(&self, after: Option<(Uuid, u64)>) -> Result<Option<LogBatch>, Failure> {
        let mut request = request::to(&api::backup_followers::LOG).with_timeout(POLL_TIMEOUT);
        if let Some((cluster, index)) = after {
            request = request.with(&format!("after={cluster}:{index}"));
        }
        let Some(response) = self.ask(&request)? else {
            return Ok(None);
        };

        let mut bytes = Vec::new();
        response
            .reader()
            .take(BATCH_BYTES_MAX)
            .read_to_end(&mut bytes)?;
        Ok(Some(LogBatch::decode(&bytes)?))
    }

    fn read_file(&self, hash: FileHash) -> Result<Option<Box<dyn Read>>, Failure> {
        let request = request::to_item(&api::backup_followers::FILE, |_| Some(hash.to_string()))?;
        let response = self.ask(&request)?;
        Ok(response.map(|response| Box::new(response.reader()) as _))
    }

    fn read_backup(&self) -> Result<Box<dyn Read + Send>, Failure> {
        Ok(Box::new(
            self.execute(&request::to(&api::backup::READ))?.reader(),
        ))
    }

    fn record_backup(&self, is_complete: bool) -> Result<(), Failure> {
        let endpoint = match is_complete {
            true => &api::backup::RECORD,
            false => &api::backup::RECORD_FAILURE,
        };
        self.execute(&request::to(endpoint)).map(drop)
    }

    fn report(&self, cluster: Uuid, report: &FollowerReport) -> Result<(), Failure> {
        let position = FollowerPosition {
            cluster: cluster.to_string(),
            target: report.target.clone(),
            archived_index: report.archived,
            error: report.error.clone(),
        };

        let request =
            request::to_item(&api::backup_followers::REPORT, |_| Some(report.id.clone()))?;
        let request = request
            .json(&serde_json::to_value(position)?)
            .with_timeout(POLL_TIMEOUT);
        self.execute(&request).map(drop)
    }

    fn say(&self, text: &str) {
        let _ = writeln!(io::stderr(), "hearth: {}", sanitize(text)); // a closed log must not stop the backup
    }
}

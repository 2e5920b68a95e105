//! Sends a manifest, and says in which lines its errors are.

use std::time::Duration;

use hearth_rest::bodies::manifest::{ItemProblem, ItemProblems};
use hearth_rest::error::ErrorKind;
use hearth_service::manifest::ChangeReport;
use ureq::http::header;

use super::body::Body;
use super::report_errors;
use crate::cli::client::{ApiRequest, ApiResponse, Client};
use crate::cli::{Failure, Status};

/// How often a request is sent while its API key is at its rate limit.
const ATTEMPTS_WHILE_LIMITED: usize = 10;
/// Pruning can take long however small the manifest is.
const EXTRA_TIME: Duration = Duration::from_secs(120);

pub(super) fn send(
    client: &Client,
    request: &ApiRequest,
    body: &Body,
) -> Result<ChangeReport, Failure> {
    let request = request.clone().json(&body.json).with_extra_time(EXTRA_TIME);

    let response = within_rate_limit(client, &request)?;
    let status = response.status();
    if status == 200 {
        return Ok(serde_json::from_reader(std::io::BufReader::new(
            response.reader(),
        ))?);
    }

    let text = response.text()?;
    if let Ok(ItemProblems {
        errors,
        error_count,
    }) = serde_json::from_str(&text)
    {
        let lines = Vec::from_iter(errors.iter().map(|problem| describe(problem, body)));
        report_errors(
            &lines,
            error_count,
            errors.first().map_or(Status::Failed, exit_status),
        )?;
    }
    Err(ApiResponse::failure(status, &text))
}

/// Waits for as long as a rate limit asks.
fn within_rate_limit(client: &Client, request: &ApiRequest) -> Result<ApiResponse, Failure> {
    for _ in 1..ATTEMPTS_WHILE_LIMITED {
        let response = client.send(request)?;
        let pause = response
            .header(header::RETRY_AFTER)
            .and_then(|seconds| seconds.parse().ok());

        match pause.filter(|_| response.status() == 429) {
            Some(seconds) => std::thread::sleep(Duration::from_secs(seconds)),
            None => return Ok(response),
        }
    }
    client.send(request)
}

fn describe(problem: &ItemProblem, body: &Body) -> String {
    let ItemProblem {
        item,
        path,
        message,
        ..
    } = problem;

    match body.sources.get(item) {
        Some(declared) => format!(
            "{}: {}: {message}",
            declared.location_of(path, message),
            declared.label(item.kind)
        ),
        None => format!("{}: {message}", super::print::label(item.kind, &item.name)),
    }
}

/// A reference to an item that is missing is a mistake in the manifest, like any other.
fn exit_status(problem: &ItemProblem) -> Status {
    let references = [
        ErrorKind::GroupNotFound,
        ErrorKind::ServiceNotFound,
        ErrorKind::RoomNotFound,
        ErrorKind::UserNotFound,
    ];

    match references
        .iter()
        .any(|kind| kind.exception() == problem.exception)
    {
        true => Status::Failed,
        false => Status::of_http(problem.status),
    }
}

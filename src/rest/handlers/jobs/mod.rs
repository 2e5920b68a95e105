//! Bulk jobs, which run many requests from one upload: `/hearth/v1/jobs`.

mod errors;
mod lines;
mod transcoder;
mod upload;

use std::sync::Arc;

use actix_web::http::StatusCode;
use hearth_http::reading::BodyError;
use hearth_service::ServiceError;
use hearth_service::csv_import::WRITE_USERS;
use hearth_service::jobs::{JobUpload, UploadDigest, is_visible};
use hearth_state::jobs::{Failure, Job, Line, Phase};
use hearth_state::{Refusal, State};
use tokio::time::sleep;
use upload::{Upload, UploadError};

use super::csv_import;
use crate::bodies::DateTime;
use crate::bodies::import::CsvParsing;
use crate::bodies::jobs as body;
use crate::bodies::jobs::{CsvJobReport, JobFailure, JobFailures, JobState, Jobs, SubmittedJob};
use crate::request::error::{ApiError, Result, map};
use crate::request::{Call, DONE, Response};
use crate::server::permission::{check_scope, rate_limit_error};

/// `POST /hearth/v1/jobs`
pub(crate) async fn create(mut call: Call) -> Result<Response> {
    let stop_on_error = match call.query.get("onError") {
        None | Some("stop") => true,
        Some("continue") => false,
        Some(other) => {
            let message = "onError must be stop or continue";
            return Err(ApiError::illegal(message, other));
        }
    };
    check_scope(&call.caller, call.is_csv.then_some(WRITE_USERS), &call.path)?;
    let limits = &call.service.config().limits;
    let (idle_timeout, max_line_bytes) = (limits.request_timeout(), limits.body_bytes);
    let payload = call.upload.take();
    let payload = payload.ok_or_else(|| ApiError::plain(StatusCode::BAD_REQUEST, &call.path))?;
    let upload = Upload::new(payload, idle_timeout, call.deadline.clone(), max_line_bytes);
    let (service, caller) = (Arc::clone(&call.service), call.caller.clone());
    let mut intake = JobUpload::begin(&service.jobs, &caller, stop_on_error).await?;
    let job = intake.job();
    let taken = match call.is_csv {
        true => add_csv_rows(&mut call, upload, &mut intake).await.map(Some),
        false => lines::read(&call, upload, &mut intake).await.map(|()| None),
    };
    let report = match taken {
        Ok(report) => report,
        Err(error) => {
            if !is_resumable(&error, &call) {
                intake.abort().await;
            }
            return Err(error);
        }
    };
    if !intake.is_started() {
        intake.finish().await?;
        if call.caller.is_dry_run() {
            complete_dry_run(&call, &mut intake).await?;
        }
    }
    let state = call.service.read_for(&call.caller).await?;
    let found = state
        .jobs
        .get(job)
        .ok_or_else(|| job_not_found(&job.to_string()))?;
    let submitted = SubmittedJob {
        job: entity(job, found),
        failures: call.caller.is_dry_run().then(|| failed(&state, job)),
        csv: report,
    };
    call.headers
        .add("location", format!("/hearth/v1/jobs/{job}"));
    Ok(Response::json(StatusCode::ACCEPTED, &submitted))
}

/// Whether the lines received so far are kept for a retry. After a timeout, a retry may already be
/// in progress.
fn is_resumable(error: &ApiError, call: &Call) -> bool {
    match error.status {
        StatusCode::SERVICE_UNAVAILABLE => true,
        StatusCode::REQUEST_TIMEOUT | StatusCode::UNPROCESSABLE_ENTITY => {
            call.caller.idempotency_key.is_some()
        }
        _ => false,
    }
}

/// Runs all lines of a dry run within its request. They wait for the rate limit like those of a real
/// job, but only as long as a request may be idle.
async fn complete_dry_run(call: &Call, intake: &mut JobUpload<'_>) -> Result<()> {
    let max_wait = call.service.config().limits.request_timeout() / 2;
    let key = call.caller.api_key.as_ref();
    let rate = key.and_then(|(_, key)| key.permissions.rate);
    while let Some(wait) = intake.run_next_chunk().await? {
        if let Some(rate) = rate.filter(|_| wait > max_wait) {
            return Err(rate_limit_error(rate, wait, &call.path));
        }
        call.deadline.extend();
        sleep(wait).await;
    }
    Ok(())
}

/// Adds the rows of a CSV file to the job, and reports how the file was parsed.
async fn add_csv_rows(
    call: &mut Call,
    upload: Upload,
    intake: &mut JobUpload<'_>,
) -> Result<CsvJobReport> {
    let max_bytes = call.service.config().limits.bulk_body_bytes;
    let body = upload.read_to_end(max_bytes).await;
    call.body = body.map_err(|error| upload_error(error.into(), call))?;
    intake.verify_retry(UploadDigest::default().with(&call.body))?;
    let (table, rules) = (csv_import::read_csv(call)?, csv_import::rules(&call.query)?);
    let parsing = CsvParsing::from(&table);
    if intake.is_started() {
        let notices = call.service.csv_import.notices(&call.caller, table.users);
        let notices = notices.await?;
        return Ok(CsvJobReport { parsing, notices });
    }
    let mut to_skip = intake.known();
    let kept =
        call.service
            .csv_import
            .job_lines(&call.caller, table.users, rules, async |line: Line| {
                call.deadline.extend();
                if to_skip > 0 {
                    to_skip -= 1;
                    return Ok(());
                }
                intake.add(line, 0).await
            });
    let notices = kept.await?;
    Ok(CsvJobReport { parsing, notices })
}

fn upload_error(error: UploadError, call: &Call) -> ApiError {
    let status = match error {
        UploadError::Body(BodyError::TooLarge) => StatusCode::PAYLOAD_TOO_LARGE,
        UploadError::Body(BodyError::TimedOut) => StatusCode::REQUEST_TIMEOUT,
        UploadError::Body(BodyError::Broken) => StatusCode::BAD_REQUEST,
        UploadError::InvalidUtf16 => {
            let message = "The file begins as UTF-16, but is not valid UTF-16; save it as UTF-8";
            return ApiError::illegal(message, &call.path);
        }
    };
    ApiError::plain(status, &call.path)
}

/// `GET /hearth/v1/jobs`
pub(crate) async fn list(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let seen = state
        .jobs
        .iter()
        .filter(|(_, job)| is_visible(job, &call.caller));
    let jobs = seen.map(|(number, job)| entity(number, job)).collect();
    Ok(Response::json_list(Jobs { jobs }))
}

/// `GET /hearth/v1/jobs/{job}`
pub(crate) async fn get(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let (number, job) = find(&call, &state)?;
    Ok(Response::json(StatusCode::OK, &entity(number, job)))
}

/// `GET /hearth/v1/jobs/{job}/failures`
pub(crate) async fn failures(call: Call) -> Result<Response> {
    let state = call.state().await?;
    let (number, _) = find(&call, &state)?;
    let failures = failed(&state, number);
    Ok(Response::json_list(JobFailures { failures }))
}

/// `DELETE /hearth/v1/jobs/{job}`
pub(crate) async fn stop(call: Call) -> Result<Response> {
    let state = call.service.read_for(&call.caller).await?;
    let (number, _) = find(&call, &state)?;
    let stopped = call.service.jobs.stop_job(&call.caller, number).await;
    stopped.map_err(|error| map(error, |error| not_found_error(error, call.param(0))))?;
    Ok(DONE)
}

fn not_found_error(error: &ServiceError, raw_id: &str) -> Option<ApiError> {
    let is_absent = matches!(error, ServiceError::Refused(Refusal::JobNotFound(_)));
    is_absent.then(|| job_not_found(raw_id))
}

/// The job in the path. An API key sees only its own jobs.
fn find<'s>(call: &Call, state: &'s State) -> Result<(u64, &'s Arc<Job>)> {
    let number = call.param(0).parse().ok();
    let found = number.and_then(|number| Some((number, state.jobs.get(number)?)));
    let found = found.filter(|(_, job)| is_visible(job, &call.caller));
    found.ok_or_else(|| job_not_found(call.param(0)))
}

fn job_not_found(raw_id: &str) -> ApiError {
    ApiError::not_found("JobNotFoundException", "There is no such job", raw_id)
}

fn entity(number: u64, job: &Job) -> body::Job {
    let state = match job.phase {
        Phase::Uploading => JobState::Arriving,
        Phase::Running => JobState::Running,
        Phase::Done => JobState::Done,
        Phase::Stopped => JobState::Stopped,
    };
    body::Job {
        id: number.to_string(),
        state,
        total: job.total,
        done: job.done,
        failed: job.failed,
        by: job.issuer.name.clone(),
        begun: DateTime(job.begun),
        changed: DateTime(job.changed),
    }
}

/// The failed lines, with their API errors.
fn failed(state: &State, job: u64) -> Vec<JobFailure> {
    let failure = |(line, cause): (u64, &Arc<Failure>)| {
        let error = match &**cause {
            Failure::Invalid(line_error) => line_error.clone(),
            Failure::Refused(refusal) => errors::of_refusal(refusal),
        };
        JobFailure {
            line,
            status: error.status,
            exception: error.exception,
            message: error.message,
            resource: error.resource,
        }
    };
    state.jobs.failures(job).map(failure).collect()
}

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
use hearth_service::jobs::{Intake, UploadDigest, is_seen};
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
use crate::request::{Answer, Call, DONE};
use crate::server::permission::{check_scope, limited};

/// `POST /hearth/v1/jobs`
pub async fn create(mut call: Call) -> Result<Answer> {
    let stops = match call.query.get("onError") {
        None | Some("stop") => true,
        Some("continue") => false,
        Some(other) => {
            let message = "onError must be stop or continue";
            return Err(ApiError::illegal(message, other));
        }
    };
    check_scope(
        &call.caller,
        call.is_table.then_some(WRITE_USERS),
        &call.path,
    )?;
    let limits = &call.service.config().limits;
    let (patience, longest) = (limits.request_timeout(), limits.body_bytes);
    let payload = call.upload.take();
    let payload = payload.ok_or_else(|| ApiError::plain(StatusCode::BAD_REQUEST, &call.path))?;
    let upload = Upload::new(payload, patience, call.deadline.clone(), longest);
    let (service, caller) = (Arc::clone(&call.service), call.caller.clone());
    let mut intake = Intake::begin(&service, &caller, stops).await?;
    let job = intake.job();
    let taken = match call.is_table {
        true => take_table(&mut call, upload, &mut intake).await.map(Some),
        false => lines::read(&call, upload, &mut intake).await.map(|()| None),
    };
    let report = match taken {
        Ok(report) => report,
        Err(error) => {
            if !is_resumable(&error, &call) {
                intake.give_up().await;
            }
            return Err(error);
        }
    };
    if !intake.is_started() {
        intake.finish().await?;
        if call.caller.is_trying() {
            complete_dry_run(&call, &mut intake).await?;
        }
    }
    let state = call.service.read_for(&call.caller).await?;
    let found = state
        .jobs
        .get(job)
        .ok_or_else(|| absent(&job.to_string()))?;
    let submitted = SubmittedJob {
        job: entity(job, found),
        failures: call.caller.is_trying().then(|| failed(&state, job)),
        csv: report,
    };
    call.headers
        .add("location", format!("/hearth/v1/jobs/{job}"));
    Ok(Answer::json(StatusCode::ACCEPTED, &submitted))
}

/// Whether the lines received so far are kept for a retry. After a timeout, a retry may already be
/// in progress.
fn is_resumable(error: &ApiError, call: &Call) -> bool {
    match error.status {
        StatusCode::SERVICE_UNAVAILABLE => true,
        StatusCode::REQUEST_TIMEOUT | StatusCode::UNPROCESSABLE_ENTITY => call.caller.key.is_some(),
        _ => false,
    }
}

/// Runs all lines of a dry run within its request. They wait for the rate limit like those of a real
/// job, but only as long as a request may be idle.
async fn complete_dry_run(call: &Call, intake: &mut Intake<'_>) -> Result<()> {
    let max_wait = call.service.config().limits.request_timeout() / 2;
    let key = call.caller.api_key.as_ref();
    let rate = key.and_then(|(_, key)| key.rights.rate);
    while let Some(wait) = intake.run_next_piece().await? {
        if let Some(rate) = rate.filter(|_| wait > max_wait) {
            return Err(limited(rate, wait, &call.path));
        }
        call.deadline.put_off();
        sleep(wait).await;
    }
    Ok(())
}

/// Adds the rows of a CSV file to the job, and reports how the file was parsed.
async fn take_table(
    call: &mut Call,
    upload: Upload,
    intake: &mut Intake<'_>,
) -> Result<CsvJobReport> {
    let most = call.service.config().limits.bulk_body_bytes;
    let body = upload.whole(most).await;
    call.body = body.map_err(|error| unread(error.into(), call))?;
    intake.verify_retry(UploadDigest::default().with(&call.body))?;
    let (table, rules) = (csv_import::read(call)?, csv_import::rules(&call.query)?);
    let parsing = CsvParsing::from(&table);
    if intake.is_started() {
        let notices = call.service.staff_notices(&call.caller, table.people);
        let notices = notices.await?;
        return Ok(CsvJobReport { parsing, notices });
    }
    let mut left_out = intake.known();
    let kept = call
        .service
        .keep_staff(&call.caller, table.people, rules, async |line: Line| {
            call.deadline.put_off();
            if left_out > 0 {
                left_out -= 1;
                return Ok(());
            }
            intake.add(line, 0).await
        });
    let notices = kept.await?;
    Ok(CsvJobReport { parsing, notices })
}

fn unread(error: UploadError, call: &Call) -> ApiError {
    let status = match error {
        UploadError::Body(BodyError::TooLarge) => StatusCode::PAYLOAD_TOO_LARGE,
        UploadError::Body(BodyError::TooLate) => StatusCode::REQUEST_TIMEOUT,
        UploadError::Body(BodyError::Broken) => StatusCode::BAD_REQUEST,
        UploadError::InvalidUtf16 => {
            let message = "The file begins as UTF-16, but is not valid UTF-16; save it as UTF-8";
            return ApiError::illegal(message, &call.path);
        }
    };
    ApiError::plain(status, &call.path)
}

/// `GET /hearth/v1/jobs`
pub async fn list(call: Call) -> Result<Answer> {
    let state = call.state().await?;
    let seen = state
        .jobs
        .iter()
        .filter(|(_, job)| is_seen(job, &call.caller));
    let jobs = seen.map(|(number, job)| entity(number, job)).collect();
    Ok(Answer::json_list(Jobs { jobs }))
}

/// `GET /hearth/v1/jobs/{job}`
pub async fn get(call: Call) -> Result<Answer> {
    let state = call.state().await?;
    let (number, job) = find(&call, &state)?;
    Ok(Answer::json(StatusCode::OK, &entity(number, job)))
}

/// `GET /hearth/v1/jobs/{job}/failures`
pub async fn failures(call: Call) -> Result<Answer> {
    let state = call.state().await?;
    let (number, _) = find(&call, &state)?;
    let failures = failed(&state, number);
    Ok(Answer::json_list(JobFailures { failures }))
}

/// `DELETE /hearth/v1/jobs/{job}`
pub async fn stop(call: Call) -> Result<Answer> {
    let state = call.service.read_for(&call.caller).await?;
    let (number, _) = find(&call, &state)?;
    let stopped = call.service.stop_job(&call.caller, number).await;
    stopped.map_err(|error| map(error, |error| refused(error, call.param(0))))?;
    Ok(DONE)
}

fn refused(error: &ServiceError, given: &str) -> Option<ApiError> {
    let is_absent = matches!(error, ServiceError::Refused(Refusal::JobNotFound(_)));
    is_absent.then(|| absent(given))
}

/// The job in the path. An API key sees only its own jobs.
fn find<'s>(call: &Call, state: &'s State) -> Result<(u64, &'s Arc<Job>)> {
    let number = call.param(0).parse().ok();
    let found = number.and_then(|number| Some((number, state.jobs.get(number)?)));
    let found = found.filter(|(_, job)| is_seen(job, &call.caller));
    found.ok_or_else(|| absent(call.param(0)))
}

fn absent(given: &str) -> ApiError {
    ApiError::not_found("JobNotFoundException", "There is no such job", given)
}

fn entity(number: u64, job: &Job) -> body::Job {
    let state = match job.phase {
        Phase::Arrives => JobState::Arriving,
        Phase::Runs => JobState::Running,
        Phase::Done => JobState::Done,
        Phase::Stopped => JobState::Stopped,
    };
    body::Job {
        id: number.to_string(),
        state,
        total: job.total,
        done: job.done,
        failed: job.failed,
        by: job.by.clone(),
        begun: DateTime(job.begun),
        changed: DateTime(job.changed),
    }
}

/// The failed lines, with their API errors.
fn failed(state: &State, job: u64) -> Vec<JobFailure> {
    let failure = |(line, why): (u64, &Arc<Failure>)| {
        let error = match &**why {
            Failure::Wrong(flaw) => flaw.clone(),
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

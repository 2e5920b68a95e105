//! Turns the lines of an upload into the commands of a job.

use std::future::ready;
use std::pin::pin;

use bytes::Bytes;
use encoding_rs::{Encoding, UTF_8};
use futures_util::{StreamExt, stream};
use hearth_migrate::json_lines::reject_array;
use hearth_service::jobs::{JobUpload, Simulation, UploadDigest};
use hearth_service::{Invalid, ServiceError};
use hearth_state::Part;
use hearth_state::jobs::{ExpectedError, Line};

use super::upload::Upload;
use super::{errors, upload_error};
use crate::error::ErrorKind::IllegalArgument;
use crate::error::{ApiError, Result};
use crate::request::Call;
use crate::server::job_line::JobLine;

/// How many lines are prepared concurrently for each thread that hashes passwords.
const LINES_PER_THREAD: usize = 2;

/// A line that has passed its handler.
enum Prepared {
    Commands(JobLine, Vec<Part>),
    /// Its handler has read the state, which the lines before it can change, so it has to be sent again after them.
    Dependent(JobLine),
    /// Its result depends on the lines before it, so it has not been sent yet.
    DryRun(JobLine),
    Failed(ApiError),
}

/// Adds all lines of the upload to the job. Blank lines are skipped but keep their numbers.
pub(crate) async fn read(call: &Call, upload: Upload, intake: &mut JobUpload<'_>) -> Result<()> {
    let lines = stream::unfold(upload, async |mut upload| {
        let line = upload.line().await.transpose()?;
        Some((line, upload))
    });
    let is_blank = |line: &Bytes| without_bom(line).trim_ascii().is_empty();
    let lines = stream::iter(1_u64..).zip(lines);
    let lines = lines.filter(|(_, line)| ready(!line.as_ref().is_ok_and(is_blank)));
    let mut lines = pin!(lines.peekable());
    match lines.as_mut().peek().await {
        Some((_, Ok(first))) => reject_array(&String::from_utf8_lossy(without_bom(first)))
            .map_err(|reason| {
                IllegalArgument.with(format!("Could not parse the job: {reason}"), &call.path)
            })?,
        None if intake.known() == 0 => {
            return Err(ServiceError::from(Invalid::Missing("A line")).into());
        }
        _ => {}
    }
    let (mut digest, mut repeated) = (UploadDigest::default(), 0);
    while (intake.is_started() || repeated < intake.known())
        && let Some((_, line)) = lines.next().await
    {
        digest = digest.with(&line.map_err(|error| upload_error(error, call))?);
        repeated += 1;
    }
    intake.verify_retry(digest)?;
    if intake.is_started() {
        return Ok(());
    }
    let prepared = lines.map(|(number, line)| async move {
        let line = line.map_err(|error| upload_error(error, call))?;
        Ok::<_, ApiError>((number, prepare(call, without_bom(&line)).await, line))
    });
    let concurrency = call.service.auth.hashing_threads() * LINES_PER_THREAD;
    let mut prepared = pin!(prepared.buffered(concurrency));
    let simulation = Simulation::start(&call.service.jobs, &call.caller, intake.job()).await?;
    while let Some(next) = prepared.next().await {
        let (number, line, bytes) = next?;
        let requests = match line {
            Prepared::Failed(error) => Err(error),
            Prepared::DryRun(line) => line
                .send(call, simulation.fork())
                .await
                .map(|()| Vec::new()),
            Prepared::Commands(line, requests) => {
                simulate(call, &simulation, intake, (number, &line), &requests).await?;
                Ok(requests)
            }
            Prepared::Dependent(line) => {
                let (caller, recorder) = simulation.recording(&call.caller);
                let sent = line.send(call, caller).await;
                let requests = sent.map(|()| recorder.take());
                if let Ok(requests) = &requests {
                    simulate(call, &simulation, intake, (number, &line), requests).await?;
                }
                requests
            }
        };
        let requests = match requests {
            Ok(requests) => Ok(requests),
            Err(error) => Err(errors::of_line(error)?),
        };
        digest = digest.with(&bytes);
        intake.set_digest(digest);
        intake.add(Line { number, requests }, bytes.len()).await?;
        call.deadline.extend();
    }
    Ok(())
}

/// PowerShell and some editors begin a UTF-8 file with a byte order mark.
fn without_bom(line: &[u8]) -> &[u8] {
    match Encoding::for_bom(line) {
        Some((encoding, length)) if encoding == UTF_8 => &line[length..],
        _ => line,
    }
}

/// Sends a line to its handler, which validates it and hashes passwords, and collects its commands.
async fn prepare(call: &Call, line: &[u8]) -> Prepared {
    if std::str::from_utf8(line).is_err() {
        let message = "The line is not valid UTF-8; save the file as UTF-8 or UTF-16";
        return Prepared::Failed(IllegalArgument.with(message, &call.path));
    }
    let line = match JobLine::parse(line, call) {
        Ok(line) if line.is_dry_run() => return Prepared::DryRun(line),
        Ok(line) => line,
        Err(error) => return Prepared::Failed(error),
    };
    let (caller, recorder) = call.caller.recording();
    let sent = line.send(call, caller).await;
    match sent {
        _ if recorder.depends_on_state() => Prepared::Dependent(line),
        Ok(()) => Prepared::Commands(line, recorder.take()),
        Err(error) => Prepared::Failed(error),
    }
}

/// Applies a line to the simulation. If the state is going to refuse it, repeats it as a dry run to get its handler's
/// error.
async fn simulate(
    call: &Call,
    simulation: &Simulation<'_>,
    intake: &mut JobUpload<'_>,
    (number, line): (u64, &JobLine),
    requests: &[Part],
) -> Result<()> {
    let before = simulation.fork();
    let Some(refusal) = simulation.apply(requests).await? else {
        return Ok(());
    };

    let error = line.send(call, before).await.err();
    if let Some(error) = error.filter(|error| error.kind.status().is_client_error()) {
        let error = errors::of_line(error)?;
        intake.expect_error(number, ExpectedError { refusal, error });
    }
    Ok(())
}

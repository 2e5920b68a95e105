//! The bulk jobs page: progress, failed lines, and stopping a job.

use std::sync::Arc;

use hearth_service::jobs::is_visible;
use hearth_state::jobs::{Failure, Job, Phase};
use maud::{Markup, html};
use serde_json::Value;

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::confirm::Confirmation;
use crate::ui::format::{id, number, time};
use crate::ui::listing::{Fields, Listing, Row};
use crate::ui::names::shown;

/// A failed line.
impl Row for (u64, &Arc<Failure>) {
    const FIELDS: Fields = &[];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, _: &str) -> Value {
        Value::Null
    }
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let name = call.query.get("name");
    if !name.is_empty() {
        return failures(call, visible_job(call, name)?).await;
    }
    let caller = call.caller();
    let jobs = call.state.jobs.iter();
    let mut jobs: Vec<_> = jobs.filter(|(_, job)| is_visible(job, &caller)).collect();
    jobs.reverse();
    let main = html! {
        h1 { "Jobs" }
        @if jobs.is_empty() {
            p.empty { "There are no jobs. " code { "hearth job create" } " submits many requests as one job." }
        } @else {
            div.scroll { table {
                thead { tr { th { "Job" } th { "Submitted by" } th.less { "Started" } th.n { "Done" } th.n { "Failed" } th { "State" } th { span.unseen { "Actions" } } } }
                tbody { @for (number, job) in jobs { (row(call, number, job)) } }
            } }
        }
    };
    Ok(PageContent::new("Jobs", main))
}

fn row(call: &Call, job_number: u64, job: &Job) -> Markup {
    let name = job_number.to_string();
    let done = format!("{} of {}", number(job.done), number(job.total));
    let failed = html! {
        @match job.failed {
            0 => "0",
            failed => a href=(link("jobs", &[("name", &name)])) { (number(failed)) },
        }
    };
    let state = match job.phase {
        Phase::Uploading => "uploading",
        Phase::Running => "running",
        Phase::Done => "done",
        Phase::Stopped => "stopped",
    };
    let label = if job.is_finished() {
        "Delete"
    } else {
        "Stop…"
    };
    html! {
        tr id=(call.row(id("job", &name))) {
            td { (name) }
            td { (shown(&job.issuer.name)) }
            td.less { (time(job.begun)) }
            (call.cell(&id("done", &name), "n", done))
            (call.cell(&id("failed", &name), "n", failed))
            (call.cell(&id("phase", &name), "", state))
            td { (call.action_button("jobs", "stop", &[("name", &name)], label)) }
        }
    }
}

/// The page of a job's failed lines.
async fn failures(call: &Call, job: u64) -> Result<PageContent> {
    let rows = |after: &str, _| {
        let last = after.parse().unwrap_or(0);
        let failures = call.state.jobs.failures(job);
        failures.map(move |(line, failure)| (line > last).then_some((line, failure)))
    };
    let listing = Listing::read(call, "jobs", rows).await;
    let main = html! {
        h1 { "Job " (job) " " small { "failed lines" } }
        @if listing.rows.is_empty() { p.empty { "No line has failed." } } @else {
            div.scroll { table {
                thead { tr { th { "Line" } th { "Reason" } } }
                tbody { @for (line, failure) in &listing.rows { tr {
                    td { (number(*line)) }
                    td { (reason(failure)) }
                } } }
            } }
        }
        (listing.pagination(call))
        p { a href="jobs" { "All jobs" } }
    };
    Ok(PageContent::new(format!("Job {job}"), main))
}

fn reason(failure: &Failure) -> String {
    match failure {
        Failure::Refused(refusal) => refusal.to_string(),
        Failure::Invalid(error) => match &error.resource {
            Some(resource) => format!("{}: {resource}", error.message),
            None => error.message.clone(),
        },
    }
}

/// Parses the id of a job that the viewer may see.
fn visible_job(call: &Call, name: &str) -> Result<u64> {
    let caller = call.caller();
    let found = name.parse().ok().filter(|job| {
        let job = call.state.jobs.get(*job);
        job.is_some_and(|job| is_visible(job, &caller))
    });
    found.ok_or_else(|| PageError::not_found("job", name))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let name = call.form.get("name");
    let job = visible_job(call, name)?;
    let is_over = call
        .state
        .jobs
        .get(job)
        .is_some_and(|job| job.is_finished());
    if !is_over && !call.is_confirmed() {
        let question = Confirmation {
            title: format!("Stop the job {name}"),
            consequences: html! { p { "Completed requests are not rolled back. The remaining ones are not executed." } },
            form: ("jobs", "stop"),
            fields: vec![("name", name)],
            button: "Stop the job",
            cancel_url: "jobs".into(),
        };
        return Ok(question.render(call));
    }
    call.service().jobs.stop_job(&call.caller(), job).await?;
    let text = match is_over {
        true => format!("The job {name} was deleted."),
        false => format!("The job {name} was stopped."),
    };
    Ok(FormOutcome::flash("jobs", text))
}

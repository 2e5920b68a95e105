//! Jobs: how far they are, what has failed, and a button to stop them.

use std::sync::Arc;

use maud::{Markup, html};
use serde_json::Value;

use crate::actions::jobs::is_seen;
use crate::state::jobs::{Failure, Job, Phase};

use super::fault::{Fault, Result};
use super::fields::link;
use super::listing::{Fields, Listing, Row};
use super::pages::{Done, Shown};
use super::question::Question;
use super::request::Call;
use super::words::{id, number, time};

/// A line that has failed.
impl Row for (u64, &Arc<Failure>) {
    const FIELDS: Fields = &[];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, _: &str) -> Value {
        Value::Null
    }
}

/// The part of the cluster's page about this.
pub fn section() -> Markup {
    html! {
        h2 { "Jobs" }
        p { "Programs can hand in many requests at once. " a href="jobs" { "See how far they are" } "." }
    }
}

pub async fn show(call: &Call) -> Result<Shown> {
    let name = call.query.get("name");
    if !name.is_empty() {
        return failures(call, named(call, name)?).await;
    }
    let caller = call.caller();
    let jobs = call.state.jobs.iter();
    let mut jobs: Vec<_> = jobs.filter(|(_, job)| is_seen(job, &caller)).collect();
    jobs.reverse();
    let main = html! {
        h1 { "Jobs" }
        @if jobs.is_empty() {
            p.empty { "There are none. " code { "hearth job create" } " hands in many requests at once." }
        } @else {
            div.scroll { table {
                thead { tr { th { "Job" } th { "By" } th.less { "Begun" } th.n { "Done" } th.n { "Failed" } th { "State" } th { span.unseen { "Actions" } } } }
                tbody { @for (number, job) in jobs { (row(call, number, job)) } }
            } }
        }
    };
    Ok(Shown::new("Jobs", main))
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
        Phase::Arrives => "arrives",
        Phase::Runs => "runs",
        Phase::Done => "done",
        Phase::Stopped => "stopped",
    };
    let label = if job.is_over() { "Forget" } else { "Stop…" };
    html! {
        tr id=(call.row(id("job", &name))) {
            td { (name) }
            td { (job.by) }
            td.less { (time(job.begun)) }
            (call.cell(&id("done", &name), "n", done))
            (call.cell(&id("failed", &name), "n", failed))
            (call.cell(&id("phase", &name), "", state))
            td { (call.act("jobs", "stop", &[("name", &name)], label)) }
        }
    }
}

/// The lines of a job that have failed.
async fn failures(call: &Call, job: u64) -> Result<Shown> {
    let rows = |after: &str, _| {
        let last = after.parse().unwrap_or(0);
        let failures = call.state.jobs.failures(job);
        failures.map(move |(line, why)| (line > last).then_some((line, why)))
    };
    let listing = Listing::read(call, "jobs", rows).await;
    let main = html! {
        h1 { "Job " (job) " " small { "lines that failed" } }
        @if listing.rows.is_empty() { p.empty { "No line has failed." } } @else {
            div.scroll { table {
                thead { tr { th { "Line" } th { "Why" } } }
                tbody { @for (line, why) in &listing.rows { tr {
                    td { (number(*line)) }
                    td { (reason(why)) }
                } } }
            } }
        }
        (listing.more(call))
        p { a href="jobs" { "All jobs" } }
    };
    Ok(Shown::new(format!("Job {job}"), main))
}

fn reason(failure: &Failure) -> String {
    match failure {
        Failure::Refused(refusal) => refusal.to_string(),
        Failure::Wrong(flaw) => match &flaw.resource {
            Some(resource) => format!("{}: {resource}", flaw.message),
            None => flaw.message.clone(),
        },
    }
}

/// The number of a job that the viewer may see.
fn named(call: &Call, name: &str) -> Result<u64> {
    let caller = call.caller();
    let found = name.parse().ok().filter(|job| {
        let job = call.state.jobs.get(*job);
        job.is_some_and(|job| is_seen(job, &caller))
    });
    found.ok_or_else(|| Fault::missing("job", name))
}

pub async fn act(call: &Call) -> Result<Done> {
    let name = call.form.get("name");
    let job = named(call, name)?;
    let is_over = call.state.jobs.get(job).is_some_and(|job| job.is_over());
    if !is_over && !call.is_sure() {
        let question = Question {
            what: format!("Stop the job {name}"),
            about: html! { p { "What is done stays done. What is left is not carried out." } },
            form: ("jobs", "stop"),
            fields: vec![("name", name)],
            button: "Stop it",
            back: "jobs".into(),
        };
        return Ok(question.ask(call));
    }
    call.service().stop_job(&call.caller(), job).await?;
    let text = match is_over {
        true => format!("The job {name} is forgotten."),
        false => format!("The job {name} goes no further."),
    };
    Ok(Done::said("jobs", text))
}

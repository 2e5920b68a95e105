//! Checks a plan with dry runs, and executes it.
//!
//! A change is the smallest patch, so it preserves what others change meanwhile. A new item is created in one request,
//! with its password and its affiliations.

use std::collections::BTreeSet;
use std::time::Duration;

use hearth_base::jid::Domain;
use hearth_rest::error::ErrorKind;
use hearth_rest::handlers as api;
use hearth_rest::routes::Endpoint;
use hearth_service::manifest::Kind;
use hearth_service::patch::patch_of;
use hearth_service::shared_bookmarks::parse_room;
use hearth_state::properties::MAX_EDITS;
use serde_json::{Value, json};
use ureq::http::header;

use super::plan::{Change, Plan, Step};
use super::{kinds, report, rules, secrets};
use crate::cli::client::{ApiRequest, ApiResponse, Client};
use crate::cli::failure::{is_error, status_of};
use crate::cli::output::sanitize;
use crate::cli::progress::Ticker;
use crate::cli::request::{self, encoded};
use crate::cli::{Failure, Status, print_stdout, refusal};

const SHARED_WITH: &str = "sharedWithGroups";
/// How often a request is sent while the cluster asks for a pause.
const ATTEMPTS: usize = 10;

/// One request, and the steps that it belongs to.
struct Write<'p> {
    steps: Vec<&'p Step>,
    /// Whether a later request completes them.
    is_partial: bool,
    request: ApiRequest,
}

impl Write<'_> {
    fn describe(&self, failure: &Failure) -> String {
        let creates_room = self
            .steps
            .iter()
            .all(|step| (step.kind, step.change) == (Kind::Rooms, Change::Create));
        let text = match creates_room && is_error(failure, ErrorKind::PreconditionFailed) {
            true => "it exists, probably as a temporary room; keep that with `hearth room edit --persistent`, or delete it".to_owned(),
            false => failure.to_string(),
        };

        let is_named = |step: &&&Step| {
            step.name
                .split(" to ")
                .any(|part| text.contains(part.rsplit(':').next().unwrap_or(part)))
        };

        match self.steps.iter().find(is_named).or(self.steps.first()) {
            Some(
                step @ Step {
                    location: Some(location),
                    ..
                },
            ) => format!("{location}: {}: {text}", step.label()),
            Some(step) => format!("{}: {text}", step.label()),
            None => text,
        }
    }
}

pub(super) fn run(client: &Client, plan: &Plan, is_dry_run: bool) -> Result<(), Failure> {
    validate(&client.clone().with_dry_run(true), plan)?;
    if is_dry_run || plan.steps.is_empty() {
        print_stdout(&String::from_iter(
            plan.steps.iter().map(ToString::to_string),
        ))?;
        eprintln!("{}", plan.summary());
        return Ok(());
    }

    let writes = writes(plan, &plan.rules)?;
    for (done, write) in writes.iter().enumerate() {
        if let Err(failure) = send(client, &write.request).and_then(ApiResponse::success) {
            let progress = format!(
                "{done} of {} requests were applied, and you can run the command again",
                writes.len()
            );
            return Err(refusal(
                status_of(&failure),
                format!("{}; {progress}", sanitize(&write.describe(&failure))),
            ));
        }
        if !write.is_partial {
            print_stdout(&String::from_iter(
                write.steps.iter().map(ToString::to_string),
            ))?;
        }
    }

    let [created, updated, deleted] =
        [Change::Create, Change::Update, Change::Delete].map(|change| plan.count(change));
    eprintln!("{created} created, {updated} changed, {deleted} deleted.");
    Ok(())
}

/// Sends each write as a dry run. The cluster looks for the groups, services and rooms that a request names after all other
/// checks, so it may miss only those that the plan creates.
fn validate(client: &Client, plan: &Plan) -> Result<(), Failure> {
    let created = plan.created();
    let new_items = |kind, name: &str, settings: &Value| {
        let mut references = kinds::references(kind, name, settings, &plan.domain);
        references.retain(|one| created.contains(&(one.kind, one.name.as_str())));
        references
    };

    // The rules are one request, so a stand-in for each new party lets the cluster check all the others.
    let mut rules = plan.rules.clone();
    for rule in &mut rules {
        for side in ["from", "to"] {
            let party = rule[side].as_str().unwrap_or_default();
            if let Some(existing) = rules::stand_in(party, &created, &plan.domain) {
                rule[side] = existing.into();
            }
        }
    }
    let writes = writes(plan, &rules)?;

    let mut errors = Vec::new();
    let mut status = Status::Failed;
    let mut ticker = Ticker::new();
    for (done, write) in writes.iter().enumerate() {
        ticker.show(|| format!("validating: {done} of {}", writes.len()))?;

        // The real request prints the warnings.
        let response = send(client, &write.request)?;
        let Some(failure) = (response.status() >= 300)
            .then(|| response.success().err())
            .flatten()
        else {
            continue;
        };
        if status_of(&failure) == Status::Unavailable {
            return Err(failure);
        }

        let is_expected = |step: &&Step| {
            let new_items = new_items(step.kind, &step.name, &step.settings);
            step.kind != Kind::Rules
                && new_items
                    .iter()
                    .any(|item| is_error(&failure, not_found(item.kind)))
        };
        if !write.steps.iter().all(is_expected) {
            status = status_of(&failure);
            errors.push(write.describe(&failure));
        }
    }

    drop(ticker);
    report(&errors, status)
}

/// The error for a missing item of a kind that others refer to.
fn not_found(kind: Kind) -> ErrorKind {
    match kind {
        Kind::Services => ErrorKind::ServiceNotFound,
        Kind::Rooms => ErrorKind::RoomNotFound,
        _ => ErrorKind::GroupNotFound,
    }
}

/// Waits for as long as a rate limit asks.
fn send(client: &Client, request: &ApiRequest) -> Result<ApiResponse, Failure> {
    for _ in 1..ATTEMPTS {
        let response = client.send(request)?;
        match response
            .header(header::RETRY_AFTER)
            .and_then(|seconds| seconds.parse().ok())
        {
            Some(seconds) if response.status() == 429 => {
                std::thread::sleep(Duration::from_secs(seconds))
            }
            _ => return Ok(response),
        }
    }
    client.send(request)
}

/// The requests of a plan in their order, with `rules` as the new list of rules.
fn writes<'p>(plan: &'p Plan, rules: &[Value]) -> Result<Vec<Write<'p>>, Failure> {
    let mut writes = Vec::new();

    for steps in plan.steps.chunk_by(|one, other| one.kind == other.kind) {
        match steps[0].kind {
            Kind::Rules => {
                let mut request = request::to(&api::communication_rules::REPLACE)
                    .json(&json!({ "rules": rules }));
                request.condition = plan.rules_tag.clone().map(|tag| (header::IF_MATCH, tag));
                writes.push(Write {
                    steps: steps.iter().collect(),
                    is_partial: false,
                    request,
                });
            }
            // Together, because some properties only make sense with others.
            Kind::Properties => writes.extend(steps.chunks(MAX_EDITS).map(|steps| {
                let values = steps
                    .iter()
                    .map(|step| (step.name.as_str(), patch(step)["value"].take()));
                let request = request::to(&api::properties::PATCH).json(&values.collect());
                Write {
                    steps: steps.iter().collect(),
                    is_partial: false,
                    request,
                }
            })),
            _ => writes.extend(item_writes(steps, &plan.domain)?),
        }
    }
    Ok(writes)
}

/// New groups can be shared with each other, so all of them are created before any refers to another.
fn item_writes<'p>(steps: &'p [Step], own: &Domain) -> Result<Vec<Write<'p>>, Failure> {
    let creations = steps.iter().filter(|step| step.change == Change::Create);
    let created = BTreeSet::from_iter(creations.map(|step| step.name.as_str()));
    let mut first = Vec::new();
    let mut later = Vec::new();

    for step in steps {
        let write = |change, body: &Value, is_partial| {
            request(step, change, body, own).map(|request| Write {
                steps: vec![step],
                is_partial,
                request,
            })
        };

        let mut body = patch(step);
        let shared_with = body[SHARED_WITH].as_object().into_iter().flatten();
        let needs_new_group = shared_with
            .map(|(name, _)| name.as_str())
            .any(|name| created.contains(name));

        match step.change {
            Change::Create if needs_new_group => {
                let sharing = json!({ SHARED_WITH: body[SHARED_WITH].take() });
                first.push(write(Change::Create, &body, true)?);
                later.push(write(Change::Update, &sharing, false)?);
            }
            Change::Create => first.push(write(Change::Create, &body, false)?),
            change => later.push(write(change, &body, false)?),
        }
    }

    first.append(&mut later);
    Ok(first)
}

fn patch(step: &Step) -> Value {
    let mut patch = patch_of(&step.differences);
    if let (Some(field), Some(secret)) = (secrets::field(step.kind), &step.secret) {
        patch[field] = secret.clone();
    }
    patch
}

fn request(
    step: &Step,
    change: Change,
    patch: &Value,
    own: &Domain,
) -> Result<ApiRequest, Failure> {
    let to = |write: &Endpoint, delete: &Endpoint, name: &str| {
        let endpoint = if change == Change::Delete {
            delete
        } else {
            write
        };
        request::to_item(endpoint, |_| Some(name.to_owned()))
    };

    let (mut request, body) = match step.kind {
        Kind::Services => {
            let mut body = step.settings.clone();
            body["serviceName"] = step.name.as_str().into();
            return Ok(request::to(&api::services::CREATE).json(&body));
        }
        Kind::Rooms => {
            let address = parse_room(&step.name, own)?;
            let request = to(
                &api::rooms::documents::PATCH,
                &api::rooms::DELETE,
                &address.room,
            )?;
            (
                request.with(&format!("servicename={}", encoded(&address.service))),
                patch,
            )
        }
        Kind::Bookmarks => (
            to(
                &api::shared_bookmarks::PATCH,
                &api::shared_bookmarks::DELETE,
                &step.name,
            )?,
            patch,
        ),
        Kind::Federation => (
            to(
                &api::federation::SET_RULE,
                &api::federation::DELETE_RULE,
                &step.name,
            )?,
            &step.settings,
        ),
        _ => (
            to(&api::shared_groups::PATCH, &api::groups::DELETE, &step.name)?,
            patch,
        ),
    };

    request.condition = (change == Change::Create).then(|| (header::IF_NONE_MATCH, "*".to_owned()));
    Ok(if change == Change::Delete {
        request
    } else {
        request.json(body)
    })
}

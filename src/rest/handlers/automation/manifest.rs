//! The configuration of the cluster as a whole: `/hearth/v1/manifest`.

use std::iter::once;

use hearth_service::manifest::{
    self, ChangeReport, ItemError, Kind, Manifest, ManifestError, ManifestSection, Mode, Options,
};
use serde_json::json;

use crate::bodies::manifest::{ItemProblem, ItemProblems};
use crate::handlers::prelude::*;
use crate::server::permission::check_scope;

impl Segment for Kind {
    const PARAMETER: Parameter = Parameter {
        value_type: ValueType::OneOf(&Kind::NAMES),
        ..Parameter::text("kind", "The kind of items").example("groups")
    };

    fn parse(text: &str, _: &Call) -> Result<Self> {
        let message = || format!("kind must be one of {}", Kind::NAMES.join(", "));
        Self::from_name(text).ok_or_else(|| IllegalArgument.with(message(), text))
    }
}

fn item(Path(kind): Path<Kind>) -> Option<Item> {
    (kind == Kind::Rules).then_some(Item::CommunicationRules)
}

#[derive(Parameters)]
struct Pruning {
    /// Also delete the items that the manifest omits from a kind that it has, and likewise members and affiliations.
    prune: bool,
}

/// Read all items of one kind, as a manifest has them.
///
/// Returns the settings of all groups, chat services, persistent rooms, shared bookmarks, federation rules,
/// communication rules or stored properties, from one state. An API key needs the scope that lists that kind elsewhere.
/// The `ETag` of `rules` is valid for `PUT /communication-rules`.
#[endpoint(GET "/hearth/v1/manifest/{kind}", MANIFEST, version(item))]
async fn read(call: &Call, Path(kind): Path<Kind>) -> Result<StreamedJson<ManifestSection>> {
    check_scope(&call.caller, Some(kind.scope()), &call.path)?;

    let state = call.state().await?;
    let own = call.service.domain();
    let items = manifest::items(&state, own, &call.caller, kind).enumerate();
    let items = items.map(|(position, item)| {
        let separator = if position == 0 { "" } else { "," };
        format!("{separator}{}", json!(item))
    });

    let head = format!(r#"{{"domain":{},"items":["#, json!(own.as_str()));
    Ok(StreamedJson::new(
        once(head).chain(items).chain(once("]}".to_owned())),
    ))
}

/// Create, change and delete many items in one atomic change.
///
/// Applies all items or none, and returns what has changed, including the consequences for other items. Each changed item
/// gets its usual audit entry and events. The caller needs the read scope of each kind in the body, and the permission to
/// write the items that differ. An error lists the invalid items in `errors`.
///
/// ```json
/// {"groups": {"Dev": {"members": {"mira": null}}, "Ops": {"members": {"mira": "member"}}, "Old": null}}
/// ```
///
/// # Errors
/// - `PreconditionFailed`: somebody created one of the items, or changed the rules, at the same time.
#[endpoint(POST "/hearth/v1/manifest", MANIFEST, large_body, item_errors, can_lock_out)]
async fn apply(
    call: &Call,
    Query(pruning): Query<Pruning>,
    Json(manifest): Json<Manifest>,
) -> Result<Json<ChangeReport>> {
    run(call, manifest, Mode::Apply, pruning.prune).await
}

/// Show what applying a manifest would change.
///
/// Returns what `POST /manifest` would, but needs only the read scope of each kind in the body. A secret can be
/// `{"env": "NAME"}` if the caller does not have its value.
///
/// ```json
/// {"rooms": {"board": {"membersOnly": true, "password": {"env": "HEARTH_ROOM_BOARD"}}}}
/// ```
#[endpoint(POST "/hearth/v1/manifest/diff", MANIFEST, large_body, item_errors, read_only)]
async fn diff(
    call: &Call,
    Query(pruning): Query<Pruning>,
    Json(manifest): Json<Manifest>,
) -> Result<Json<ChangeReport>> {
    run(call, manifest, Mode::Diff, pruning.prune).await
}

async fn run(
    call: &Call,
    manifest: Manifest,
    mode: Mode,
    prune: bool,
) -> Result<Json<ChangeReport>> {
    for kind in manifest.kinds() {
        check_scope(&call.caller, Some(kind.scope()), &call.path)?;
    }

    // The report is a read, and this node may have lagged when it authenticated the caller.
    call.state().await?;
    if !call.service.auth.may_read_now(&call.caller) {
        return Err(Unavailable.about(&call.path).retry_after(1));
    }

    let run = call
        .service
        .manifests
        .run(&call.caller, manifest, Options { mode, prune });
    let report = call.deadline.extend_during(run).await;
    report.map(Json).map_err(api_error)
}

fn api_error(error: ManifestError) -> ApiError {
    match error {
        ManifestError::Whole(error) => error.into(),
        ManifestError::Interrupted {
            error,
            applied,
            parts,
        } => {
            let error = ApiError::from(error);
            let message = format!(
                "{}; {applied} of the change's {parts} parts were applied, and sending it again applies the rest",
                error.message
            );
            ApiError {
                message: message.into(),
                ..error
            }
        }
        ManifestError::Items { errors, count } => {
            let problems = Vec::from_iter(errors.into_iter().map(problem));
            let Some((kind, first)) = problems.first() else {
                return Internal.about("");
            };

            let others = match count {
                1 => String::new(),
                count => format!(" (the first of {count} errors)"),
            };
            let message = format!(
                "{} {}: {}{others}",
                first.item.kind.noun(),
                first.item.name,
                first.message
            );
            let error = kind.with(message, &first.item.name);

            let items = ItemProblems {
                errors: problems.into_iter().map(|(_, problem)| problem).collect(),
                error_count: count,
            };
            ApiError {
                items: Some(Box::new(items)),
                ..error
            }
        }
    }
}

fn problem(
    ItemError {
        item,
        path,
        error,
        message,
    }: ItemError,
) -> (crate::error::ErrorKind, ItemProblem) {
    // Openfire's messages for these errors name no reason.
    let reason = match &error {
        ServiceError::Refused(Refusal::PreconditionFailed) => {
            Some("somebody else changed it at the same time; try again".to_owned())
        }
        ServiceError::Refused(refusal) => Some(refusal.to_string()),
        _ => None,
    };
    let error = match error {
        ServiceError::Refused(Refusal::ServiceNotFound(name)) => ServiceNotFound.about(name),
        ServiceError::Refused(Refusal::RoomForbidden(name)) => NotPermitted.about(name),
        error => error.into(),
    };

    let problem = ItemProblem {
        item,
        path,
        exception: error.kind.exception().to_owned(),
        status: error.kind.status().as_u16(),
        message: message
            .or(reason)
            .unwrap_or_else(|| error.message.into_owned()),
    };
    (error.kind, problem)
}

//! Executes a verb that changes some fields of an object.
//!
//! It sends a merge patch. Where it cannot, as with `--file`, it merges the changes itself and sends `PUT`.
//! Whatever is based on a read has `If-Match`, and is repeated after a concurrent change.

mod lists;

use clap::ArgMatches;
use hearth_rest::routes::Endpoint;
pub(crate) use lists::{KeyedList, Names};
use serde_json::Value;
use ureq::http::header;

use super::body::{self, EntityFile};
use super::client::{ApiRequest, ApiResponse};
use super::failure::{status_of, warn};
use super::shell::CommandContext;
use super::verb::{JsonObject, Verb};
use super::{Failure, Status, request};

/// How often an edit is applied again, after someone else has changed its object.
const EDIT_RETRIES: usize = 20;

/// How a kind of object is edited. The endpoint of its verb is the `PUT`.
#[derive(Debug)]
pub(crate) struct Edit {
    pub current: fn(&CommandContext, &ArgMatches) -> Result<CurrentEntity, Failure>,
    pub patch: Option<&'static Endpoint>,
    /// The lists of the `PUT` that are objects in a patch.
    pub lists: &'static [KeyedList],
    /// Replaces the names in the options with their [exact spellings](super::names).
    pub resolve: fn(&CommandContext, &mut JsonObject) -> Result<(), Failure>,
    /// Adds to the merged body what only the `PUT` needs.
    pub complete: fn(&mut JsonObject),
}

impl Edit {
    pub(crate) const fn new(
        current: fn(&CommandContext, &ArgMatches) -> Result<CurrentEntity, Failure>,
    ) -> Self {
        Self {
            current,
            patch: None,
            lists: &[],
            resolve: |_, _| Ok(()),
            complete: |_| {},
        }
    }
}

/// An object's state before a change.
#[derive(Debug, Default)]
pub(crate) struct CurrentEntity {
    pub value: JsonObject,
    /// Its entity tag, if the cluster can check it.
    pub tag: Option<String>,
}

/// One run of an edit.
struct Run<'r> {
    shell: &'r CommandContext,
    verb: &'r Verb,
    matches: &'r ArgMatches,
    edit: &'r Edit,
    /// The fields of `--file`. It is a body of the `PUT`, with names in that endpoint's notation.
    file: Option<JsonObject>,
    changes: JsonObject,
}

pub(crate) fn send(
    shell: &CommandContext,
    verb: &Verb,
    matches: &ArgMatches,
    edit: &Edit,
) -> Result<ApiResponse, Failure> {
    // A pipe or a prompt can be read only once.
    let file = EntityFile::read(matches)?.map(|file| file.fields(verb));
    let mut run = Run {
        file: file.transpose()?.flatten(),
        changes: body::changes(verb, matches)?,
        shell,
        verb,
        matches,
        edit,
    };

    if let Some(file) = &run.file {
        body::warn_of_overrides(file, &run.changes);
    }
    (edit.resolve)(shell, &mut run.changes)?;

    let mut patch = edit.patch.filter(|_| run.file.is_none());
    let mut refused_tags = Vec::new();
    loop {
        let request = match patch
            .map(|endpoint| run.as_patch(endpoint))
            .transpose()?
            .flatten()
        {
            Some(request) => request,
            None => run.as_put()?,
        };

        // If the tag is unchanged, the conflict was not caused by another edit.
        let tag = request.condition.as_ref().map(|(_, tag)| tag.clone());
        let may_repeat =
            tag.is_some() && refused_tags.last() != Some(&tag) && refused_tags.len() < EDIT_RETRIES;
        match shell.client.execute(&request) {
            Err(failure) if patch.is_some() && cannot_sign_out(&request, &failure) => {
                warn(
                    "this node's release keeps the user's sessions; end them with `hearth session close`",
                );
                patch = None;
            }
            Err(failure) if may_repeat && status_of(&failure) == Status::Conflict => {
                refused_tags.push(tag)
            }
            result => return result,
        }
    }
}

/// Whether a node of release 0.7 has refused the parameter that `hearth user password` adds.
fn cannot_sign_out(request: &ApiRequest, failure: &Failure) -> bool {
    request.path.contains("signOut=") && failure.to_string().contains("Unknown parameter")
}

impl Run<'_> {
    /// `None` if the changes cannot be expressed as a patch.
    fn as_patch(&self, endpoint: &Endpoint) -> Result<Option<ApiRequest>, Failure> {
        let request = request::from_args(endpoint, self.matches, &[])?;

        // The path names a room, which a patch cannot rename.
        let mut changes = self.changes.clone();
        changes.remove("roomName");
        if !self
            .edit
            .lists
            .iter()
            .any(|list| changes.contains_key(list.field))
        {
            return Ok(Some(request.json(&changes.into())));
        }

        // An option replaces its whole list, so the patch has to remove the other entries.
        let current = (self.edit.current)(self.shell, self.matches)?;
        let patch = lists::to_patch(
            &self.shell.client,
            self.edit.lists,
            &current.value,
            &changes,
        )?;
        Ok(patch.map(|patch| if_match(request.json(&patch), current.tag)))
    }

    fn as_put(&self) -> Result<ApiRequest, Failure> {
        let CurrentEntity { mut value, tag } = (self.edit.current)(self.shell, self.matches)?;

        // Unlike an entity, a JSON response has fields that the request lacks.
        let fields = self.verb.fields();
        let is_field = |name: &str| fields.iter().any(|one| one.is_within(&format!("/{name}")));
        value.retain(|name, _| self.verb.takes_entity() || is_field(name));

        value.extend(self.file.clone().unwrap_or_default());
        let mut body = body::merged(value, &self.changes);
        (self.edit.complete)(&mut body);

        let request = request::from_args(self.verb.endpoint, self.matches, &[])?;
        Ok(if_match(request.json(&Value::Object(body)), tag))
    }
}

fn if_match(request: ApiRequest, tag: Option<String>) -> ApiRequest {
    ApiRequest {
        condition: tag.map(|tag| (header::IF_MATCH, tag)),
        ..request
    }
}

/// Fetches the current state of the object that the path names.
///
/// # Errors
/// The object does not exist, or no node is available.
pub(crate) fn current(
    shell: &CommandContext,
    matches: &ArgMatches,
    read: &Endpoint,
) -> Result<CurrentEntity, Failure> {
    let response = shell
        .client
        .execute(&request::from_args(read, matches, &[])?.with_tag())?;
    let tag = response.version_tag();

    let mut value: JsonObject = response.json()?;
    value.remove("modificationDate"); // the server sets it
    Ok(CurrentEntity { value, tag })
}

//! HTTP file upload (XEP-0363): quotas, URLs, expiry and administration.
//!
//! ```text
//! client ── slot ──▶ token ── upload ──▶ disks of a quorum ──▶ one Raft log entry
//!                             upkeep: each node fetches missing files and deletes unreferenced ones
//! ```

mod replication;
mod scrub;
mod slots;
mod upkeep;
mod upload;

use std::cmp::Reverse;
use std::fmt::Display;
use std::sync::{Arc, OnceLock};

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::jid::Domain;
pub use hearth_cluster::StoreFileError;
use hearth_state::files::{Command as Change, File, FileId, Limits};
use hearth_state::nodes::RetentionLimits;
use hearth_state::{Command, Refusal, Reply, State};
pub use hearth_store::ReceiveError;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
pub use slots::{Slot, SlotError};
pub(crate) use upkeep::start_workers;
pub use upload::UploadError;
pub(crate) use upload::Uploads;

use crate::common::backend::Request;
use crate::common::domains::upload_service;
use crate::common::properties::catalog;
use crate::common::retention_limits::{limits_in_force, requested_limits};
use crate::{AuditText, Backend, Caller, ServiceError};

/// The longest media type (RFC 6838).
const MEDIA_TYPE_MAX: usize = 255;

/// The characters that are percent-encoded in a file name: all but the unreserved ones.
const NAME_ENCODE_SET: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// The maximum number of files removed by one log entry.
pub(crate) const REMOVAL_BATCH_SIZE: usize = 1000;

/// The type and subtype of a client-supplied media type, if it is well-formed (RFC 9110 §8.3.1).
pub fn media_type(text: &str) -> Option<&str> {
    let kind = text.split(';').next().unwrap_or_default().trim();
    let is_token = |part: &str| {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "!#$&-^_.+".contains(c);
        !part.is_empty() && part.chars().all(is_plain)
    };
    let (first, second) = kind.split_once('/')?;
    (is_token(first) && is_token(second) && kind.len() <= MEDIA_TYPE_MAX).then_some(kind)
}

/// The base URL for files: the configured one, or else the domain with this node's port.
pub fn url(state: &State, domain: &Domain, port: Option<u16>) -> Option<String> {
    if let Some(url) = catalog::UPLOAD_URL.get(state) {
        return Some(url.trim_end_matches('/').to_owned());
    }
    let host = idna::domain_to_ascii(domain.as_str()).ok()?;
    Some(format!("https://{host}:{}", port?))
}

/// The URL of a file, valid on every node.
pub fn file_url(url: &str, id: &FileId, name: &str) -> String {
    format!("{url}/{id}/{}", encode_name(name))
}

/// Percent-encodes a file name for use in URLs and headers.
pub fn encode_name(name: &str) -> impl Display {
    utf8_percent_encode(name, NAME_ENCODE_SET)
}

fn limits(state: &State) -> Limits {
    Limits {
        total: catalog::UPLOAD_MAX_TOTAL.get(state),
        day: catalog::UPLOAD_MAX_PER_DAY.get(state),
    }
}

/// The size of the largest file that can be uploaded.
pub fn max_file_size(state: &State) -> u64 {
    let Limits { total, day } = limits(state);
    catalog::UPLOAD_MAX_FILE.get(state).min(total).min(day)
}

/// The files of one user, or of all users, whose names contain `text`. Sorted largest first if
/// `by_size` is set, otherwise newest first.
pub fn list_files(
    state: &State,
    user: Option<&str>,
    text: &str,
    by_size: bool,
) -> Vec<(u64, Arc<File>)> {
    let text = text.to_lowercase();
    let files = state.files.iter().rev();
    let files = files.filter(|(_, file)| {
        let is_theirs = user.is_none_or(|user| file.owner.name() == user);
        is_theirs && (text.is_empty() || file.name.to_lowercase().contains(&text))
    });
    let files = files.map(|(number, file)| (number, Arc::clone(file)));
    let mut files: Vec<_> = files.collect();
    if by_size {
        files.sort_by_key(|(_, file)| Reverse(file.size));
    }
    files
}

/// When a file is removed under these limits. `None` is never.
pub(crate) fn expiry(
    state: &State,
    limits: RetentionLimits,
    (number, file): (u64, &File),
) -> Option<Timestamp> {
    let days = state
        .messages
        .file_days(number, limits.file_days, limits.days)?;
    Some(file.uploaded.later(DAY * days))
}

/// The numbers of the files that are beyond these limits at the time `at`.
pub(crate) fn expired(
    state: &State,
    limits: RetentionLimits,
    at: Timestamp,
) -> impl Iterator<Item = u64> {
    let files = state.files.iter();
    let old = files.filter(move |(number, file)| {
        expiry(state, limits, (*number, file)).is_some_and(|end| end < at)
    });
    old.map(|(number, _)| number)
}

/// The health warning for new files that are not kept for as long as an administrator wants messages to be.
pub(crate) fn retention_warning(backend: &Backend, state: &State) -> Option<String> {
    let limits = requested_limits(state, backend.cluster.archive_limits(state));
    let messages = limits.days;
    let is_chosen =
        catalog::ARCHIVE_MAX_AGE.get(state).is_some() || state.nodes.has_chosen_retention();
    let files = state
        .messages
        .file_days(state.index + 1, limits.file_days, messages)
        .unwrap_or(0);
    let period = |days| match days {
        0 => "forever".to_owned(),
        1 => "for 1 day".to_owned(),
        days => format!("for {days} days"),
    };
    (is_chosen && files != messages && !state.files.is_empty()).then(|| {
        format!(
            "messages are kept {}, but their attachments {} ({})",
            period(messages),
            period(files),
            catalog::UPLOAD_DAYS.key
        )
    })
}

/// The time at which enough old files will have expired to free `size` bytes.
fn space_available_at(backend: &Backend, state: &State, size: u64) -> Option<Timestamp> {
    let (used, total) = (
        state.files.bytes().saturating_add(size),
        catalog::UPLOAD_MAX_TOTAL.get(state),
    );
    let mut excess = used.saturating_sub(total);
    let enough = state.files.iter().find(|(_, file)| {
        excess = excess.saturating_sub(file.size);
        excess == 0
    });
    enough.and_then(|(number, file)| expiry(state, limits_in_force(backend, state), (number, file)))
}

/// Grants upload slots, and stores, reads and removes files.
pub struct FileManager {
    backend: Arc<Backend>,
    uploads: Uploads,
    /// The port of this node's file server.
    port: OnceLock<u16>,
}

impl FileManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            uploads: Uploads::default(),
            port: OnceLock::new(),
        })
    }

    /// Records the port of this node's file server, for the URLs of uploads.
    pub fn set_port(&self, port: u16) {
        self.port.get_or_init(|| port);
    }

    /// The base URL of all files. `None` if uploads are turned off, or clients cannot reach a file server.
    pub fn base_url(&self, state: &State) -> Option<String> {
        upload_service(state, self.backend.domain())?;
        url(state, self.backend.domain(), self.port.get().copied())
    }

    /// Keeps only the files of which no reachable node has a copy.
    pub async fn retain_unavailable(&self, state: &State, files: &mut Vec<(u64, Arc<File>)>) {
        let inventory = self.backend.cluster.file_inventory(&state.files).await;
        files.retain(|(_, file)| inventory.is_unavailable(&file.hash));
    }

    /// Removes a file. Its content is deleted soon after, unless another file has the same content.
    ///
    /// # Errors
    /// [`Refusal::FileNotFound`], or the cluster is unavailable.
    pub async fn remove_file(&self, caller: &Caller, number: u64) -> Result<(), ServiceError> {
        let not_found = || Refusal::FileNotFound(number);
        let state = self.backend.read().await?;
        let file = state.files.get(number).ok_or_else(not_found)?;
        let File { name, owner, .. } = &**file;
        let text = |owner| {
            AuditText::with_details(
                format!("removed file {number} of {owner}"),
                format!("name = {name}"),
            )
        };
        let text = match owner.user() {
            Some(user) => {
                text(format!("user {user}"))
                    .about_user(user)
                    .personal(&[user], "name = ", name)
            }
            None => text(owner.name().to_owned()),
        };
        let remove = Command::Files(Change::Delete(number));
        match self
            .backend
            .execute_with_reply(Request::audited(caller, text, remove))
            .await?
        {
            Reply::Count(0) => Err(not_found().into()),
            _ => Ok(()),
        }
    }

    /// Removes the files that have expired at `now`.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub(crate) async fn expire_files(&self, now: Timestamp) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let limits = limits_in_force(&self.backend, &state);
        let old: Vec<u64> = expired(&state, limits, now).collect();
        for batch in old.chunks(REMOVAL_BATCH_SIZE) {
            let remove = Command::Files(Change::Remove(batch.to_vec()));
            self.backend.execute(Request::as_node(remove)).await?;
        }
        if !old.is_empty() {
            tracing::info!(files = old.len(), "removed expired uploaded files");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_urls_are_percent_encoded() {
        let id = FileId([1; 16]);
        let file_url = file_url("https://example.org:5443", &id, "très cool/?.jpg");
        let path = "01010101010101010101010101010101/tr%C3%A8s%20cool%2F%3F.jpg";
        assert_eq!(file_url, format!("https://example.org:5443/{path}"));
    }

    #[test]
    fn a_media_type_has_no_parameters_or_invalid_characters() {
        for (text, kind) in [
            ("text/plain; charset=utf-8", Some("text/plain")),
            ("image/svg+xml", Some("image/svg+xml")),
            ("image", None),
            ("image/", None),
            ("text/html\r\nX: y", None),
        ] {
            assert_eq!(media_type(text), kind);
        }
    }
}

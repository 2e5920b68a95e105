//! Continuous backup: `/hearth/v1/backup/log`, `/hearth/v1/backup/files` and `/hearth/v1/backup/followers`.

use hearth_service::backup::Download;
use hearth_state::nodes::FollowerReport;

use crate::bodies::backup_followers::{BackupFollowers, FollowerPosition};
use crate::handlers::prelude::*;

#[derive(Parameters)]
struct LogOptions {
    /// The position after which to read: the id of the cluster, a colon and a log index. Without it, the response has
    /// no entries, and says where the log ends.
    after: Option<String>,
}

/// Read committed log entries.
///
/// Used by `hearth backup follow`. Returns about 2 MiB at most, in a binary format that is private to that command.
/// **The entries contain all data, and the secrets that a node needs in plain text.**
///
/// # Errors
/// - `IllegalArgument`: `after` is not a position.
/// - `Gone`: this node has purged the next entry, or the position is not from this cluster.
#[endpoint(GET "/hearth/v1/backup/log", BACKUP)]
async fn log(call: &Call, Query(options): Query<LogOptions>) -> Result<Download> {
    let parse = |text: &str| {
        let (cluster, index) = text.split_once(':')?;
        Some((cluster.parse().ok()?, index.parse().ok()?))
    };
    let invalid = || {
        IllegalArgument.with(
            "The position must be a cluster id, a colon and a log index",
            "after",
        )
    };
    let after = options
        .after
        .map(|text| parse(&text).ok_or_else(invalid))
        .transpose()?;

    let batch = call.service.backup.read_log(&call.caller, after).await?;
    batch.ok_or_else(|| {
        Gone.with(
            "This node does not have the log entries after that position",
            "after",
        )
    })
}

text_segment! {
    /// The SHA-256 of the content, in hexadecimal
    ContentHash = "hash"
}

/// Read an uploaded file by its hash.
///
/// Used by `hearth backup follow`, for the files that log entries name. The status is 503 while no reachable node has an
/// intact copy.
///
/// # Errors
/// - `NotFound`: the text is not a hash.
/// - `Gone`: the file is deleted.
#[endpoint(GET "/hearth/v1/backup/files/{hash}", BACKUP)]
async fn file(call: &Call, Path(ContentHash(text)): Path<ContentHash>) -> Result<Download> {
    let hash = text
        .parse()
        .map_err(|()| NotFound.with("This is not the hash of a file", &text))?;

    let content = call.service.backup.read_upload(&call.caller, hash).await?;
    content.ok_or_else(|| Gone.with("No file has this hash", text))
}

/// List the backup followers.
///
/// Shows how much the cluster would lose with all its nodes.
#[endpoint(GET "/hearth/v1/backup/followers", BACKUP_FOLLOWERS, key("id"))]
async fn list(call: &Call) -> Result<JsonListing<BackupFollowers>> {
    let state = call.state().await?;
    let statuses = call.service.backup.followers(&state).await;
    let followers = statuses.into_iter().map(Into::into).collect();
    Ok(JsonListing(BackupFollowers { followers }))
}

text_segment! {
    /// The `id` of a backup follower
    FollowerId = "follower"
}

/// Report the position of a backup follower.
///
/// `hearth backup follow` calls this at least every minute. From its first report until it is retired, the health check
/// `backup` watches the follower.
///
/// # Errors
/// - `IllegalArgument`: the id, the target or the error is invalid, or the position is not in this cluster's log.
/// - `NotAllowed`: there are 16 followers.
#[endpoint(PUT "/hearth/v1/backup/followers/{follower}", BACKUP, no_version, no_dry_run)]
async fn report(
    call: &Call,
    Path(FollowerId(id)): Path<FollowerId>,
    Json(position): Json<FollowerPosition>,
) -> Result<Done> {
    let cluster = position.cluster.parse();
    let cluster =
        cluster.map_err(|_| IllegalArgument.with("The cluster id must be a UUID", "cluster"))?;

    let report = FollowerReport {
        id,
        target: position.target,
        archived: position.archived_index,
        error: position.error,
    };
    call.service
        .backup
        .record_follower(&call.caller, cluster, report)
        .await?;
    Ok(Done)
}

/// Retire a backup follower.
///
/// The cluster stops expecting its reports, and its archive stays as it is. A follower that still runs returns with its
/// next report.
///
/// # Errors
/// - `NotFound`: no follower has this id.
#[endpoint(DELETE "/hearth/v1/backup/followers/{follower}", BACKUP_FOLLOWERS)]
async fn retire(call: &Call, Path(FollowerId(id)): Path<FollowerId>) -> Result<Done> {
    match call
        .service
        .backup
        .retire_follower(&call.caller, &id)
        .await?
    {
        true => Ok(Done),
        false => Err(NotFound.with("No backup follower has this id", id)),
    }
}

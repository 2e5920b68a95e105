//! Cluster status and operations, in JSON: `/hearth/v1/cluster`.

use data_encoding::HEXLOWER;
use hearth_base::clock::Timestamp;
use hearth_base::telemetry::Usage;
use hearth_base::telemetry::health::Severity;
use hearth_base::worker::WorkerStatus;
use hearth_service::cluster::health_report::{Problem, Verdict};
use hearth_service::cluster::maintenance::{Deadline, DrainOutcome, Turn};
use hearth_service::cluster::notifications::Delivery;
use hearth_service::cluster::{
    ConnectionUsage, MemberStatus, NodeReport, Overview, Upgrade, ZoneReport, ZoneStatus,
};
use hearth_service::retention::RetentionStatus;

use crate::bodies::DateTime;
use crate::bodies::cluster::{
    AcceptedTolerance, ArchiveRetention, ByteUsage, ClusterHealth, ClusterMember, ClusterMembers,
    ClusterStatus, ClusterZone, Compaction, ConfirmedTime, FormatUpgrade, HealthFinding,
    HeldRetention, LeadershipTransfer, NodeAbsence, NodeConnections, NodeDrain, NodeLink,
    NodeMaintenance, NotificationRecipient, NotificationTest, RetentionDeletions, SetAside,
    StateChecksum, UnarchivedMessages, UpgradeBlocker, Worker,
};
use crate::handlers::operations::cluster_query::{ClusterQuery, LogIndex, NodeName};
use crate::handlers::prelude::*;

#[derive(Parameters)]
struct StatusOptions {
    /// Whether each node computes a checksum of its state.
    checksum: Flag,
}

/// Read the status and health of the cluster.
///
/// Returns the leader, the term, the voters, each node's replication progress, and the storage format with whatever
/// blocks the next one. With `checksum=true` the nodes also compare their state. This endpoint works without a quorum.
///
/// `health` is the result of the health checks. Its `status` is `ok`, `warning`, `degraded` or `critical`; `healthy` is
/// true for the first two, and `summary` is a human-readable line. Each of its `findings` has a `check`, a `severity`,
/// a `message` and the `node` that reported it, or null. `workers` lists the background tasks of all nodes, with
/// `lastRunDate`, `lastError`, `lastErrorDate` and, while a task keeps failing, `failingSinceDate`. Dates are Unix
/// milliseconds.
#[endpoint(GET "/hearth/v1/cluster", CLUSTERING)]
async fn overview(call: &Call, Query(options): Query<StatusOptions>) -> Json<ClusterStatus> {
    let overview = call.service.cluster.overview(options.checksum.0).await;
    let verdict = call.service.cluster.verdict(&overview);
    Json(cluster_status(call, &overview, &verdict))
}

/// List the members of the cluster.
///
/// The `nodes` of `GET /hearth/v1/cluster`.
#[endpoint(GET "/hearth/v1/cluster/nodes", CLUSTERING, key("id"))]
async fn nodes(call: &Call, Query(options): Query<StatusOptions>) -> JsonListing<ClusterMembers> {
    let overview = call.service.cluster.overview(options.checksum.0).await;
    JsonListing(members(&overview))
}

#[derive(Parameters)]
struct TransferOptions {
    /// The name or the id of the new leader; the default is the voter with the longest log.
    to: NodeName,
}

/// Transfer the Raft leadership.
///
/// Returns the new leader: `{"leader":3}`. A transfer to a node that sends no heartbeats is rejected with 503, without
/// interrupting writes. The transfer lasts until that leader fails, restarts or is drained. It is rejected with 400 if
/// the node is drained, or outside `cluster.leaderZone` while that zone has a healthy voter.
#[endpoint(POST "/hearth/v1/cluster/transfer", CLUSTERING, no_dry_run)]
async fn transfer(
    call: &Call,
    Query(options): Query<TransferOptions>,
) -> Result<Json<LeadershipTransfer>> {
    let (cluster, to) = (&call.service.cluster, options.to.find(call)?);
    let leader = cluster.transfer_leadership(&call.caller, to).await?;
    let name = cluster.node_name(leader);
    Ok(Json(LeadershipTransfer { leader, name }))
}

/// Accept a lower failure tolerance.
///
/// The health check `redundancy` warns while the voters tolerate less than they once did. After you have made the
/// cluster smaller on purpose, this makes its current tolerance the expected one.
#[endpoint(POST "/hearth/v1/cluster/tolerance/acceptance", CLUSTERING, no_dry_run)]
async fn accept_tolerance(call: &Call) -> Result<Json<AcceptedTolerance>> {
    let tolerance = call.service.cluster.accept_tolerance(&call.caller).await?;
    Ok(Json(AcceptedTolerance {
        failures: tolerance.failures,
        any_zone: tolerance.any_zone,
    }))
}

#[derive(Parameters)]
struct CompactOptions {
    /// From an earlier response, to wait for that compaction instead of beginning another.
    index: LogIndex,
}

/// Remove deleted data from the disks of all nodes.
///
/// First deletes what is beyond its retention. Waits for up to 25 seconds. **Check `finished`**: once it is true, no
/// node has deleted, erased or retracted text in its tables, its log or its snapshot any more. Until then the work
/// continues; repeat the request with the `index` of the response. `setAside` lists what repairs have moved out of the
/// way, which only you can delete. Returns 503 if a node is down.
#[endpoint(POST "/hearth/v1/cluster/compact", CLUSTERING, no_dry_run)]
async fn compact(
    call: &Call,
    ClusterQuery(options): ClusterQuery<CompactOptions>,
) -> Result<Json<Compaction>> {
    let cluster = &call.service.cluster;
    let compaction = cluster.compact(&call.caller, options.index.0).await?;
    let set_aside = |(node, path)| SetAside {
        node,
        name: cluster.node_name(node),
        path,
    };
    Ok(Json(Compaction {
        finished: compaction.is_finished,
        index: compaction.index,
        set_aside: compaction.set_aside.into_iter().map(set_aside).collect(),
    }))
}

/// Read the limits of the message archive.
///
/// The limits follow from `xmpp.archive_days` and `xmpp.archive_messages` in the configurations of all members. A shorter
/// retention of messages, files or the audit log is delayed for seven days, however it was set. `held` has the limits that apply
/// meanwhile, and `deletes` says what a confirmation would delete.
#[endpoint(GET "/hearth/v1/cluster/retention", CLUSTERING)]
async fn retention(call: &Call) -> Result<Json<ArchiveRetention>> {
    Ok(retention_response(call.service.retention.status().await?))
}

/// Confirm a shorter retention.
///
/// Ends the delay of a shorter retention. After a restore or a recovery, it also applies `requestedDays` and
/// `requestedMessages`. This **deletes the messages, files and audit entries beyond the limits** within seconds.
/// `deletes` counts them, so read it first, from `GET /cluster/retention` or a dry run. Only administrators can call it.
/// Unless a retention is delayed, it returns 503 while a member is down.
#[endpoint(POST "/hearth/v1/cluster/retention/confirmation", CLUSTERING)]
async fn confirm_retention(call: &Call) -> Result<Json<ArchiveRetention>> {
    let status = call.service.retention.confirm(&call.caller).await?;
    Ok(retention_response(status))
}

/// Confirm cluster time.
///
/// After cluster time has jumped forward by more than a day, deletions by age are held for a day, and the health check
/// `cluster_time` warns. This states that the current time is right, and so **deletes what is beyond its retention**
/// within seconds. Only administrators can call it.
#[endpoint(POST "/hearth/v1/cluster/time/confirmation", CLUSTERING)]
async fn confirm_time(call: &Call) -> Result<Json<ConfirmedTime>> {
    let time = call.service.cluster.confirm_time(&call.caller).await?;
    Ok(Json(ConfirmedTime {
        time: DateTime(time),
    }))
}

/// Discard the unarchived messages that releases before 0.5 have kept.
///
/// Reads all messages from before store format 5, and **deletes** those with a storage hint and those of rooms without
/// an archive. One that is undelivered, in a discussion history or less than a day old is deleted once that no longer
/// holds. A dry run only counts. Only administrators can call it.
#[endpoint(POST "/hearth/v1/cluster/retention/discard", CLUSTERING)]
async fn discard_unarchived(call: &Call) -> Result<Json<UnarchivedMessages>> {
    let (archive, extend) = (&call.service.archive, || call.deadline.extend());
    let messages = archive.discard_unarchived(&call.caller, extend).await?;
    Ok(Json(UnarchivedMessages { messages }))
}

fn retention_response(status: RetentionStatus) -> Json<ArchiveRetention> {
    let RetentionStatus {
        plan,
        hold,
        deletes,
    } = status;
    Json(ArchiveRetention {
        days: plan.effective.days,
        messages: plan.effective.messages,
        needs_confirmation: plan.requested != plan.effective || hold.is_some(),
        requested_days: plan.requested.days,
        requested_messages: plan.requested.messages,
        held: hold.map(|hold| HeldRetention {
            days: hold.limits.days,
            messages: hold.limits.messages,
            file_days: hold.limits.file_days,
            audit_days: hold.limits.audit_days,
            until: DateTime(hold.until),
        }),
        deletes: RetentionDeletions {
            messages: deletes.messages,
            files: deletes.files,
            audit_entries: deletes.audit_entries,
        },
    })
}

/// Send a test notification.
///
/// The node that receives the request sends a notification to each recipient in its `[notifications]` section, once.
/// **Check `delivered`**: a recipient that fails does not fail the request. Returns 400 if the node has no recipients.
#[endpoint(POST "/hearth/v1/cluster/notifications/test", CLUSTERING, no_dry_run)]
async fn test_notifications(call: &Call) -> Result<Json<NotificationTest>> {
    let deliveries = call.service.cluster.test_notifications().await?;
    let recipient = |Delivery { recipient, error }| NotificationRecipient { recipient, error };
    Ok(Json(NotificationTest {
        delivered: deliveries.iter().all(|delivery| delivery.error.is_none()),
        recipients: deliveries.into_iter().map(recipient).collect(),
    }))
}

#[derive(Parameters)]
struct DrainTarget {
    /// The name or the id of the node; the default is the node that receives the request.
    node: NodeName,
}

#[derive(Parameters)]
struct DrainOptions {
    /// The time until the node is overdue, such as `2h`; the default is `30m`, or a later deadline that the node
    /// already has.
    deadline: Option<String>,
    /// Fail unless the cluster can spare the node now and no other node has the turn.
    if_safe: bool,
}

/// Drain a node before stopping it.
///
/// Drains the node given by `node`, or else the node that receives the request. It fails its readiness check, so that
/// load balancers route traffic elsewhere, and transfers leadership. It continues to serve requests.
///
/// The node is in maintenance until it serves again, after a restart or an undrain. Repeating the request sets a new
/// deadline, also while the node is away. **Check `warnings`**: an unsafe drain does not fail the request.
///
/// With `ifSafe=true`, only one node is in maintenance at a time, and 200 means that you can stop it at once. That
/// response takes three seconds. Repeat the request after 409 or 503, with `node` and a new idempotency key. Returns
/// 400 with fewer than three members.
///
/// # Errors
/// - `IllegalState`, with the reason in the message.
#[endpoint(POST "/hearth/v1/cluster/drain", CLUSTERING, no_dry_run)]
async fn drain(
    call: &Call,
    Query(target): Query<DrainTarget>,
    ClusterQuery(options): ClusterQuery<DrainOptions>,
) -> Result<Json<NodeDrain>> {
    let (cluster, node) = (&call.service.cluster, target.node.find(call)?);
    let deadline = Deadline::parse(options.deadline.as_deref())?;
    let turn = match options.if_safe {
        true => cluster.drain_if_safe(&call.caller, node, deadline).await?,
        false => Turn::Taken(cluster.drain(&call.caller, node, deadline).await?),
    };
    match turn {
        Turn::Taken(outcome) => Ok(drain_response(outcome)),
        Turn::Blocked(reason) => Err(IllegalState.with(reason, "")),
    }
}

/// Return a drained node to service.
///
/// Ends the node's maintenance. A node that is away is reported as unreachable from then on.
#[endpoint(DELETE "/hearth/v1/cluster/drain", CLUSTERING, no_dry_run)]
async fn undrain(call: &Call, Query(target): Query<DrainTarget>) -> Result<Json<NodeDrain>> {
    let node = target.node.find(call)?;
    let outcome = call.service.cluster.undrain(&call.caller, node).await?;
    Ok(drain_response(outcome))
}

fn drain_response(outcome: DrainOutcome) -> Json<NodeDrain> {
    Json(NodeDrain {
        node: outcome.node,
        name: outcome.name,
        deadline_time: outcome.deadline.map(Timestamp::millis),
        warnings: outcome.warnings,
    })
}

text_segment! {
    /// The `id` or the `name` of a node
    Member = "id", example "3"
}

#[derive(Parameters)]
struct RemoveOptions {
    /// Remove it even if uploaded files are left on too few nodes, or another node has damaged data.
    force: Flag,
}

/// Remove a node from the cluster permanently.
///
/// `id` is the `id` or the `name` from `GET /hearth/v1/cluster/nodes`. A removed node cannot rejoin with its old data.
///
/// Returns 503 while the removal would leave an uploaded file on fewer than a quorum of the remaining voters, and 400
/// if the node may hold the only copy of one. It also returns 503 while another node has damaged data. `force=true`
/// skips these checks.
#[endpoint(DELETE "/hearth/v1/cluster/nodes/{id}", CLUSTERING, no_dry_run)]
async fn remove(
    call: &Call,
    Path(member): Path<Member>,
    Query(RemoveOptions { force }): Query<RemoveOptions>,
) -> Result<Done> {
    let cluster = &call.service.cluster;
    let id = cluster.find_node_to_remove(&member)?;
    cluster.remove_node(&call.caller, id, force.0).await?;
    Ok(Done)
}

fn cluster_status(call: &Call, overview: &Overview, verdict: &Verdict) -> ClusterStatus {
    let voters = |voter: bool| {
        overview
            .members
            .iter()
            .filter(move |member| member.voter == voter)
            .map(|member| member.id)
            .collect::<Vec<_>>()
    };
    let senior = overview
        .members
        .iter()
        .find(|member| member.seniority == Some(1))
        .map(|member| member.uuid.to_string());
    ClusterStatus {
        cluster_id: overview.cluster.to_string(),
        node_id: overview.queried_node,
        state: overview.role.clone(),
        term: overview.term,
        leader: overview.leader,
        voters: voters(true),
        learners: voters(false),
        senior,
        committed: overview.committed,
        applied: overview.applied,
        format: overview.format,
        next_format: overview.next_format().map(next_format),
        tolerates_zone_failure: verdict.zones.as_ref().map(ZoneReport::tolerates_failure),
        zone_summary: verdict.zones.as_ref().map(ZoneReport::summary),
        zones: verdict
            .zones
            .iter()
            .flat_map(|report| &report.zones)
            .map(zone)
            .collect(),
        leader_zone: overview.leader_zone.clone(),
        nodes: members(overview),
        health: health(verdict),
        silences: crate::handlers::operations::silences::active(call, &call.service.local()),
        workers: workers(overview),
    }
}

fn zone(zone: &ZoneStatus) -> ClusterZone {
    ClusterZone {
        name: zone.name.clone(),
        nodes: zone.nodes,
        voters: zone.voters,
        critical: zone.is_critical,
    }
}

fn health(verdict: &Verdict) -> ClusterHealth {
    let finding = |problem: &Problem| HealthFinding {
        check: problem.finding.check.clone(),
        severity: problem.finding.severity.name().to_owned(),
        node: match (&problem.node, &problem.named[..]) {
            (Some((id, _)), _) | (None, [(id, _)]) => Some(*id),
            _ => None,
        },
        message: problem.text(),
        remedy: problem.remedy().map(str::to_owned),
    };
    ClusterHealth {
        status: verdict.severity().map_or("ok", Severity::name).to_owned(),
        healthy: verdict.is_healthy(),
        summary: verdict.headline(),
        findings: verdict.problems.iter().map(finding).collect(),
    }
}

/// The background tasks of all nodes that responded.
fn workers(overview: &Overview) -> Vec<Worker> {
    let workers = overview.members.iter().flat_map(|member| {
        let workers = member.report.iter().flat_map(|report| &report.workers);
        workers.map(|status| worker(member, status))
    });
    workers.collect()
}

fn worker(member: &MemberStatus, status: &WorkerStatus) -> Worker {
    let (last_error_at, last_error) = status.last_error.clone().unzip();
    Worker {
        node: member.id,
        node_name: member.name.clone(),
        name: status.name.clone(),
        leader_only: status.leader_only,
        last_run_date: status.last_run.map(Timestamp::millis),
        failing_since_date: status.failing_since.map(Timestamp::millis),
        last_error_date: last_error_at.map(Timestamp::millis),
        last_error,
    }
}

/// The next format version, and the nodes that block it.
fn next_format(upgrade: Upgrade) -> FormatUpgrade {
    let blockers = upgrade.waits_for.into_iter();
    FormatUpgrade {
        format: upgrade.format,
        waits_for: blockers
            .map(|(id, why)| UpgradeBlocker { id, why })
            .collect(),
    }
}

fn members(overview: &Overview) -> ClusterMembers {
    let members = overview.members.iter();
    ClusterMembers(
        members
            .map(|member| entity(overview.leader, member))
            .collect(),
    )
}

fn entity(leader: Option<u64>, member: &MemberStatus) -> ClusterMember {
    let report = member.report.as_ref();
    let checksum = report.and_then(|report| report.checksum.as_ref());
    ClusterMember {
        id: member.id,
        name: member.name.clone(),
        uuid: member.uuid.to_string(),
        address: member.address.clone(),
        host: member.host.clone(),
        place: member.seniority,
        incarnation: member.incarnation,
        joined_time: member.joined.map(Timestamp::millis),
        zone: member.zone.clone(),
        voter: member.voter,
        leader: leader == Some(member.id),
        senior: member.seniority == Some(1),
        up: member.seniority.is_some(),
        reachable: report.is_some(),
        absence: member.absence.as_ref().map(|absence| NodeAbsence {
            reason: absence.reason.name().to_owned(),
            message: absence.message(),
            since_time: absence.since.millis(),
        }),
        draining: report.map(|report| report.draining),
        maintenance: member.maintenance.map(|one| NodeMaintenance {
            start_time: one.since.millis(),
            deadline_time: one.deadline.millis(),
            overdue: one.is_overdue(Timestamp::now()),
        }),
        last_log: report.map(|report| report.last_log),
        applied: report.map(|report| report.applied),
        lag: report.map(|report| report.lag),
        version: report.map(|report| report.version.clone()),
        formats: report.map(|report| report.formats),
        checksum: checksum.map(|(index, sum)| StateChecksum {
            index: *index,
            value: HEXLOWER.encode(sum),
        }),
        links: links(member),
        memory: report.and_then(NodeReport::memory_usage).map(bytes),
        disk: report.and_then(NodeReport::disk_usage).map(bytes),
        connections: report.and_then(connections),
    }
}

fn bytes(Usage { used, limit }: Usage) -> ByteUsage {
    ByteUsage { used, limit }
}

fn connections(report: &NodeReport) -> Option<Vec<NodeConnections>> {
    let describe = |one: &ConnectionUsage| NodeConnections {
        kind: one.kind.clone(),
        used: one.usage.used,
        limit: one.usage.limit,
    };
    let all = &report.connections;
    (!all.is_empty()).then(|| all.iter().map(describe).collect())
}

fn links(member: &MemberStatus) -> Option<Vec<NodeLink>> {
    let report = member.report.as_ref()?;
    let working = report
        .round_trips
        .iter()
        .map(|(node, time)| (*node, Some(time.as_secs_f64())));
    let broken = report.unreachable.iter().map(|node| (*node, None));
    let link = |(node, seconds): (u64, Option<f64>)| NodeLink {
        node,
        reachable: seconds.is_some(),
        round_trip_seconds: seconds,
    };
    Some(working.chain(broken).map(link).collect())
}

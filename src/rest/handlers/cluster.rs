//! Cluster status and operations, in JSON: `/hearth/v1/cluster`.

use actix_web::http::StatusCode;
use data_encoding::HEXLOWER;
use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::Severity;
use hearth_base::worker::WorkerStatus;
use hearth_service::cluster::health_report::{Problem, Verdict};
use hearth_service::cluster::maintenance::{Deadline, DrainOutcome, Turn};
use hearth_service::cluster::notifications::Delivery;
use hearth_service::cluster::{MemberStatus, Overview, Upgrade, ZoneReport, ZoneStatus};
use hearth_service::retention::RetentionPlan;

use crate::bodies::cluster::{
    ArchiveRetention, ClusterHealth, ClusterMember, ClusterMembers, ClusterStatus, ClusterZone,
    Compaction, FormatUpgrade, HealthFinding, LeadershipTransfer, NodeDrain, NodeLink,
    NodeMaintenance, NotificationRecipient, NotificationTest, SetAside, StateChecksum,
    UnarchivedMessages, UpgradeBlocker, Worker,
};
use crate::request::error::{ApiError, Result};
use crate::request::{Call, Response};

/// `GET /hearth/v1/cluster`
pub(crate) async fn overview(call: Call) -> Result<Response> {
    let overview = load_overview(&call).await;
    let verdict = call.service.cluster.verdict(&overview);
    Ok(Response::json(
        StatusCode::OK,
        &cluster_status(&call, &overview, &verdict),
    ))
}

/// `GET /hearth/v1/cluster/nodes`
pub(crate) async fn nodes(call: Call) -> Result<Response> {
    let overview = load_overview(&call).await;
    Ok(Response::json_list(members(&overview)))
}

/// `POST /hearth/v1/cluster/transfer`
pub(crate) async fn transfer(call: Call) -> Result<Response> {
    let to = node_parameter(&call, "to")?;
    let leader = call
        .service
        .cluster
        .transfer_leadership(&call.caller, to)
        .await?;
    Ok(Response::json(
        StatusCode::OK,
        &LeadershipTransfer {
            leader,
            name: call.service.cluster.node_name(leader),
        },
    ))
}

pub(super) fn index_parameter(call: &Call) -> Result<Option<u64>> {
    let index = call.query.get("index").map(str::parse).transpose();
    index.map_err(|_| ApiError::illegal("index must be the number of a log entry", &call.path))
}

/// `POST /hearth/v1/cluster/compact`
pub(crate) async fn compact(call: Call) -> Result<Response> {
    let index = index_parameter(&call)?;
    let compaction = call.service.cluster.compact(&call.caller, index).await?;
    let set_aside = compaction
        .set_aside
        .into_iter()
        .map(|(node, path)| SetAside {
            node,
            name: call.service.cluster.node_name(node),
            path,
        });
    let body = Compaction {
        finished: compaction.is_finished,
        index: compaction.index,
        set_aside: set_aside.collect(),
    };
    Ok(Response::json(StatusCode::OK, &body))
}

/// `GET /hearth/v1/cluster/retention`
pub(crate) async fn retention(call: Call) -> Result<Response> {
    Ok(retention_response(call.service.retention.plan().await?))
}

/// `POST /hearth/v1/cluster/retention/confirmation`
pub(crate) async fn confirm_retention(call: Call) -> Result<Response> {
    let plan = call.service.retention.confirm(&call.caller).await?;
    Ok(retention_response(plan))
}

/// `POST /hearth/v1/cluster/retention/discard`
pub(crate) async fn discard_unarchived(call: Call) -> Result<Response> {
    let discarded = call
        .service
        .archive
        .discard_unarchived(&call.caller, || call.deadline.extend());
    let messages = discarded.await?;
    Ok(Response::json(
        StatusCode::OK,
        &UnarchivedMessages { messages },
    ))
}

fn retention_response(plan: RetentionPlan) -> Response {
    let body = ArchiveRetention {
        days: plan.effective.days,
        messages: plan.effective.messages,
        needs_confirmation: plan.requested != plan.effective,
        requested_days: plan.requested.days,
        requested_messages: plan.requested.messages,
    };
    Response::json(StatusCode::OK, &body)
}

/// `POST /hearth/v1/cluster/notifications/test`
pub(crate) async fn test_notifications(call: Call) -> Result<Response> {
    let deliveries = call.service.cluster.test_notifications().await?;
    let recipient = |Delivery { recipient, error }| NotificationRecipient { recipient, error };
    let body = NotificationTest {
        delivered: deliveries.iter().all(|delivery| delivery.error.is_none()),
        recipients: deliveries.into_iter().map(recipient).collect(),
    };
    Ok(Response::json(StatusCode::OK, &body))
}

/// `POST /hearth/v1/cluster/drain`
pub(crate) async fn drain(call: Call) -> Result<Response> {
    let (cluster, node) = (&call.service.cluster, node_parameter(&call, "node")?);
    let deadline = Deadline::parse(call.query.get("deadline"))?;
    let outcome = match call.query.get("ifSafe") {
        None | Some("false") => cluster.drain(&call.caller, node, deadline).await?,
        Some("true") => match cluster.drain_if_safe(&call.caller, node, deadline).await? {
            Turn::Taken(outcome) => outcome,
            Turn::Blocked(reason) => {
                return Err(ApiError::conflict("IllegalStateException", reason, ""));
            }
        },
        Some(_) => {
            return Err(ApiError::illegal(
                "ifSafe must be true or false",
                &call.path,
            ));
        }
    };
    Ok(drain_response(outcome))
}

/// `DELETE /hearth/v1/cluster/drain`
pub(crate) async fn undrain(call: Call) -> Result<Response> {
    let node = node_parameter(&call, "node")?;
    let outcome = call.service.cluster.undrain(&call.caller, node).await?;
    Ok(drain_response(outcome))
}

fn drain_response(outcome: DrainOutcome) -> Response {
    let body = NodeDrain {
        node: outcome.node,
        name: outcome.name,
        deadline_time: outcome.deadline.map(Timestamp::millis),
        warnings: outcome.warnings,
    };
    Response::json(StatusCode::OK, &body)
}

/// `DELETE /hearth/v1/cluster/nodes/{id}`
pub(crate) async fn remove(call: Call) -> Result<Response> {
    let id = call.service.cluster.find_node_to_remove(call.param(0))?;
    let force = call.query.flag("force");
    call.service
        .cluster
        .remove_node(&call.caller, id, force)
        .await?;
    Ok(Response::Empty(StatusCode::OK))
}

async fn load_overview(call: &Call) -> Overview {
    call.service
        .cluster
        .overview(call.query.flag("checksum"))
        .await
}

/// The id of the node that a query parameter names.
pub(super) fn node_parameter(call: &Call, parameter: &str) -> Result<Option<u64>> {
    let text = call.query.get(parameter);
    Ok(text
        .map(|text| call.service.cluster.find_node(text))
        .transpose()?)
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
        silences: super::silences::active(call, &call.service.local()),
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
        severity: problem.finding.severity.name(),
        node: match (&problem.node, &problem.named[..]) {
            (Some((id, _)), _) | (None, [(id, _)]) => Some(*id),
            _ => None,
        },
        message: problem.text(),
        remedy: problem.finding.remedy(),
    };
    ClusterHealth {
        status: verdict.severity().map_or("ok", Severity::name),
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
    }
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

//! Decides when the cluster raises its store format, and to which.
//!
//! A raise locks out every release that cannot read the new format, so it normally waits for all members. Below
//! [`OLDEST_SERVED`] that would turn one dead machine into an outage, because only a node that serves can remove it.

use hearth_base::formats::OLDEST_SERVED;

use super::{Action, ClusterView, MemberView, RESPONSIVE_WINDOW};

pub(super) fn raise(view: &ClusterView) -> Option<Action> {
    let common = common_format(view).filter(|common| *common >= OLDEST_SERVED);
    let format = common.or_else(|| can_serve(view).then_some(OLDEST_SERVED))?;
    (format > view.format).then_some(Action::Raise(format))
}

/// The newest format that every member supports, once all of them have sent a heartbeat to this leader.
fn common_format(view: &ClusterView) -> Option<u8> {
    let newest = view.members.iter().map(|member| reported(view, member));
    newest.collect::<Option<Vec<u8>>>()?.into_iter().min()
}

/// Whether every member either supports [`OLDEST_SERVED`] or has fallen silent. The raise itself checks that the former
/// are a quorum.
fn can_serve(view: &ClusterView) -> bool {
    view.members.iter().all(|member| {
        reported(view, member) >= Some(OLDEST_SERVED) || view.silence(member) > RESPONSIVE_WINDOW
    })
}

/// The newest format that the member has reported to this leader.
fn reported(view: &ClusterView, member: &MemberView) -> Option<u8> {
    let heartbeat = member.heartbeat.as_ref()?;
    (heartbeat.at >= view.leader_since).then(|| heartbeat.newest_format())
}

//! Adds, lists and ends silences. A silence holds back alarms, and changes neither findings nor incidents.

use hearth_base::clock::Timestamp;
use hearth_base::telemetry::health::{Check, Subject};
use hearth_state::nodes::Command as Nodes;
use hearth_state::silences::{Matcher, NewSilence, Silence};
use hearth_state::{Command, Refusal, Reply, State};

use super::maintenance::{invalid, parse_period};
use super::{ClusterManager, NodeId};
use crate::common::backend::Request;
use crate::{AuditText, Backend, Caller, ServiceError};

pub const DEFAULT_PERIOD: &str = "1h";
const MAX_COMMENT_CHARS: usize = 200;

/// A silence as an operator has entered it.
#[derive(Clone, Copy, Debug)]
pub struct SilenceRequest<'a> {
    pub check: Option<&'a str>,
    pub node: Option<&'a str>,
    pub period: Option<&'a str>,
    pub comment: Option<&'a str>,
}

#[derive(Clone, Debug)]
pub struct SilenceStatus {
    pub silence: Silence,
    /// The name of its node, or the UUID of one that is no longer a member.
    pub node: Option<String>,
    /// What it mutes, such as `disk_space on chat-2`.
    pub summary: String,
}

/// Whether the alarms of a finding are held back. It reads the local state, so it needs no quorum.
pub(super) fn is_silenced(backend: &Backend, check: &str, node: Option<NodeId>) -> bool {
    let uuid = || {
        let mut members = backend.cluster.members().into_iter();
        Some(members.find(|member| Some(member.id) == node)?.uuid)
    };
    let state = backend.local();
    let mut silences = state.nodes.silences(Timestamp::now());
    silences.any(|silence| silence.matcher.matches(check, uuid()))
}

/// Whether an incident of this check can be about one node.
fn has_nodes(check: &str) -> bool {
    Check::named(check).is_some_and(|check| check.subject() == Subject::Node)
}

impl SilenceRequest<'_> {
    fn validate(&self) -> Result<(), String> {
        let mut checks: Vec<&str> = Check::ALL.iter().map(|check| check.name()).collect();
        checks.sort_unstable();
        let is_short_line = |text: &str| {
            text.chars().count() <= MAX_COMMENT_CHARS && !text.contains(char::is_control)
        };
        match (self.check, self.node) {
            (None, None) => Err("a silence needs a check, a node or both".to_owned()),
            (Some(check), _) if !checks.contains(&check) => Err(format!(
                "there is no check of that name; the checks are {}",
                checks.join(", ")
            )),
            (Some(check), Some(_)) if !has_nodes(check) => Err(format!(
                "the check {check} is about the whole cluster; silence it without a node"
            )),
            _ if !self.comment.is_none_or(is_short_line) => Err(format!(
                "the comment must be one line of at most {MAX_COMMENT_CHARS} characters"
            )),
            _ => Ok(()),
        }
    }
}

impl ClusterManager {
    /// The active silences in this state, oldest first.
    pub fn silences(&self, state: &State) -> Vec<SilenceStatus> {
        let active = state.nodes.silences(Timestamp::now()).cloned();
        active.map(|silence| self.silence_status(silence)).collect()
    }

    /// Adds a silence, which replaces one for the same check and node.
    ///
    /// # Errors
    /// The request is invalid, there are too many silences, or the cluster is unavailable.
    pub async fn add_silence(
        &self,
        caller: &Caller,
        request: SilenceRequest<'_>,
    ) -> Result<SilenceStatus, ServiceError> {
        request.validate().map_err(invalid)?;
        let period = request.period.unwrap_or(DEFAULT_PERIOD);
        let seconds = parse_period("the period", period)?;

        // The node may just have joined.
        self.backend.read_for(caller).await?;
        let find_member = |name| self.member(Some(self.find_node(name)?));
        let member = request.node.map(find_member).transpose()?;
        let new = NewSilence {
            matcher: Matcher {
                check: request.check.map(str::to_owned),
                node: member.map(|member| member.uuid),
            },
            comment: request.comment.map(str::to_owned),
            seconds,
        };
        let mut details = vec![format!("seconds = {seconds}")];
        details.extend(request.comment.map(|text| format!("comment = {text}")));
        let summary = format!("silenced {}", self.describe_matcher(&new.matcher));
        let command = Command::Nodes(Nodes::AddSilence(new.clone()));
        let write = Request::audited(caller, AuditText::with_details(summary, details), command);
        let Reply::Number(id) = self.backend.execute_with_reply(write).await? else {
            return Err(ServiceError::internal("the new silence has no id"));
        };
        let (state, now) = (self.backend.local_for(caller), Timestamp::now());
        let stored = state.nodes.silences(now).find(|one| one.id == id);
        // A retry may come after the silence has ended.
        Ok(self.silence_status(stored.cloned().unwrap_or(Silence {
            id,
            matcher: new.matcher,
            comment: new.comment,
            start: now,
            end: now,
        })))
    }

    /// Ends a silence early. Returns `false` if no active silence has this id.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn end_silence(&self, caller: &Caller, id: u64) -> Result<bool, ServiceError> {
        let state = self.backend.read_for(caller).await?;
        let silences = self.silences(&state);
        // An unknown id is proposed too, so that a retry gets the outcome of its first attempt.
        let text = AuditText::new(match silences.iter().find(|one| one.silence.id == id) {
            Some(one) => format!("ended silence {id} of {}", one.summary),
            None => format!("ended silence {id}"),
        });
        let write = Request::audited(caller, text, Command::Nodes(Nodes::EndSilence(id)));
        match self.backend.execute(write).await {
            Err(ServiceError::Refused(Refusal::PreconditionFailed)) => Ok(false),
            result => result.map(|()| true),
        }
    }

    fn silence_status(&self, silence: Silence) -> SilenceStatus {
        SilenceStatus {
            node: self.matched_node(&silence.matcher),
            summary: self.describe_matcher(&silence.matcher),
            silence,
        }
    }

    fn matched_node(&self, matcher: &Matcher) -> Option<String> {
        let (uuid, members) = (matcher.node?, self.backend.cluster.members());
        let member = members.into_iter().find(|member| member.uuid == uuid);
        Some(member.map_or_else(|| uuid.to_string(), |member| member.name))
    }

    fn describe_matcher(&self, matcher: &Matcher) -> String {
        let check = matcher.check.as_deref().unwrap_or("all checks");
        let node = self.matched_node(matcher);
        format!("{check} on {}", node.as_deref().unwrap_or("all nodes"))
    }
}

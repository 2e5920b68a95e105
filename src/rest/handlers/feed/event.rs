//! Change events in the CloudEvents 1.0 format. They name the changed item and never include its
//! content.

use actix_web::http::StatusCode;
use hearth_base::position::{Epoch, Position};
use hearth_base::scopes::{Area, Scope};
use hearth_service::feed::{PositionExpired, UnreadEntry};
use hearth_service::{Caller, ServiceError};
use hearth_state::changes::{ChangeKind, Entry, ItemChange, Kind};

use crate::bodies::DateTime;
use crate::bodies::changes::{ChangeEvent, ChangesLostError, ChangesLostEvent, Gap};
use crate::request::Call;
use crate::request::error::{ApiError, Result};

const CLOUDEVENTS_VERSION: &str = "1.0";

/// The events that a caller has requested and is permitted to see.
pub struct Filter {
    kinds: Vec<Kind>,
    /// Whether the caller may see who made a change.
    sees_audit: bool,
    /// The caller's name: callers always see which changes were their own.
    caller_name: String,
}

impl Filter {
    /// The filter of a request. Without `types`, it selects all kinds that the caller may read.
    ///
    /// # Errors
    /// 400 for an unknown type, 403 if the caller may not read it, 503 if the cluster's storage
    /// format does not support it yet.
    pub fn of(call: &Call) -> Result<Self> {
        let (query, caller) = (&call.query, &call.caller);
        let types = query.get("types").filter(|types| !types.is_empty());
        let kinds = types.map_or_else(|| Ok(Vec::new()), kinds)?;
        let is_missing = |scope: &Scope| !caller.has_scope(*scope);
        let missing = kinds.iter().map(|kind| kind.scope()).find(is_missing);
        if let Some(scope) = missing {
            let message = format!("{} lacks the scope {scope}", caller.name);
            return Err(ApiError {
                message: message.into(),
                ..ApiError::plain(StatusCode::FORBIDDEN, "")
            });
        }
        let format = call.service.local().nodes.format();
        if let Some(kind) = kinds.iter().find(|kind| kind.first_format() > format) {
            let reason = format!(
                "The feed has {} events from storage format {} on, which is written once all nodes run a release that knows it",
                kind.name(),
                kind.first_format()
            );
            return Err(ServiceError::Temporary(reason).into());
        }
        Ok(Self::permitted(&kinds, caller))
    }

    /// Selects those of `kinds` that the caller may currently read. An empty `kinds` means all.
    pub fn permitted(kinds: &[Kind], caller: &Caller) -> Self {
        let all = Kind::ALL.into_iter().map(|(kind, ..)| kind);
        let is_wanted = |kind: &Kind| kinds.is_empty() || kinds.contains(kind);
        let (area, writes) = (Area::Audit, false);
        Self {
            kinds: all
                .filter(|kind| is_wanted(kind) && caller.has_scope(kind.scope()))
                .collect(),
            sees_audit: caller.has_scope(Scope { area, writes }),
            caller_name: caller.name.clone(),
        }
    }

    /// The events of a feed entry, each with its offset among the entry's changes.
    pub fn events<'n>(
        &'n self,
        epoch: Epoch,
        news: &'n UnreadEntry,
    ) -> impl Iterator<Item = (usize, Position, ChangeEvent)> + use<'n> {
        let entry = &*news.entry;
        let touches = entry.touches.iter().enumerate().skip(news.skip);
        let wanted = touches.filter(|(_, touch)| self.kinds.contains(&touch.kind));
        wanted.map(move |(offset, touch)| {
            let event = u32::try_from(offset).unwrap_or(u32::MAX);
            let position = Position {
                life: epoch,
                index: entry.index,
                event: Some(entry.offset.saturating_add(event)),
            };
            (offset, position, self.event(position, entry, touch))
        })
    }

    fn event(&self, position: Position, entry: &Entry, touch: &ItemChange) -> ChangeEvent {
        let (kind, epoch) = (touch.kind.name(), position.life);
        let change = match touch.change_kind {
            ChangeKind::Created => "created",
            ChangeKind::Updated => "updated",
            ChangeKind::Deleted => "deleted",
            ChangeKind::Invalidated => "invalidated",
        };
        let subject = match touch.change_kind {
            ChangeKind::Invalidated => kind.to_owned(),
            _ => format!("{kind}/{}", touch.name),
        };
        let mut event = ChangeEvent {
            specversion: CLOUDEVENTS_VERSION,
            id: position.to_string(),
            source: format!("/hearth/{epoch}"),
            kind: format!("{kind}.{change}"),
            subject,
            time: DateTime(entry.at),
            by: None,
            audit: None,
            from: None,
            to: None,
        };
        if let Some((by, audit)) = &entry.origin.audited
            && (self.sees_audit || *by == self.caller_name)
        {
            event.by = Some(by.clone());
            event.audit = Some(*audit);
        }
        let renamed = match touch.kind {
            Kind::Users => entry.origin.renamed.as_ref(),
            Kind::Groups => entry.origin.renamed_group.as_ref(),
            _ => None,
        };
        if let Some((from, to)) = renamed {
            match touch.change_kind {
                ChangeKind::Deleted if touch.name == *from => {
                    event.to = Some(format!("{kind}/{to}"))
                }
                ChangeKind::Created if touch.name == *to => {
                    event.from = Some(format!("{kind}/{from}"))
                }
                _ => {}
            }
        }
        event
    }
}

/// Parses a comma-separated list of item kinds.
///
/// # Errors
/// 400 if there is no such kind.
pub fn kinds(types: &str) -> Result<Vec<Kind>> {
    let kind = |name: &str| {
        Kind::from_name(name).ok_or_else(|| {
            let known = Kind::ALL.map(|(_, name, _)| name).join(", ");
            ApiError::illegal(format!("types has some of these: {known}"), name)
        })
    };
    types.split(',').map(str::trim).map(kind).collect()
}

/// The error for changes that have expired. `requested` is the position that the client asked for.
pub fn expired(expired: &PositionExpired, requested: &str) -> ChangesLostError {
    ChangesLostError {
        exception: "GoneException",
        message: "These changes are no longer kept",
        gap: gap(expired, requested),
    }
}

/// The same as an event, after which the reader continues from the current position.
pub fn lost_event(lost: &PositionExpired, requested: &str) -> ChangesLostEvent {
    ChangesLostEvent {
        specversion: CLOUDEVENTS_VERSION,
        id: lost.now.to_string(),
        source: format!("/hearth/{}", lost.now.life),
        kind: "changes.lost",
        gap: gap(lost, requested),
    }
}

fn gap(lost: &PositionExpired, requested: &str) -> Gap {
    Gap {
        resource: requested.to_owned(),
        oldest: lost.oldest.to_string(),
        now: lost.now.to_string(),
    }
}

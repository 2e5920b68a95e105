//! Change events in the CloudEvents 1.0 format. They name the changed item and never include its
//! content.

use actix_web::http::StatusCode;
use hearth_base::position::{Life, Position};
use hearth_base::scopes::{Area, Scope};
use hearth_service::feed::{Lost, News};
use hearth_service::{Caller, ServiceError};
use hearth_state::changes::{Deed, Entry, Kind, Touch};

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
    own: String,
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
        let is_missing = |scope: &Scope| !caller.has(*scope);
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
            let why = format!(
                "The feed has {} events from storage format {} on, which is written once all nodes run a release that knows it",
                kind.name(),
                kind.first_format()
            );
            return Err(ServiceError::NotNow(why).into());
        }
        Ok(Self::now(&kinds, caller))
    }

    /// Selects those of `kinds` that the caller may currently read. An empty `kinds` means all.
    pub fn now(kinds: &[Kind], caller: &Caller) -> Self {
        let all = Kind::ALL.into_iter().map(|(kind, ..)| kind);
        let is_wanted = |kind: &Kind| kinds.is_empty() || kinds.contains(kind);
        let (area, writes) = (Area::Audit, false);
        Self {
            kinds: all
                .filter(|kind| is_wanted(kind) && caller.has(kind.scope()))
                .collect(),
            sees_audit: caller.has(Scope { area, writes }),
            own: caller.name.clone(),
        }
    }

    /// The events of a feed entry, each with its offset among the entry's changes.
    pub fn events<'n>(
        &'n self,
        life: Life,
        news: &'n News,
    ) -> impl Iterator<Item = (usize, Position, ChangeEvent)> + use<'n> {
        let entry = &*news.entry;
        let touches = entry.touches.iter().enumerate().skip(news.skip);
        let wanted = touches.filter(|(_, touch)| self.kinds.contains(&touch.kind));
        wanted.map(move |(place, touch)| {
            let event = u32::try_from(place).unwrap_or(u32::MAX);
            let position = Position {
                life,
                index: entry.index,
                event: Some(entry.before.saturating_add(event)),
            };
            (place, position, self.event(position, entry, touch))
        })
    }

    fn event(&self, position: Position, entry: &Entry, touch: &Touch) -> ChangeEvent {
        let (kind, life) = (touch.kind.name(), position.life);
        let deed = match touch.deed {
            Deed::Created => "created",
            Deed::Updated => "updated",
            Deed::Deleted => "deleted",
            Deed::Invalidated => "invalidated",
        };
        let subject = match touch.deed {
            Deed::Invalidated => kind.to_owned(),
            _ => format!("{kind}/{}", touch.name),
        };
        let mut event = ChangeEvent {
            specversion: CLOUDEVENTS_VERSION,
            id: position.to_string(),
            source: format!("/hearth/{life}"),
            kind: format!("{kind}.{deed}"),
            subject,
            time: DateTime(entry.at),
            by: None,
            audit: None,
            from: None,
            to: None,
        };
        if let Some((by, audit)) = &entry.origin.audited
            && (self.sees_audit || *by == self.own)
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
            match touch.deed {
                Deed::Deleted if touch.name == *from => event.to = Some(format!("{kind}/{to}")),
                Deed::Created if touch.name == *to => event.from = Some(format!("{kind}/{from}")),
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
        Kind::named(name).ok_or_else(|| {
            let known = Kind::ALL.map(|(_, name, _)| name).join(", ");
            ApiError::illegal(format!("types must be a list of: {known}"), name)
        })
    };
    types.split(',').map(str::trim).map(kind).collect()
}

/// The error for changes that have expired. `requested` is the position that the client asked for.
pub fn lost(lost: &Lost, given: &str) -> ChangesLostError {
    ChangesLostError {
        exception: "GoneException",
        message: "These changes are no longer kept",
        gap: gap(lost, given),
    }
}

/// The same as an event, after which the reader continues from the current position.
pub fn lost_event(lost: &Lost, given: &str) -> ChangesLostEvent {
    ChangesLostEvent {
        specversion: CLOUDEVENTS_VERSION,
        id: lost.now.to_string(),
        source: format!("/hearth/{}", lost.now.life),
        kind: "changes.lost",
        gap: gap(lost, given),
    }
}

fn gap(lost: &Lost, given: &str) -> Gap {
    Gap {
        resource: given.to_owned(),
        oldest: lost.oldest.to_string(),
        now: lost.now.to_string(),
    }
}

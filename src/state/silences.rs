//! Silences, which mute the notifications about a health check, a node or both for a period.
//!
//! An expired silence has no effect, and is removed when the next one is added.

use std::time::Duration;

use hearth_base::clock::Timestamp;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{Context, Exceeded, Refusal};

pub(crate) const MAX_SILENCES: usize = 100;

/// The findings that a silence applies to. A field that is `None` matches all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Matcher {
    pub check: Option<String>,
    pub node: Option<Uuid>,
}

impl Matcher {
    /// `node` is `None` for a finding about the whole cluster.
    pub fn matches(&self, check: &str, node: Option<Uuid>) -> bool {
        self.check.as_deref().is_none_or(|own| own == check)
            && self.node.is_none_or(|own| Some(own) == node)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silence {
    /// The log index of the entry that added it.
    pub id: u64,
    pub matcher: Matcher,
    pub comment: Option<String>,
    pub start: Timestamp,
    pub end: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewSilence {
    pub matcher: Matcher,
    pub comment: Option<String>,
    pub seconds: u32,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Silences(OrdMap<u64, Silence>);

impl Silences {
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Silence> {
        self.0.values()
    }

    pub(crate) fn active(&self, at: Timestamp) -> impl Iterator<Item = &Silence> {
        self.iter().filter(move |silence| at < silence.end)
    }

    pub(crate) fn put(&mut self, silence: Silence) {
        self.0.insert(silence.id, silence);
    }

    /// Replaces a silence with the same matcher. Returns the id of the new one.
    pub(crate) fn add(&mut self, cx: &Context, new: NewSilence) -> Result<u64, Refusal> {
        let others = self.active(cx.at).filter(|old| old.matcher != new.matcher);
        let others: OrdMap<u64, Silence> = others.map(|old| (old.id, old.clone())).collect();
        if others.len() >= MAX_SILENCES {
            return Err(Refusal::TooMany(Exceeded::Silences));
        }
        self.0 = others;
        self.put(Silence {
            id: cx.new_id(),
            matcher: new.matcher,
            comment: new.comment,
            start: cx.at,
            end: cx.at.later(Duration::from_secs(new.seconds.into())),
        });
        Ok(cx.new_id())
    }

    pub(crate) fn end(&mut self, cx: &Context, id: u64) -> Result<(), Refusal> {
        if !self.active(cx.at).any(|silence| silence.id == id) {
            return Err(Refusal::PreconditionFailed);
        }
        self.0.remove(&id);
        Ok(())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::formats;
    use hearth_base::jid::Domain;

    use super::*;

    #[test]
    fn neither_replaced_nor_expired_silences_count_towards_the_limit() {
        let (mut all, mut index) = (Silences::default(), 0);
        let mut add = |check: usize, millis| {
            index += 1;
            let cx = Context::new(
                index,
                Timestamp(millis),
                Domain::localhost(),
                formats::NEWEST,
            );
            let matcher = Matcher {
                check: Some(check.to_string()),
                node: None,
            };
            let new = NewSilence {
                matcher,
                comment: None,
                seconds: 1,
            };
            all.add(&cx, new).map(|_| all.iter().count())
        };
        for check in 0..MAX_SILENCES {
            add(check, 0).unwrap();
        }
        let refusal = Refusal::TooMany(Exceeded::Silences);
        assert_eq!(add(MAX_SILENCES, 999), Err(refusal));
        assert_eq!(add(0, 999), Ok(MAX_SILENCES));
        assert_eq!(add(MAX_SILENCES, 1000), Ok(2));
    }
}

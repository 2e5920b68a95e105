//! The `from` and `to` parameters that limit a page to a period, and their form fields.
//!
//! They are in UTC unless they have an offset. `console.js` shows the fields in local time.

use hearth_base::clock::Timestamp;
use hearth_base::iso_date::day_or_timestamp;
use maud::{Markup, html};

use super::format::formatted;
use crate::context::errors::{PageError, Result};
use crate::http::fields::{Fields, link};

/// Both ends are included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Bounds {
    pub from: Option<Timestamp>,
    pub to: Option<Timestamp>,
}

impl Bounds {
    pub(crate) fn between(from: Timestamp, to: Timestamp) -> Self {
        Self {
            from: Some(from),
            to: Some(to),
        }
    }

    /// # Errors
    /// A time is malformed, or the period ends before it starts.
    pub(crate) fn read(query: &Fields) -> Result<Self> {
        let read = |name: &str| match query.get(name) {
            "" => Ok(None),
            text => day_or_timestamp(text).map(Some).ok_or_else(|| {
                PageError::invalid(format!(
                    "“{name}” must be a date or a time, such as 2027-01-31 or 2027-01-31T14:30."
                ))
            }),
        };
        let from = read("from")?.map(|time| time.first);
        let to = read("to")?.map(|time| time.last);

        match (from, to) {
            (Some(from), Some(to)) if from > to => Err(PageError::invalid(
                "The start of the period must be before its end.",
            )),
            (from, to) => Ok(Self { from, to }),
        }
    }

    pub(crate) fn contains(self, time: Timestamp) -> bool {
        self.from.is_none_or(|from| from <= time) && self.to.is_none_or(|to| time <= to)
    }

    /// The URL of a page for this period.
    pub(crate) fn link(self, page: &str, others: &[(&str, &str)]) -> String {
        let [from, to] =
            [self.from, self.to].map(|time| time.map(Timestamp::to_stamp).unwrap_or_default());
        link(
            page,
            &[&[("from", from.as_str()), ("to", to.as_str())], others].concat(),
        )
    }

    pub(crate) fn date_fields(self) -> Markup {
        self.fields("date", "%Y-%m-%d")
    }

    pub(crate) fn time_fields(self) -> Markup {
        self.fields("datetime-local", "%Y-%m-%dT%H:%M:%S")
    }

    fn fields(self, kind: &str, format: &str) -> Markup {
        html! {
            @for (name, label, time) in [("from", "From", self.from), ("to", "To", self.to)] {
                div class=(kind) {
                    label for=(name) { (label) }
                    input id=(name) name=(name) type=(kind) step="1" value=[time.map(|time| formatted(time, format))] data-bound=(time.map(Timestamp::to_stamp).unwrap_or_default());
                }
            }
        }
    }
}

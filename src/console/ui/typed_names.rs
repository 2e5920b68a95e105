//! Reads the names in forms with the [resolver](hearth_service::names), and asks before an unknown one is stored.

use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::Invalid;
use hearth_service::names::{Doubt, Field, Named, Resolved, StoredNames};
use maud::html;

use super::names::sentence;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result, UnknownName};
use crate::http::fields::link;

/// The field with which a form confirms its unknown name.
const ACCEPTED_FIELD: &str = "unknown";
/// For a form whose name does not come from a person.
pub(crate) const ACCEPTED: (&str, &str) = (ACCEPTED_FIELD, "yes");

impl Call {
    pub(crate) fn names(&self) -> StoredNames<'_> {
        StoredNames {
            state: &self.state,
            own: self.service().domain(),
        }
    }

    fn resolve(&self, typed: &str, field: Field) -> Result<Resolved> {
        field
            .resolve(typed, &self.names())
            .map_err(|invalid| match (typed.trim(), field) {
                _ if matches!(invalid, Invalid::Request(_)) => {
                    PageError::invalid(format!("Nothing was changed: {invalid}."))
                }
                ("", Field::Group) => {
                    PageError::invalid("Nothing was changed: enter the name of a group.")
                }
                ("", _) => PageError::invalid("Nothing was changed: enter a name."),
                (text, _) => PageError::invalid(format!(
                    "Nothing was changed: “{text}” is not a valid name or address."
                )),
            })
    }

    /// The name in this input of the form, which is about to be stored.
    ///
    /// # Errors
    /// It is invalid. Or nothing has it, and the viewer has yet to be [asked](ask).
    pub(crate) fn name_to_store(&self, input: &'static str, field: Field) -> Result<Resolved> {
        let resolved = self.resolve(self.form.get(input), field)?;
        if resolved.doubt != Some(Doubt::Unknown) || self.form.has(ACCEPTED_FIELD) {
            return Ok(resolved);
        }

        Err(PageError {
            unknown_name: Some(Box::new(UnknownName { input, field })),
            ..PageError::invalid(problem(self.form.get(input), field))
        })
    }

    /// The name in this input of the form, as the list that it is removed from has it.
    pub(crate) fn name_to_remove(
        &self,
        input: &str,
        field: Field,
        is_stored: impl Fn(&Named) -> bool,
    ) -> Result<Named> {
        let typed = self.form.get(input);
        match field.find_stored(typed, self.service().domain(), is_stored) {
            Some(named) => Ok(named),
            None => Ok(self.resolve(typed, field)?.named),
        }
    }

    /// A name for which an account or a group has to exist. Any other address is accepted.
    ///
    /// # Errors
    /// It does not, and the message suggests the nearest.
    pub(crate) fn existing(&self, typed: &str, field: Field) -> Result<Named> {
        let Resolved { named, doubt } = self.resolve(typed, field)?;
        if doubt != Some(Doubt::Unknown) || matches!(named, Named::Remote(_)) {
            return Ok(named);
        }

        let advice = self
            .suggestion(typed, field)
            .map(|named| format!(" Did you mean {named}?"));
        Err(PageError::invalid(
            problem(typed, field) + &advice.unwrap_or_default(),
        ))
    }

    /// # Errors
    /// As [`Self::existing`].
    pub(crate) fn existing_group(&self, typed: &str) -> Result<String> {
        match self.existing(typed, Field::Group)? {
            Named::Group(name) => Ok(name),
            _ => Err(PageError::not_found("group", typed)),
        }
    }

    /// # Errors
    /// As [`Self::existing`].
    pub(crate) fn existing_account(&self, typed: &str) -> Result<Localpart> {
        match self.existing(typed, Field::User)? {
            Named::Account(name) if self.state.users.contains(&name) => Ok(name),
            _ => Err(PageError::invalid(problem(typed, Field::User))),
        }
    }

    /// The stored username for text that names an account, and otherwise the text. It is for a search, which can also be
    /// about a deleted account.
    pub(crate) fn search_term(&self, typed: &str) -> String {
        match Field::User.resolve(typed, &self.names()) {
            Ok(Resolved {
                named: Named::Account(name),
                doubt: None,
            }) => name.to_string(),
            _ => typed.trim().to_owned(),
        }
    }

    fn suggestion(&self, typed: &str, field: Field) -> Option<Named> {
        self.names().suggest(typed, field, |named| match named {
            Named::Group(_) => self.may_read(Area::Groups),
            _ => self.may_read(Area::Users),
        })
    }
}

fn problem(typed: &str, field: Field) -> String {
    let kind = match field {
        Field::User | Field::Address => "account",
        Field::Invitee | Field::Affiliate => "account or group",
        Field::Group => "group",
    };
    format!("There is no {kind} “{}”.", typed.trim())
}

/// The warning that a name was read as an account, although it could be a domain.
pub(crate) fn ambiguity(resolved: &Resolved) -> Option<String> {
    resolved.ambiguity().map(|text| format!("({text}.)"))
}

/// Asks what an unknown name means. Each answer submits the same form again, with the name in its exact spelling.
pub(crate) fn ask(call: &Call, page: &str, unknown: &UnknownName) -> FormOutcome {
    let UnknownName { input, field } = *unknown;
    let own = call.service().domain();
    let typed = call.form.get(input);

    let suggestion = call.suggestion(typed, field);
    let mut readings = field.readings(typed, own);
    match field {
        Field::Group => readings = Vec::from_iter(readings.pop()),
        _ => readings.retain(|named| !matches!(named, Named::Group(_))),
    }

    let title = problem(typed, field);
    let main = html! {
        h1 { (title) }
        p { "Nothing has been changed yet." @if let Some(named) = &suggestion { " Did you mean " b { (named) } "?" } }
        ul { @for named in &readings { li { (consequence(named)) } } }
        form.tools method="post" action=(page) {
            (call.hidden_fields(call.form.get("do")))
            @for (name, value) in call.submitted_fields().filter(|(name, _)| *name != input).chain([ACCEPTED]) {
                input type="hidden" name=(name) value=(value);
            }
            @if let Some(named) = &suggestion { button.main name=(input) value=(named.exact(own)) { "Use " (named) } }
            @for named in &readings { button name=(input) value=(named.exact(own)) { (acceptance(named)) } }
            a.button href=(link(page, &call.form.subject())) { "Cancel" }
        }
    };
    FormOutcome::Render(PageContent::new(title, main))
}

fn consequence(named: &Named) -> String {
    sentence(match named {
        Named::Account(_) => {
            format!("As a username, “{named}” has no effect until somebody creates that account.")
        }
        Named::Group(_) => format!("{named} would be created."),
        Named::Domain(_) => format!("{named} stands for a server that this one does not know."),
        Named::Remote(_) => {
            format!("{named} would be a chat address on a server that this one does not know.")
        }
    })
}

fn acceptance(named: &Named) -> String {
    match named {
        Named::Account(_) => format!("Keep the username {named}"),
        Named::Group(_) => format!("Create {named}"),
        Named::Domain(_) => format!("Keep {named}"),
        Named::Remote(_) => format!("Keep the address {named}"),
    }
}

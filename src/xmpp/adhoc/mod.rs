//! Service administration (XEP-0133), as ad-hoc commands (XEP-0050) addressed to the domain or to
//! an administrator's own account. They have the same effect as the REST API.
//!
//! Each command has at most one form. No state is kept between sending the form and its submission,
//! so any node can handle the submission.

mod catalog;
mod changes;
mod reports;

use catalog::{ALL, Action, Command};
use hearth_base::ids;
use hearth_base::jid::{BareJid, Jid, Localpart};
use hearth_service::sessions::greetings::Greeting;
use hearth_xml::Element;
use hearth_xml::forms::{Submitted, form};
use hearth_xml::ns;

use super::iq::{Answer, Request, To};
use crate::caps;
use crate::stanza_error::{StanzaCondition, StanzaError};

/// The `FORM_TYPE` of all forms.
const ADMIN: &str = "http://jabber.org/protocol/admin";

fn named(node: Option<&str>) -> Result<Command, StanzaError> {
    let command = ALL.iter().find(|command| Some(command.node) == node);
    Ok(*command.ok_or(StanzaCondition::ItemNotFound)?)
}

/// The `disco#info` result for a command.
pub fn info(node: &str) -> Result<Element, StanzaError> {
    let command = named(Some(node))?;
    let identity = caps::identity("automation", "command-node").with_attr("name", command.title);
    Ok(caps::info([identity], &[ns::COMMANDS, ns::DATA]).with_attr("node", node))
}

/// The `disco#items` of all commands at this JID.
pub fn items(address: &BareJid) -> impl Iterator<Item = Element> {
    ALL.iter().map(move |command| {
        Element::new("item", ns::DISCO_ITEMS)
            .with_attr("jid", address.as_str())
            .with_attr("node", command.node)
            .with_attr("name", command.title)
    })
}

impl Request<'_> {
    pub async fn command(&self) -> Answer {
        self.only_to(&[To::Server, To::Account])?;
        if !self.is_by_admin() {
            return Err(StanzaCondition::Forbidden.into());
        }
        let command = named(self.payload.attr("node"))?;
        if !self.is_set {
            return Err(StanzaCondition::BadRequest.into());
        }
        match (self.payload.attr("action"), Submitted::within(self.payload)) {
            (Some("cancel"), _) => Ok(Some(self.status(command, "canceled")?)),
            (None | Some("execute" | "complete" | "next"), Some(submitted)) => {
                self.complete(command, Some(submitted)).await
            }
            (None | Some("execute"), None) if command.fields.is_empty() => {
                self.complete(command, None).await
            }
            (None | Some("execute"), None) => {
                let complete = Element::new("complete", ns::COMMANDS);
                let actions = Element::new("actions", ns::COMMANDS)
                    .with_attr("execute", "complete")
                    .with_child(complete);
                let status = self.status(command, "executing")?.with_child(actions);
                let values = match command.action {
                    Action::EditAdmins => self.admins(),
                    Action::Greet(greeting) => self.greeting(greeting),
                    Action::GreetNow => self.greeting(Greeting::OfTheDay),
                    _ => Vec::new(),
                };
                let form = form(ADMIN, command.title, command.fields, values);
                Ok(Some(status.with_child(form)))
            }
            _ => Err(StanzaCondition::BadRequest.into()),
        }
    }

    /// Executes a command. A failure is reported to the administrator as an error note (XEP-0050
    /// §3.3).
    async fn complete(&self, command: Command, given: Option<Submitted<'_>>) -> Answer {
        let completed = self.status(command, "completed")?;
        let result = match self.carry_out(command.action, given).await {
            Ok(report) => report,
            Err(error) => {
                let text = error.text.as_deref();
                let text = text.unwrap_or_else(|| error.condition.name()).to_owned();
                let note = Element::new("note", ns::COMMANDS).with_attr("type", "error");
                Some(note.with_text(text))
            }
        };
        Ok(Some(completed.with_children(result)))
    }

    fn status(&self, command: Command, status: &'static str) -> Result<Element, StanzaError> {
        let session = match self.payload.attr("sessionid") {
            Some(id) => id.to_owned(),
            None => ids::random_secret().map_err(|_| StanzaCondition::InternalServerError)?,
        };
        Ok(Element::new("command", ns::COMMANDS)
            .with_attr("node", command.node)
            .with_attr("sessionid", session)
            .with_attr("status", status))
    }

    async fn carry_out(&self, action: Action, given: Option<Submitted<'_>>) -> Answer {
        let given = given.ok_or(StanzaCondition::BadRequest);
        match action {
            Action::AddUser => self.add_user(given?).await,
            Action::DeleteUsers => self.delete_users(given?).await,
            Action::DisableUsers => self.disable_users(given?).await,
            Action::EnableUsers => self.enable_users(given?).await,
            Action::EndSessions => self.end_sessions(given?).await,
            Action::ChangePassword => self.change_password_of(given?).await,
            Action::Announce => self.announce(given?).await,
            Action::EditAdmins => self.edit_admins(given?).await,
            Action::Greet(greeting) => self.greet(greeting, given?).await,
            Action::GreetNow => self.greet_now(given?).await,
            Action::DeleteGreeting(greeting) => self.delete_greeting(greeting).await,
            Action::Roster => self.roster_of(given?),
            Action::LastLogin => self.last_login(given?),
            Action::Statistics => self.statistics(given?),
            Action::List(people) => Ok(Some(self.list(people, given?))),
            Action::Count(people) => Ok(Some(self.count(people))),
        }
    }

    fn users(&self, given: Submitted<'_>) -> Result<Vec<Localpart>, StanzaError> {
        let addresses = given.all("accountjids");
        if addresses.is_empty() {
            return Err(missing("the addresses of the users"));
        }
        addresses.iter().map(|jid| self.user(jid)).collect()
    }

    fn user(&self, jid: &str) -> Result<Localpart, StanzaError> {
        let malformed = || {
            let error = StanzaError::new(StanzaCondition::JidMalformed);
            error.with_text(format!("{jid} is no address"))
        };
        let address = Jid::parse(jid).map_err(|_| malformed())?;
        let user = address.bare.local_user(self.session.service().domain());
        user.ok_or_else(|| {
            let error = StanzaError::new(StanzaCondition::ItemNotFound);
            error.with_text(format!("{jid} is no user of this server"))
        })
    }
}

fn missing(what: &str) -> StanzaError {
    StanzaError::new(StanzaCondition::BadRequest).with_text(format!("{what} are missing"))
}

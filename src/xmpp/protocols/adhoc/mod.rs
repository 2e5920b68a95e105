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
use hearth_service::{Caller, oidc};
use hearth_xml::Element;
use hearth_xml::forms::{Submitted, form};
use hearth_xml::ns;

use crate::foundations::disco_info;
use crate::foundations::iq::{IqRequest, IqResult, IqTarget};
use crate::foundations::session::{Session, VIA};
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

/// The `FORM_TYPE` of all forms.
const ADMIN_FORM_TYPE: &str = "http://jabber.org/protocol/admin";

fn find_command(node: Option<&str>) -> Result<Command, StanzaError> {
    let command = ALL.iter().find(|command| Some(command.node) == node);
    Ok(*command.ok_or(StanzaCondition::ItemNotFound)?)
}

/// The `disco#info` result for a command.
pub(crate) fn info(node: &str) -> Result<Element, StanzaError> {
    let command = find_command(Some(node))?;
    let identity =
        disco_info::identity("automation", "command-node").with_attr("name", command.title);
    Ok(disco_info::info([identity], &[ns::COMMANDS, ns::DATA]).with_attr("node", node))
}

/// The `disco#items` of all commands at this JID.
pub(crate) fn items(address: &BareJid) -> impl Iterator<Item = Element> {
    ALL.iter().map(move |command| {
        Element::new("item", ns::DISCO_ITEMS)
            .with_attr("jid", address.as_str())
            .with_attr("node", command.node)
            .with_attr("name", command.title)
    })
}

/// The session's user as the caller of commands, if they can act as an administrator now and from the
/// session's address.
pub(crate) fn administrator(session: &Session) -> Option<Caller> {
    let service = session.service();
    let state = service.local();
    let operator = service
        .auth
        .operator(&state, &session.user, session.address)?;

    let is_admitted = operator.has_administrator_role()
        && session.has_full_credentials()
        && !oidc::Settings::is_required_for(&state, &session.user);
    is_admitted.then(|| Caller::operator(&operator, session.address, VIA))
}

impl IqRequest<'_> {
    /// Changes are made in the administrator's name, so that the state machine applies their limits.
    fn admin_caller(&self) -> Result<Caller, StanzaError> {
        Ok(administrator(self.session).ok_or(StanzaCondition::Forbidden)?)
    }

    pub(crate) async fn command(&self) -> IqResult {
        self.require_target(&[IqTarget::Server, IqTarget::Account])?;
        if administrator(self.session).is_none() {
            return Err(StanzaCondition::Forbidden.into());
        }
        let command = find_command(self.payload.attr("node"))?;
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
                    Action::SetGreeting(greeting) => self.greeting(greeting),
                    Action::SetAndSendMotd => self.greeting(Greeting::Motd),
                    _ => Vec::new(),
                };
                let form = form(ADMIN_FORM_TYPE, command.title, command.fields, values);
                Ok(Some(status.with_child(form)))
            }
            _ => Err(StanzaCondition::BadRequest.into()),
        }
    }

    /// Executes a command. A failure is reported to the administrator as an error note (XEP-0050
    /// §3.3).
    async fn complete(&self, command: Command, submitted: Option<Submitted<'_>>) -> IqResult {
        let completed = self.status(command, "completed")?;
        let result = match self.execute_action(command.action, submitted).await {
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

    async fn execute_action(&self, action: Action, submitted: Option<Submitted<'_>>) -> IqResult {
        let submitted = submitted.ok_or(StanzaCondition::BadRequest);
        match action {
            Action::AddUser => self.add_user(submitted?).await,
            Action::DeleteUsers => self.delete_users(submitted?).await,
            Action::DisableUsers => self.disable_users(submitted?).await,
            Action::EnableUsers => self.enable_users(submitted?).await,
            Action::EndSessions => self.end_sessions(submitted?).await,
            Action::ChangePassword => self.change_password_of(submitted?).await,
            Action::Announce => self.announce(submitted?).await,
            Action::EditAdmins => self.edit_admins(submitted?).await,
            Action::SetGreeting(greeting) => self.set_greeting(greeting, submitted?).await,
            Action::SetAndSendMotd => self.set_and_send_motd(submitted?).await,
            Action::DeleteGreeting(greeting) => self.delete_greeting(greeting).await,
            Action::Roster => self.roster_of(submitted?),
            Action::LastLogin => self.last_login(submitted?),
            Action::Statistics => self.statistics(submitted?),
            Action::List(category) => Ok(Some(self.list(category, submitted?))),
            Action::Count(category) => Ok(Some(self.count(category))),
        }
    }

    fn users(&self, submitted: Submitted<'_>) -> Result<Vec<Localpart>, StanzaError> {
        let addresses = submitted.all("accountjids");
        if addresses.is_empty() {
            return Err(missing("user JIDs"));
        }
        addresses.iter().map(|jid| self.user(jid)).collect()
    }

    fn user(&self, jid: &str) -> Result<Localpart, StanzaError> {
        let malformed = || {
            let error = StanzaError::new(StanzaCondition::JidMalformed);
            error.with_text(format!("{jid} is not a valid JID"))
        };
        let address = Jid::parse(jid).map_err(|_| malformed())?;
        let user = address.bare.local_user(self.session.service().domain());
        user.ok_or_else(|| {
            let error = StanzaError::new(StanzaCondition::ItemNotFound);
            error.with_text(format!("{jid} is not a user of this server"))
        })
    }
}

fn missing(what: &str) -> StanzaError {
    StanzaError::new(StanzaCondition::BadRequest)
        .with_text(format!("missing required input: {what}"))
}

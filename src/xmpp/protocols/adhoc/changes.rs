//! Administrative commands that modify state.

use hearth_base::jid::Jid;
use hearth_base::secrets::Secret;
use hearth_service::sessions::greetings::{self, Greeting};
use hearth_service::users::Account;
use hearth_state::properties::ADMINS;
use hearth_xml::forms::Submitted;

use super::{IqRequest, IqResult, missing};
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};

impl IqRequest<'_> {
    pub(super) async fn add_user(&self, submitted: Submitted<'_>) -> IqResult {
        let jid = submitted.first("accountjid");
        let jid = jid.ok_or_else(|| missing("user JID and password"))?;
        let (password, confirmation) = (
            submitted.first("password"),
            submitted.first("password-verify"),
        );
        if password.is_none()
            || confirmation.is_some_and(|confirmation| Some(confirmation) != password)
        {
            let error = StanzaError::new(StanzaCondition::NotAcceptable);
            return Err(error.with_text("the passwords do not match"));
        }
        let names = ["given_name", "surname"].map(|name| submitted.first(name));
        let name = names.into_iter().flatten().collect::<Vec<_>>().join(" ");
        let account = Account {
            username: Some(self.user(&jid)?.to_string()),
            password: password.map(Secret::new),
            name: Some(name),
            email: submitted.first("email"),
            properties: None,
        };
        let (service, caller) = (self.session.service(), self.admin_caller()?);
        service.users.create_users(&caller, vec![account]).await?;
        Ok(None)
    }

    pub(super) async fn delete_users(&self, submitted: Submitted<'_>) -> IqResult {
        let (service, caller) = (self.session.service(), self.admin_caller()?);
        for user in self.users(submitted)? {
            service.users.delete_user(&caller, user).await?;
        }
        Ok(None)
    }

    pub(super) async fn disable_users(&self, submitted: Submitted<'_>) -> IqResult {
        let (service, caller) = (self.session.service(), self.admin_caller()?);
        for user in self.users(submitted)? {
            service.auth.lock_user(&caller, user).await?;
        }
        Ok(None)
    }

    pub(super) async fn enable_users(&self, submitted: Submitted<'_>) -> IqResult {
        let (service, caller) = (self.session.service(), self.admin_caller()?);
        for user in self.users(submitted)? {
            service.auth.unlock_user(&caller, user).await?;
        }
        Ok(None)
    }

    /// A full JID ends one session, a bare JID all sessions of the user.
    pub(super) async fn end_sessions(&self, submitted: Submitted<'_>) -> IqResult {
        let (service, caller) = (self.session.service(), self.admin_caller()?);
        self.users(submitted)?; // validates all JIDs before ending any session
        for address in submitted.all("accountjids") {
            let jid = Jid::parse(&address).map_err(|_| StanzaCondition::JidMalformed)?;
            if jid.resource.is_some() {
                service.sessions.kick_session(&caller, jid).await?;
            } else {
                service
                    .sessions
                    .kick_user(&caller, self.user(&address)?)
                    .await?;
            }
        }
        Ok(None)
    }

    pub(super) async fn change_password_of(&self, submitted: Submitted<'_>) -> IqResult {
        let (jid, password) = (submitted.first("accountjid"), submitted.first("password"));
        let Some((jid, password)) = jid.zip(password) else {
            return Err(missing("user JID and password"));
        };
        let account = Account {
            password: Some(Secret::new(password)),
            ..Account::default()
        };
        let (service, caller) = (self.session.service(), self.admin_caller()?);
        let user = self.user(&jid)?;
        service.users.update_user(&caller, user, account).await?;
        Ok(None)
    }

    pub(super) async fn announce(&self, submitted: Submitted<'_>) -> IqResult {
        let text = submitted.all("announcement").join("\n");
        let (service, caller) = (self.session.service(), self.admin_caller()?);
        let subject = submitted.first("subject");
        service.messages.announce(&caller, subject, &text).await?;
        Ok(None)
    }

    /// The current text of a greeting, as lines.
    pub(super) fn greeting(&self, greeting: Greeting) -> Vec<String> {
        let text = greeting.text(&self.session.service().local());
        let text = text.unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    pub(super) async fn set_greeting(
        &self,
        greeting: Greeting,
        submitted: Submitted<'_>,
    ) -> IqResult {
        let lines = match greeting {
            Greeting::Motd => submitted.all("motd"),
            Greeting::Welcome => submitted.all("welcome"),
        };
        if lines.is_empty() {
            return Err(missing("message text"));
        }
        let (service, caller) = (self.session.service(), self.admin_caller()?);
        let text = lines.join("\n");
        service
            .sessions
            .set_greeting(&caller, greeting, text)
            .await?;
        Ok(None)
    }

    /// Online users receive the message of the day immediately, all others when they log in.
    pub(super) async fn set_and_send_motd(&self, submitted: Submitted<'_>) -> IqResult {
        self.set_greeting(Greeting::Motd, submitted).await?;
        let (service, caller) = (self.session.service(), self.admin_caller()?);
        let title = greetings::motd_subject(&service.local());
        let text = submitted.all("motd").join("\n");
        service.messages.announce(&caller, title, &text).await?;
        Ok(None)
    }

    pub(super) async fn delete_greeting(&self, greeting: Greeting) -> IqResult {
        let (service, caller) = (self.session.service(), self.admin_caller()?);
        service.sessions.delete_greeting(&caller, greeting).await?;
        Ok(None)
    }

    /// The current administrators, except limited ones: submitting the form would lift their limits.
    pub(super) fn admins(&self) -> Vec<String> {
        let service = self.session.service();
        let state = service.local();
        let admins = state.properties.distinct_admins(service.domain());
        admins.map(|admin| admin.to_string()).collect()
    }

    pub(super) async fn edit_admins(&self, submitted: Submitted<'_>) -> IqResult {
        let addresses = submitted.all("adminjids");
        if addresses.is_empty() {
            return Err(missing("administrator JIDs"));
        }
        let service = self.session.service();
        let address = |jid: &String| Ok(self.session.account(&self.user(jid)?).to_string());
        let admins: Result<Vec<String>, StanzaError> = addresses.iter().map(address).collect();
        let (caller, admins) = (self.admin_caller()?, admins?.join(","));
        service
            .properties
            .set_property(&caller, ADMINS, admins)
            .await?;
        Ok(None)
    }
}

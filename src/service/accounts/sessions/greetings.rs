//! Server greetings: the message of the day, sent at every login, and the welcome message for new
//! accounts (XEP-0133 §4.24 to §4.28). COMPAT(openfire): the properties are those of its plugins.

use hearth_state::State;

use super::SessionManager;
use crate::common::properties::types::{Flag, Text};
use crate::common::properties::{
    MOTD_ENABLED, MOTD_MESSAGE, MOTD_SUBJECT, Property, WELCOME_ENABLED, WELCOME_MESSAGE,
};
use crate::{Caller, ServiceError};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Greeting {
    Motd,
    Welcome,
}

impl Greeting {
    /// The properties that enable it and hold its text.
    fn properties(self) -> (&'static Property<Flag>, &'static Property<Text>) {
        match self {
            Self::Motd => (&MOTD_ENABLED, &MOTD_MESSAGE),
            Self::Welcome => (&WELCOME_ENABLED, &WELCOME_MESSAGE),
        }
    }

    fn keys(self) -> [&'static str; 2] {
        let (enabled, message) = self.properties();
        [enabled.key, message.key]
    }

    /// Its text, if it is enabled.
    pub fn text(self, state: &State) -> Option<String> {
        let (enabled, message) = self.properties();
        let text = message.get(state).filter(|_| enabled.get(state));
        text.map(str::to_owned)
    }
}

/// The subject of the message of the day.
pub fn motd_subject(state: &State) -> Option<String> {
    MOTD_SUBJECT.get(state).map(str::to_owned)
}

impl SessionManager {
    /// Sets the text of a greeting and enables it.
    ///
    /// # Errors
    /// As [`PropertyManager::set_property`](crate::common::property_manager::PropertyManager::set_property).
    pub async fn set_greeting(
        &self,
        caller: &Caller,
        greeting: Greeting,
        text: String,
    ) -> Result<(), ServiceError> {
        let [switch, key] = greeting.keys();
        self.properties.set_property(caller, key, text).await?;
        self.properties
            .set_property(caller, switch, "true".into())
            .await
    }

    /// Deletes a greeting, if there is one.
    ///
    /// # Errors
    /// As [`PropertyManager::delete_property`](crate::common::property_manager::PropertyManager::delete_property).
    pub async fn delete_greeting(
        &self,
        caller: &Caller,
        greeting: Greeting,
    ) -> Result<(), ServiceError> {
        for key in greeting.keys() {
            self.properties.delete_property(caller, key, true).await?;
        }
        Ok(())
    }
}

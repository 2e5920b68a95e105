//! What the server tells people by itself: the message of the day whenever they log in, and a welcome
//! to new accounts (XEP-0133 §4.24 to §4.28). COMPAT(openfire): the properties are those of its plugins.

use super::properties::{given, is_true};
use super::{Caller, Service, ServiceError};
use crate::state::State;
use crate::state::properties::{WELCOME, WELCOME_ENABLED};

const TITLE: &str = "plugin.motd.subject";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Greeting {
    OfTheDay,
    Welcome,
}

impl Greeting {
    /// The properties that switch it on, and that have its text.
    fn keys(self) -> [&'static str; 2] {
        match self {
            Self::OfTheDay => ["plugin.motd.enabled", "plugin.motd.message"],
            Self::Welcome => [WELCOME_ENABLED, WELCOME],
        }
    }

    /// Its text, if it is on.
    pub fn text(self, state: &State) -> Option<String> {
        let [switch, text] = self.keys();
        given(state, text).filter(|_| is_true(state, switch))
    }
}

/// The subject of the message of the day.
pub fn title(state: &State) -> Option<String> {
    given(state, TITLE)
}

impl Service {
    /// Sets the text of a greeting, and switches it on.
    ///
    /// # Errors
    /// As [`Service::set_property`].
    pub async fn set_greeting(
        &self,
        caller: &Caller,
        greeting: Greeting,
        text: String,
    ) -> Result<(), ServiceError> {
        let [switch, key] = greeting.keys();
        self.set_property(caller, key, text).await?;
        self.set_property(caller, switch, "true".into()).await
    }

    /// Deletes a greeting, if there is one.
    ///
    /// # Errors
    /// As [`Service::delete_property`].
    pub async fn delete_greeting(
        &self,
        caller: &Caller,
        greeting: Greeting,
    ) -> Result<(), ServiceError> {
        for key in greeting.keys() {
            self.delete_property(caller, key, true).await?;
        }
        Ok(())
    }
}

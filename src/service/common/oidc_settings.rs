//! The settings of single sign-on, read from the `oidc.*` system properties.

use hearth_base::escape::escape_node;
use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_state::State;

use crate::common::properties::types::Text;
use crate::common::properties::{
    OIDC_CLIENT_ID, OIDC_CLIENT_SECRET, OIDC_CONSOLE_URL, OIDC_EXCLUDED_USERS, OIDC_ISSUER,
    OIDC_REQUIRED_CLAIMS, OIDC_REQUIRED_FOR_ADMINS, OIDC_SCOPES, OIDC_USERNAME_CLAIM,
    OIDC_USERNAME_SUFFIX, Property,
};

/// The console page that starts a login.
pub const LOGIN_PAGE: &str = "oidc-login";
/// The console page that the provider redirects to.
pub const CALLBACK_PAGE: &str = "oidc-callback";

#[derive(Clone, Debug)]
pub struct Settings {
    pub(crate) issuer: String,
    pub(crate) client_id: String,
    /// `None` for a public client.
    pub(crate) client_secret: Option<Secret>,
    /// Without a trailing slash.
    console_url: String,
    /// Separated by spaces, and including `openid`.
    pub(crate) scopes: String,
    pub(crate) username_claim: String,
    /// In lower case.
    username_suffix: String,
    excluded_users: Vec<Localpart>,
    /// Names and values.
    pub(crate) required_claims: Vec<(String, String)>,
}

impl Settings {
    /// The settings, if single sign-on is available.
    pub fn of(state: &State) -> Option<Self> {
        Self::read(state).ok().flatten()
    }

    /// `None` if there is no issuer.
    ///
    /// # Errors
    /// A required property is not set.
    pub(crate) fn read(state: &State) -> Result<Option<Self>, String> {
        let Some(issuer) = OIDC_ISSUER.get(state) else {
            return Ok(None);
        };
        let required = |property: &Property<Text>| match property.get(state) {
            Some(value) => Ok(value.to_owned()),
            None => Err(format!("{} is not set", property.key)),
        };
        let scopes = OIDC_SCOPES.get(state).unwrap_or_default().split([' ', ',']);
        let scopes = scopes.filter(|scope| !matches!(*scope, "" | "openid"));
        let scopes: Vec<&str> = std::iter::once("openid").chain(scopes).collect();
        let excluded = OIDC_EXCLUDED_USERS.get(state).iter();
        Ok(Some(Self {
            issuer: issuer.to_owned(),
            client_id: required(&OIDC_CLIENT_ID)?,
            client_secret: OIDC_CLIENT_SECRET.get(state).map(Secret::new),
            console_url: required(&OIDC_CONSOLE_URL)?
                .trim_end_matches('/')
                .to_owned(),
            scopes: scopes.join(" "),
            username_claim: required(&OIDC_USERNAME_CLAIM)?,
            username_suffix: OIDC_USERNAME_SUFFIX
                .get(state)
                .unwrap_or_default()
                .to_lowercase(),
            excluded_users: excluded
                .filter_map(|name| Localpart::parse(name).ok())
                .collect(),
            // An entry without a value matches no token.
            required_claims: OIDC_REQUIRED_CLAIMS
                .get(state)
                .iter()
                .map(|entry| entry.split_once('=').unwrap_or((entry, "")))
                .map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()))
                .collect(),
        }))
    }

    /// Where a login starts. It is on the host of the redirect URI, because the flow's cookie is
    /// sent only to the host that has set it.
    pub fn login_url(&self) -> String {
        format!("{}/{LOGIN_PAGE}", self.console_url)
    }

    pub(crate) fn redirect_uri(&self) -> String {
        format!("{}/{CALLBACK_PAGE}", self.console_url)
    }

    pub(crate) fn excluded_users(&self) -> &[Localpart] {
        &self.excluded_users
    }

    pub fn is_excluded(&self, username: &Localpart) -> bool {
        self.excluded_users.contains(username)
    }

    /// Whether this user's password gives none of their administrative permissions.
    pub fn is_required_for(state: &State, username: &Localpart) -> bool {
        OIDC_REQUIRED_FOR_ADMINS.get(state)
            && Self::of(state).is_some_and(|settings| !settings.is_excluded(username))
    }

    /// The username that a value of the username claim stands for.
    ///
    /// Only the configured suffix is removed, so `ann@elsewhere.example` is never `ann`. A name that
    /// Nodeprep would change beyond its case is refused, because the provider takes `ａｎｎ` and `ann`
    /// for two users.
    pub(crate) fn username(&self, value: &str) -> Option<Localpart> {
        let is_simple_case = |c: char| c.is_ascii() || !c.to_lowercase().any(|c| c.is_ascii());
        let lower = value.to_lowercase();
        let escaped = escape_node(lower.strip_suffix(&self.username_suffix)?);
        let username = Localpart::parse(&escaped).ok()?;
        (username.as_str() == escaped && value.chars().all(is_simple_case)).then_some(username)
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
pub(crate) mod tests {
    use hearth_state::properties::Command;
    use hearth_state::testing::World;

    use super::*;

    /// Complete settings with these changes.
    pub(crate) fn settings(changes: &[(&str, &str)]) -> Settings {
        Settings::read(&world(changes).state).unwrap().unwrap()
    }

    /// A state that has those settings.
    pub(crate) fn world(changes: &[(&str, &str)]) -> World {
        let required = [
            ("oidc.issuer", "https://id.example.org"),
            ("oidc.clientId", "hearth"),
            ("oidc.consoleUrl", "https://chat.example.org/console/"),
        ];
        let mut world = World::default();
        for (key, value) in required.iter().chain(changes) {
            let (key, value) = ((*key).to_owned(), (*value).to_owned());
            world.apply(Command::Set { key, value }).outcome.unwrap();
        }
        world
    }

    #[test]
    fn the_defaults_request_a_profile_and_exclude_admin() {
        let defaults = settings(&[]);
        assert_eq!(defaults.scopes, "openid profile email");
        assert_eq!(
            defaults.redirect_uri(),
            "https://chat.example.org/console/oidc-callback"
        );
        assert!(defaults.is_excluded(&Localpart::parse("admin").unwrap()));
        assert_eq!(
            settings(&[("oidc.scopes", "email, openid")]).scopes,
            "openid email"
        );
    }

    #[test]
    fn a_claim_names_no_account_but_its_own() {
        let (plain, suffixed) = (
            settings(&[]),
            settings(&[("oidc.usernameSuffix", "@Corp.example")]),
        );
        for (settings, value, expected) in [
            (&plain, "Ann", Some("ann")),
            (&plain, "Jörg", Some("jörg")),
            (&plain, "ann@corp.example", Some("ann\\40corp.example")),
            (&plain, "ａｎｎ", None),
            (&plain, "a\u{ad}nn", None),
            (&plain, "\u{212a}im", None),
            (&plain, "", None),
            (&suffixed, "Ann@corp.example", Some("ann")),
            (&suffixed, "ann@elsewhere.example", None),
            (&suffixed, "ann", None),
        ] {
            assert_eq!(settings.username(value).as_deref(), expected, "{value}");
        }
    }
}

//! Tests single sign-on and the issuers of API keys step by step, and explains what to fix.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_state::{Refusal, State};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cache::Provider;
use super::flow::Flow;
use super::jwt::ALGORITHMS;
use super::provider::Metadata;
use super::{OidcManager, Settings};
use crate::{Caller, ServiceError};

/// The result of testing the OpenID Connect settings.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "OidcCheckSteps")]
pub struct Check {
    /// The steps in order. Those that depend on a failed step are left out.
    pub steps: Vec<Step>,
}

/// One step of the OpenID Connect check.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "OidcCheckStep")]
pub struct Step {
    /// What was tested.
    pub step: String,
    /// Whether the step succeeded.
    pub good: bool,
    /// What was found, or what is wrong and what to change.
    pub says: String,
}

/// What a step has found, or what is wrong.
type Finding = Result<String, String>;

impl Check {
    pub fn passed(&self) -> bool {
        self.steps.iter().all(|step| step.good)
    }

    /// Returns `None` if the step has failed.
    fn add(&mut self, step: &'static str, finding: Finding) -> Option<()> {
        let good = finding.is_ok();
        let (Ok(says) | Err(says)) = finding;
        let step = step.to_owned();
        self.steps.push(Step { step, good, says });
        good.then_some(())
    }

    /// Returns the value that later steps need, or adds the step as failed.
    fn require<T>(&mut self, step: &'static str, result: Result<T, String>) -> Option<T> {
        result.map_err(|error| self.add(step, Err(error))).ok()
    }
}

impl OidcManager {
    /// Tests every configured issuer from this node, and refreshes the node's copy of their keys.
    /// With a `token`, also says whether the API accepts it.
    ///
    /// # Errors
    /// The caller is not an administrator, or the cluster is unavailable.
    pub async fn check(
        &self,
        caller: &Caller,
        token: Option<Secret>,
    ) -> Result<Check, ServiceError> {
        // The steps describe the internal network and name API keys.
        if !caller.has_administrator_role() {
            return Err(Refusal::AdministratorsOnly.into());
        }

        let state = self.backend.read().await?;
        let mut check = Check::default();
        let settings = check.require("settings", Settings::read(&state));

        let mut issuers: BTreeSet<&str> = state
            .keys
            .with_jwt()
            .map(|(.., jwt)| jwt.issuer.as_str())
            .collect();
        match settings {
            Some(Some(settings)) => {
                issuers.remove(settings.issuer.as_str());
                self.check_login(&state, &settings, &mut check).await;
            }
            Some(None) if issuers.is_empty() => {
                let says = "single sign-on is not configured: set oidc.issuer, oidc.clientId and oidc.consoleUrl";
                check.add("settings", Err(says.into()));
            }
            Some(None) => {
                let says = "single sign-on is not configured; testing the issuers of API keys";
                check.add("settings", Ok(says.into()));
            }
            None => {}
        }

        for issuer in issuers {
            self.check_issuer(&state, issuer, &mut check).await;
        }
        if let Some(token) = token {
            check.add("token", self.check_token(&state, &token).await);
        }
        Ok(check)
    }

    async fn check_login(
        &self,
        state: &State,
        settings: &Settings,
        check: &mut Check,
    ) -> Option<()> {
        let says = format!(
            "the client is {}, and the claim {} names the account",
            settings.client_id, settings.username_claim
        );
        check.add("settings", Ok(says));

        let is_admin = |name: &Localpart| {
            state.users.get(name).is_some()
                && state.properties.is_admin(name, self.backend.domain())
        };
        if !settings.excluded_users().iter().any(is_admin) {
            let says = "oidc.excludedUsers names no administrator; add the account for the emergency login";
            check.add("emergency", Err(says.into()));
        }

        let provider = self.check_issuer(state, &settings.issuer, check).await?;
        let metadata = &provider.metadata;
        check.add("algorithms", check_algorithms(metadata))?;
        check.add("pkce", check_pkce(metadata))?;

        let flow = check.require("client", Flow::new("").map_err(|error| error.to_string()))?;
        check.add("client", self.check_client(metadata, settings, &flow).await)?;
        check.add(
            "redirect",
            self.check_redirect(metadata, settings, &flow).await,
        )
    }

    async fn check_issuer(
        &self,
        state: &State,
        issuer: &str,
        check: &mut Check,
    ) -> Option<Arc<Provider>> {
        let discovered = self.client.discover(issuer).await.map_err(with_advice);
        let metadata = check.require("discovery", discovered)?;
        check.add(
            "discovery",
            Ok(format!("read the discovery document of {issuer}")),
        );

        let matches = metadata.check_issuer(issuer);
        check.add(
            "issuer",
            matches.map(|()| "the document names the same issuer".into()),
        )?;

        let keys = check.require(
            "keys",
            self.client.keys(&metadata).await.map_err(with_advice),
        )?;
        let url = &metadata.jwks_uri;
        let finding = match keys.len() {
            0 => Err(format!(
                "{url} has no signing key for RS256 or PS256 (at least 2048 bits), ES256 or EdDSA"
            )),
            count => Ok(format!("usable signing keys at {url}: {count}")),
        };
        let provider = self
            .providers
            .of(state, issuer)
            .store(Provider { metadata, keys });
        check.add("keys", finding).map(|()| provider)
    }

    /// Redeems a made-up code. A provider authenticates the client before it looks at the code.
    async fn check_client(&self, metadata: &Metadata, settings: &Settings, flow: &Flow) -> Finding {
        let redeemed = self
            .client
            .redeem(metadata, settings, &flow.state, &flow.verifier);
        match redeemed.await? {
            Err(refusal) if refusal.code == "invalid_grant" => {
                Ok("the token endpoint accepts the client's credentials".into())
            }
            Err(refusal) => Err(format!(
                "the token endpoint responds with {refusal}. Check oidc.clientId and oidc.clientSecret, and that the client may use the authorization code flow"
            )),
            Ok(_) => Err("the token endpoint accepts a made-up authorization code".into()),
        }
    }

    /// Starts a login without interaction. A provider reports its failure to the redirect URI only
    /// if that is registered.
    async fn check_redirect(
        &self,
        metadata: &Metadata,
        settings: &Settings,
        flow: &Flow,
    ) -> Finding {
        let url = flow.authorization_url(metadata.authorization_endpoint()?, settings);
        let reply = self.client.get(&format!("{url}&prompt=none")).await?;

        let uri = settings.redirect_uri();
        let location = reply.location.unwrap_or_default();
        let Some(query) = location
            .strip_prefix(&uri)
            .and_then(|rest| rest.strip_prefix('?'))
        else {
            return match reply.status {
                status @ 400.. => Err(format!(
                    "the authorization endpoint responds with {status}. Register {uri} as a redirect URI of the client"
                )),
                _ => Ok(format!(
                    "register {uri} as a redirect URI of the client; the provider does not show whether it is"
                )),
            };
        };

        let mut parameters = form_urlencoded::parse(query.as_bytes());
        match parameters.any(|(name, value)| name == "error" && value == "invalid_scope") {
            true => Err(format!(
                "the provider refuses the scopes {}. Change oidc.scopes",
                settings.scopes
            )),
            false => Ok(format!("{uri} is a registered redirect URI")),
        }
    }

    async fn check_token(&self, state: &State, token: &Secret) -> Finding {
        let found = self.key_of(state, token.expose().trim()).await;
        let found = found.map_err(|error| format!("the API refuses the token: {error}"))?;

        let (name, key) = &found.key;
        let from = match key.permissions.addresses.as_str() {
            "" => String::new(),
            addresses => format!(", from {addresses}"),
        };
        let until = found.valid_until.to_stamp();
        Ok(format!(
            "the API accepts the token as the key {name} until {until}{from}"
        ))
    }
}

fn with_advice(error: String) -> String {
    match error.contains("UnknownIssuer") {
        true => format!(
            "{error}. Set oidc.ca in the configuration of every node to the provider's CA certificate"
        ),
        false => error,
    }
}

fn check_algorithms(metadata: &Metadata) -> Finding {
    let accepted = ALGORITHMS.map(|(name, _)| name);
    let offered = metadata.id_token_signing_alg_values_supported.as_deref();
    let is_offered = |name: &&str| offered.is_none_or(|all| all.iter().any(|one| one == name));
    let common: Vec<&str> = accepted.into_iter().filter(is_offered).collect();
    match common.is_empty() {
        true => Err(format!(
            "the provider signs ID tokens with none of {}",
            accepted.join(", ")
        )),
        false => Ok(format!(
            "ID tokens may be signed with {}",
            common.join(", ")
        )),
    }
}

/// Entra ID supports PKCE without announcing it.
fn check_pkce(metadata: &Metadata) -> Finding {
    match &metadata.code_challenge_methods_supported {
        None => Ok("the provider does not announce PKCE; Hearth sends a challenge anyway".into()),
        Some(all) if all.iter().any(|one| one == "S256") => Ok("the provider supports S256".into()),
        Some(_) => {
            Err("the provider does not support the PKCE method S256; enable it there".into())
        }
    }
}

//! The client networks that have recently logged in with each credential, which the login throttle
//! exempts, and the accounts whose throttle an administrator has lifted.
//!
//! Nodes count failed logins in memory. These two facts are replicated, because they must hold on every node and
//! after a restart. Nothing here is derived from a credential.

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary;
#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests;

use std::net::IpAddr;
use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::formats::{self, Since};
use hearth_base::jid::{Domain, Localpart};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::encoding::{self, DecodeError};
use crate::{Collection, Context, Effect, FormatRules, Output, Records, Refusal, State};

/// For how long a login counts. It is more than a month, so that monthly jobs stay exempt.
const LIFETIME_MS: u64 = 35 * 24 * 60 * 60 * 1000;
/// A network's logins are recorded once in this time.
const REFRESH_MS: u64 = 24 * 60 * 60 * 1000;
/// The maximum number of networks of an account or a component.
const MAX_NETWORKS: usize = 64;
/// All scripts of a site may share the secret.
const MAX_NETWORKS_OF_SECRET: usize = 1024;

/// The owner of a credential that a person has chosen.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Principal {
    /// The shared secret of the REST API and the User Service.
    SharedSecret,
    Account(Localpart),
    Component(Domain),
}

impl Principal {
    fn max_networks(&self) -> usize {
        match self {
            Self::SharedSecret => MAX_NETWORKS_OF_SECRET,
            Self::Account(_) | Self::Component(_) => MAX_NETWORKS,
        }
    }

    fn exists(&self, state: &State) -> bool {
        match self {
            Self::SharedSecret => true,
            Self::Account(name) => state.users.contains(name),
            Self::Component(domain) => state.components.get(domain).is_some(),
        }
    }
}

/// Which credential a network has logged in with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UsedCredential {
    Current,
    /// One that has been replaced since.
    Former,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct LastLogin {
    network: IpAddr,
    at: Timestamp,
    credential: UsedCredential,
}

impl LastLogin {
    fn is_fresh(&self, at: Timestamp) -> bool {
        self.credential == UsedCredential::Current && is_within(REFRESH_MS, self.at, at)
    }
}

/// A time in the future comes from a wrong clock, and must expire too.
fn is_within(span_ms: u64, then: Timestamp, at: Timestamp) -> bool {
    at.0.abs_diff(then.0) < span_ms
}

/// The networks of one principal, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Networks(Arc<Vec<LastLogin>>);

impl Networks {
    fn position(&self, network: IpAddr) -> Result<usize, usize> {
        self.0.binary_search_by_key(&network, |login| login.network)
    }

    fn get(&self, network: IpAddr) -> Option<&LastLogin> {
        self.0.get(self.position(network).ok()?)
    }

    pub fn iter(&self) -> impl Iterator<Item = IpAddr> {
        self.0.iter().map(|login| login.network)
    }

    /// The credential that this network has recently logged in with.
    pub fn used(&self, network: IpAddr, at: Timestamp) -> Option<UsedCredential> {
        let login = self.get(network)?;
        is_within(LIFETIME_MS, login.at, at).then_some(login.credential)
    }

    /// Whether a login from this network is recorded, and needs no refresh yet.
    pub fn is_fresh(&self, network: IpAddr, at: Timestamp) -> bool {
        self.get(network).is_some_and(|login| login.is_fresh(at))
    }

    /// Whether [`Self::record`] would change anything. A fresh network is never evicted, because more clients
    /// than there is room for would otherwise cause a write with every request.
    pub fn is_due(&self, principal: &Principal, network: IpAddr, at: Timestamp) -> bool {
        match self.get(network) {
            Some(login) => !login.is_fresh(at),
            None if self.0.len() < principal.max_networks() => true,
            None => self.0.iter().any(|login| !login.is_fresh(at)),
        }
    }

    /// Records a login with the current credential, if that is due. Returns whether it was.
    pub fn record(&mut self, principal: &Principal, network: IpAddr, at: Timestamp) -> bool {
        if !self.is_due(principal, network, at) {
            return false;
        }

        let logins = Arc::make_mut(&mut self.0);
        logins.retain(|login| login.network != network && is_within(LIFETIME_MS, login.at, at));

        if logins.len() >= principal.max_networks() {
            let stale = logins.iter().filter(|login| !login.is_fresh(at));
            let oldest = stale.min_by_key(|login| login.at).copied();
            logins.retain(|login| Some(*login) != oldest);
        }

        let position = logins.partition_point(|login| login.network < network);
        let login = LastLogin {
            network,
            at,
            credential: UsedCredential::Current,
        };
        logins.insert(position, login);
        true
    }

    fn mark_former(&mut self) {
        for login in Arc::make_mut(&mut self.0) {
            login.credential = UsedCredential::Former;
        }
    }
}

/// Successful logins that a node has seen.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LoginBatch {
    /// [`KnownNetworks::generation`] of a state in which their credentials were valid.
    pub generation: u64,
    pub logins: Vec<(Principal, IpAddr)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Does nothing if any credential has changed since the batch was made. The node then checks it again.
    #[serde(serialize_with = "Since::<7>::variant")]
    Record(LoginBatch),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Header {
    generation: u64,
    /// When an existing cluster began to record networks.
    upgraded: Option<Timestamp>,
}

#[derive(Serialize, Deserialize)]
enum Record {
    Header(Header),
    Networks(Principal, Networks),
    Lifts(Localpart, u64),
}

#[derive(Clone, Debug, Default)]
pub struct KnownNetworks {
    header: Header,
    by_principal: OrdMap<Principal, Networks>,
    lifts: OrdMap<Localpart, u64>,
}

impl KnownNetworks {
    pub fn of(&self, principal: &Principal) -> Option<&Networks> {
        self.by_principal.get(principal)
    }

    /// Increases whenever a credential is changed or removed.
    pub fn generation(&self) -> u64 {
        self.header.generation
    }

    /// How often the throttle of this account was lifted. A node discards the failures that it has counted under
    /// another number.
    pub fn lifts(&self, username: &str) -> u64 {
        self.lifts.get(username).copied().unwrap_or_default()
    }

    /// Whether networks that have logged in recently may be missing, because that was before the upgrade.
    pub fn is_incomplete(&self, at: Timestamp) -> bool {
        let upgraded = self.header.upgraded;
        upgraded.is_some_and(|upgraded| is_within(LIFETIME_MS, upgraded, at))
    }

    fn replace_credential(&mut self, principal: &Principal) {
        self.header.generation += 1;
        if let Some(networks) = self.by_principal.get_mut(principal) {
            networks.mark_former();
        }
    }

    fn remove(&mut self, principal: &Principal) {
        self.header.generation += 1;
        self.by_principal.remove(principal);
    }

    fn lift(&mut self, username: Localpart) {
        *self.lifts.entry(username).or_default() += 1;
    }
}

impl Collection for KnownNetworks {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        Command::Record(batch): Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        if batch.generation < self.header.generation {
            return Ok(Output::default());
        }

        for (principal, network) in batch.logins {
            if principal.exists(state) {
                let networks = self.by_principal.entry(principal.clone()).or_default();
                networks.record(&principal, network, cx.at);
            }
        }
        Ok(Output::default())
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        if !cx.rules().records_known_networks() {
            return Output::default();
        }

        match effect {
            Effect::PasswordChanged(name) => {
                self.replace_credential(&Principal::Account(name.clone()));
                self.lift(name);
            }
            Effect::ThrottleLifted(name) => self.lift(name),
            Effect::SecretChanged(principal) => self.replace_credential(&principal),
            // The name is a part of the credential, and a rename can set a password too.
            Effect::UserDeleted(name) | Effect::UserRenamed { from: name, .. } => {
                self.lifts.remove(&name);
                self.remove(&Principal::Account(name));
            }
            Effect::ComponentDeleted(domain) => self.remove(&Principal::Component(domain)),
            // A new cluster starts with the oldest format, and has had no clients.
            Effect::FormatRaised { from, .. }
                if !from.records_known_networks() && from != FormatRules::of(formats::OLDEST) =>
            {
                self.header.upgraded = Some(cx.at);
            }
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        let header = (self.header != Header::default()).then_some(Record::Header(self.header));
        let networks = self.by_principal.iter();
        let networks = networks.map(|(owner, all)| Record::Networks(owner.clone(), all.clone()));
        let lifts = self.lifts.iter();
        let lifts = lifts.map(|(name, count)| Record::Lifts(name.clone(), *count));

        let records = header.into_iter().chain(networks).chain(lifts);
        Box::new(records.map(|record| encoding::record(&record)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        match encoding::decode(record)? {
            Record::Header(header) => self.header = header,
            Record::Networks(owner, networks) => drop(self.by_principal.insert(owner, networks)),
            Record::Lifts(name, count) => drop(self.lifts.insert(name, count)),
        }
        Ok(())
    }
}

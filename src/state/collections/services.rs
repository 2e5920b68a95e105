//! MUC services (XEP-0045): the domains that host rooms.
//!
//! Administrators create them, and each has its own rooms.

use std::sync::Arc;

use hearth_base::jid::Domain;
use serde::{Deserialize, Serialize};

use crate::changes::{ItemChange, Kind, TrackedMap, item_changes};
use crate::encoding::{self, DecodeError};
use crate::{Collection, Context, Effect, Exceeded, Output, Records, Refusal, State};

/// How many chat services there can be.
pub(crate) const MAX_SERVICES: usize = 1_000;

/// A chat service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MucService {
    /// The subdomain before the server's domain, as it was entered.
    pub name: String,
    pub description: Option<String>,
    /// Whether service discovery leaves it out.
    pub hidden: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    Create {
        domain: Domain,
        service: MucService,
    },
    /// Creates a service unless it exists.
    Seed {
        domain: Domain,
        service: MucService,
    },
}

/// Removes the server's domain from the end of a name. Clients sometimes add it.
pub fn label<'a>(name: &'a str, server: &Domain) -> &'a str {
    let cut = name
        .len()
        .checked_sub(server.len() + 1)
        .filter(|cut| *cut > 0 && name.is_char_boundary(*cut));
    match cut.map(|cut| name.split_at(cut)) {
        Some((label, rest))
            if rest
                .strip_prefix('.')
                .is_some_and(|rest| rest.eq_ignore_ascii_case(server)) =>
        {
            label
        }
        _ => name,
    }
}

/// The domain of the service with this name, or `None` if it is invalid. Case-insensitive.
pub fn domain_of(name: &str, server: &Domain) -> Option<Domain> {
    let label = label(name, server);
    if label.is_empty() || label.starts_with('.') || label.ends_with('.') {
        return None;
    }
    Domain::parse(&format!("{label}.{server}")).ok()
}

/// All chat services.
#[derive(Clone, Debug, Default)]
pub struct Services {
    by_domain: TrackedMap<Domain, Arc<MucService>>,
}

impl Services {
    pub fn get(&self, domain: &str) -> Option<&Arc<MucService>> {
        self.by_domain.get(domain)
    }

    pub(crate) fn contains(&self, domain: &str) -> bool {
        self.by_domain.contains_key(domain)
    }

    /// All services, by domain.
    pub fn iter(&self) -> impl Iterator<Item = (&Domain, &Arc<MucService>)> {
        self.by_domain.iter()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.by_domain.len() >= MAX_SERVICES
    }

    fn create(&mut self, domain: Domain, service: MucService) -> Result<(), Refusal> {
        if self.contains(&domain) {
            return Err(Refusal::ServiceExists(service.name));
        }
        if self.is_full() {
            return Err(Refusal::TooMany(Exceeded::ChatServices));
        }
        self.by_domain.insert(domain, Arc::new(service));
        Ok(())
    }
}

impl Collection for Services {
    type Command = Command;

    fn execute(&mut self, _: &Context, command: Command, _: &State) -> Result<Output, Refusal> {
        match command {
            Command::Create { domain, service } => self.create(domain, service)?,
            Command::Seed { domain, .. } if self.contains(&domain) => {}
            Command::Seed { domain, service } => self.create(domain, service)?,
        }
        Ok(Output::default())
    }

    fn on_effect(&mut self, _: &Context, effect: Effect) -> Output {
        if let Effect::ServiceNeeded { service, name } = effect {
            let created = || MucService {
                description: Some(name.clone()),
                name,
                hidden: false,
            };
            self.by_domain
                .get_or_insert_with(service, || Arc::new(created()));
        }
        Output::default()
    }

    fn track(&mut self) {
        self.by_domain.track();
    }

    fn touched(&mut self, cx: &Context) -> Vec<ItemChange> {
        let before = self.by_domain.finish_tracking();
        if !cx.rules().reports_chat_services() {
            return Vec::new();
        }
        let changed = self.by_domain.since(&before);
        item_changes(
            Kind::Services,
            changed,
            |_, service| service.name.clone(),
            Some,
        )
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.by_domain.iter().map(|entry| encoding::record(&entry)))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let (domain, service): (Domain, Arc<MucService>) = encoding::decode(record)?;
        self.by_domain.insert(domain, service);
        Ok(())
    }
}

#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used)]
pub mod arbitrary {
    use proptest::prelude::*;

    use super::*;

    /// The domain of one of few services.
    #[inline]
    pub fn domain() -> BoxedStrategy<Domain> {
        prop::sample::select(vec!["conference.example.org", "chat.example.org"])
            .prop_map(|text| Domain::parse(text).unwrap())
            .boxed()
    }

    /// A name that maps to this domain. The API derives the domain from the name, so names are
    /// unique.
    pub fn name_of(domain: &Domain) -> String {
        domain.as_str().replace(".example.org", "").to_uppercase()
    }

    #[inline]
    pub fn command() -> BoxedStrategy<Command> {
        (domain(), any::<[bool; 3]>())
            .prop_map(|(domain, [described, hidden, seed])| {
                let service = MucService {
                    name: name_of(&domain),
                    description: described.then(|| "For chatting".to_owned()),
                    hidden,
                };
                if seed {
                    Command::Seed { domain, service }
                } else {
                    Command::Create { domain, service }
                }
            })
            .boxed()
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_base::clock::Timestamp;
    use hearth_base::formats;

    use super::*;

    fn server() -> Domain {
        Domain::parse("example.org").unwrap()
    }

    fn cx() -> Context {
        Context::new(1, Timestamp(0), server(), formats::NEWEST)
    }

    fn create(name: &str) -> Command {
        let service = MucService {
            name: label(name, &server()).into(),
            description: None,
            hidden: true,
        };
        Command::Create {
            domain: domain_of(name, &server()).unwrap(),
            service,
        }
    }

    #[test]
    fn names_map_to_domains() {
        for (name, domain) in [
            ("conference", Some("conference.example.org")),
            ("Conference", Some("conference.example.org")),
            ("conference.example.org", Some("conference.example.org")),
            ("conference.Example.ORG", Some("conference.example.org")),
            ("a.b", Some("a.b.example.org")),
            ("example.org", Some("example.org.example.org")),
            (".example.org", None),
            ("", None),
            ("a b", None),
            ("a.", None),
            ("a@b", None),
            ("xexample.org", Some("xexample.org.example.org")),
            ("éexample.org", Some("xn--example-9ua.org.example.org")),
        ] {
            let got = domain_of(name, &server());
            if name.is_ascii() {
                assert_eq!(got.as_deref(), domain, "{name}");
            } else {
                assert!(got.is_some(), "{name}");
            }
        }
    }

    #[test]
    fn names_are_unique_regardless_of_case() {
        let mut services = Services::default();
        services
            .execute(&cx(), create("Conference"), &State::default())
            .unwrap();
        assert_eq!(
            services.get("conference.example.org").unwrap().name,
            "Conference"
        );
        let again = services
            .execute(&cx(), create("conference.example.org"), &State::default())
            .unwrap_err();
        assert_eq!(again, Refusal::ServiceExists("conference".into()));
    }

    #[test]
    fn a_seed_does_not_change_an_existing_service() {
        let mut services = Services::default();
        services
            .execute(&cx(), create("conference"), &State::default())
            .unwrap();
        let domain = domain_of("conference", &server()).unwrap();
        let seed = Command::Seed {
            domain: domain.clone(),
            service: MucService {
                name: "conference".into(),
                description: None,
                hidden: false,
            },
        };
        services.execute(&cx(), seed, &State::default()).unwrap();
        assert!(services.get(&domain).unwrap().hidden);
    }

    #[test]
    fn a_missing_service_is_created_once_and_described_by_its_name() {
        let mut services = Services::default();
        let needed = Effect::ServiceNeeded {
            service: domain_of("Chat", &server()).unwrap(),
            name: "Chat".into(),
        };
        services.on_effect(&cx(), needed.clone());
        let Effect::ServiceNeeded { service, .. } = needed else {
            return;
        };
        let other = Effect::ServiceNeeded {
            service,
            name: "CHAT".into(),
        };
        services.on_effect(&cx(), other);
        assert_eq!(
            services
                .iter()
                .map(|(_, s)| (s.name.as_str(), s.description.as_deref(), s.hidden))
                .collect::<Vec<_>>(),
            [("Chat", Some("Chat"), false)]
        );
    }

    #[test]
    fn the_number_of_services_is_limited() {
        let mut services = Services::default();
        for n in 0..MAX_SERVICES {
            services
                .execute(&cx(), create(&format!("s{n}")), &State::default())
                .unwrap();
        }
        assert!(services.is_full());
        assert_eq!(
            services
                .execute(&cx(), create("more"), &State::default())
                .unwrap_err(),
            Refusal::TooMany(Exceeded::ChatServices)
        );
    }
}

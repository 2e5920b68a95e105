//! Imports chat (MUC) services and the rules for who may create rooms.

use std::collections::HashMap;

use hearth_base::jid::Domain;
use hearth_service::import::check;
use hearth_service::import::line::{ChatService, Line, Property};

use super::Openfire;
use crate::Part;

/// The only service of Openfire versions that did not support several.
const DEFAULT_SERVICE: &str = "conference";
/// Per-service settings that apply to all services in Hearth, under the prefix `xmpp.muc.`.
const GLOBAL_SETTINGS: [&str; 5] = [
    "create.anyone",
    "create.jid",
    "create.all-registered",
    "sysadmin.jid",
    "room.retireOnDeletion",
];

/// Settings of a service that hide something from users, with the value that does.
const RESTRICTIONS: [(&str, &str); 3] = [
    ("history.type", "none"),
    ("discover.membersOnly", "false"),
    ("enabled", "false"),
];

/// Service names by service ID.
pub(crate) struct Services(HashMap<String, String>);

impl Services {
    pub(crate) fn name(&self, id: &str) -> &str {
        self.0.get(id).map_or(DEFAULT_SERVICE, String::as_str)
    }
}

impl Openfire {
    /// Whether the domain will be a chat service after the import. Every cluster has the default one.
    pub(super) fn is_chat_service(&self, domain: &str, own: &Domain) -> bool {
        self.messages.services.contains(domain) || domain == format!("{DEFAULT_SERVICE}.{own}")
    }

    pub(super) fn convert_services(&mut self, domain: &Domain) -> Services {
        let rows = self.take("ofmucservice");
        let first = rows.first().map(|row| row.name("serviceid").to_owned());
        let mut services = HashMap::new();
        for mut row in rows {
            let id = row.name("serviceid").to_owned();
            let service = ChatService {
                name: row.take("subdomain").unwrap_or_default(),
                description: row.take("description"),
                hidden: row.is_set("ishidden"),
            };
            services.insert(id, service.name.clone());
            match check::service(service.clone(), domain) {
                Ok((address, _)) => {
                    self.messages.services.insert(address.to_string());
                    self.report.imported("ofmucservice", 1);
                    self.before_accounts.push(Line::Service(service));
                }
                Err(reason) => {
                    self.report
                        .lose("ofmucservice", 1, service.name, reason.to_string())
                }
            }
        }
        let services = Services(services);

        // The settings of a service become system properties, so they belong to that part.
        self.begin_part(Part::Settings);
        self.convert_service_settings(&services, first.as_deref());
        self.begin_part(Part::Rooms);
        services
    }

    fn convert_service_settings(&mut self, services: &Services, first: Option<&str>) {
        for mut row in self.take("ofmucserviceprop") {
            let name = row.name("name").to_owned();
            let id = row.name("serviceid");
            if GLOBAL_SETTINGS.contains(&name.as_str()) && first == Some(id) {
                self.final_lines.push(Line::Property(Property {
                    key: format!("xmpp.muc.{name}"),
                    value: row.take("propvalue").unwrap_or_default(),
                    replaces: false,
                }));
                self.report.count("properties", 1);
                self.report.imported("ofmucserviceprop", 1);
                continue;
            }

            let what = format!("{name} of {}", services.name(id));
            if GLOBAL_SETTINGS.contains(&name.as_str()) {
                let reason = "all chat services in Hearth follow the rules of Openfire's first service for who creates and administers rooms";
                self.report.lose("ofmucserviceprop", 1, &what, reason);
                self.report.require_decision(what, reason);
                continue;
            }

            let reason = "a setting of one chat service is not imported: in Hearth all services share their settings";
            if RESTRICTIONS.contains(&(name.as_str(), row.name("propvalue"))) {
                self.report.require_decision(&what, reason);
            }
            self.report.lose("ofmucserviceprop", 1, what, reason);
        }
    }
}

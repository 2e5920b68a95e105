//! Hearth's extension of XEP-0227: data that belongs to no user, each record as an import line.

use hearth_base::jid::Domain;
use hearth_service::Invalid;
use hearth_service::import::check;
use hearth_service::import::line::Line;
use hearth_service::properties::ALL;
use hearth_xml::Element;

use crate::api_access::API_ACCESS_PROPERTIES;
use crate::merge::MessageDigest;
use crate::report::{Remedy, Report, Severity};
use crate::{Options, archiving};

/// The records that are small enough to keep in memory.
#[derive(Default)]
pub(crate) struct ServerExtensions {
    pub services: Vec<Line>,
    /// Groups, rooms, bookmarks and rules: they come after the accounts, and before the properties.
    pub groups_and_rooms: Vec<Line>,
    pub properties: Vec<Line>,
}

/// Parses a record. `None` if a newer release wrote it.
pub(crate) fn line(element: &Element) -> Option<Line> {
    serde_json::from_str(&element.text()).ok()
}

/// Validates the kinds of record whose problems the report lists.
fn validate(line: &Line, domain: &Domain) -> Result<(), Invalid> {
    match line {
        Line::Service(service) => check::service(service.clone(), domain).map(drop),
        Line::Group(group) => check::group(group.clone(), domain).map(drop),
        Line::Room(room) => check::room((**room).clone(), domain).map(drop),
        Line::RoomVcard(vcard) => check::room_vcard(vcard, domain).map(drop),
        Line::Message(message) => check::message(message.clone(), domain).map(drop),
        _ => Ok(()),
    }
}

/// Reports a secret property that the export has left out. The cluster keeps its own value.
pub(crate) fn report_omitted_property(key: &str, options: &Options, report: &mut Report) {
    // Every cluster has an API secret, so its presence settles nothing.
    if API_ACCESS_PROPERTIES.contains(&key) {
        if options.api_access {
            report.warn(
                key,
                "an export contains no secrets, so this cluster keeps its own",
            );
        }
        return;
    }

    // Without its secret, an imported directory or identity provider would let nobody log in.
    let severity = match ALL.iter().any(|property| property.key() == key) {
        true => Severity::Decision,
        false => Severity::Warning,
    };
    let remedy = Remedy {
        key: key.to_owned(),
        value: None,
    };
    let reason =
        "an export contains no secrets: set it on this cluster first, with hearth property set";
    report.note_unless(severity, remedy, key, reason);
}

impl ServerExtensions {
    pub(crate) fn add(
        &mut self,
        element: &Element,
        domain: &Domain,
        options: &Options,
        report: &mut Report,
        message_digest: &mut MessageDigest,
    ) {
        let Some(mut line) = line(element) else {
            let reason = "records of a newer release, which this one cannot read";
            report.record_loss("some", reason);
            return;
        };
        if !options.parts.has_line(&line) {
            return;
        }
        if let Err(reason) = validate(&line, domain) {
            report.record_loss(line.kind(), reason.to_string());
            return;
        }

        // Nodes, messages and room vCards are only counted here. The second pass reads them again.
        match &mut line {
            Line::Service(_) => self.services.push(line),
            Line::Group(_) => {
                report.count("groups", 1);
                self.groups_and_rooms.push(line);
            }
            Line::Room(_) => {
                report.count("rooms", 1);
                self.groups_and_rooms.push(line);
            }
            Line::RoomVcard(_) => report.count("vCards of rooms", 1),
            Line::Retired(_) => self.groups_and_rooms.push(line),
            Line::RemoteDomain(_) | Line::CommunicationRules(_) | Line::SharedBookmark(_) => {
                report.count_line(&line);
                self.groups_and_rooms.push(line);
            }
            Line::Property(property) => {
                let is_access = API_ACCESS_PROPERTIES.contains(&property.key.as_str());
                if is_access && !options.api_access {
                    return;
                }
                property.replaces = is_access;
                if archiving::report_property(report, &property.key, &property.value) {
                    report.count("properties", 1);
                }
                self.properties.push(line);
            }
            Line::Node(node) => {
                report.count("items of the pubsub service", node.items.len() as u64);
            }
            Line::Message(message) => {
                message_digest.add(Some(message.at), [&*message.from, &*message.stanza]);
                report.count("messages in rooms", 1);
            }
            _ => {}
        }
    }
}

//! Restrictions that Hearth can enforce, but that an import does not set: on a cluster that is in use, they
//! could lock out its operator, delete messages or change what is recorded. Each is reported until the
//! cluster has the property: as a decision if imported accounts would escape it, or else as a warning.

use hearth_service::properties::restrictions::When::{self, IsNot, Set};
use hearth_service::properties::restrictions::{OFF, ON};
use hearth_state::properties::ARCHIVE_MAX_AGE;

use super::Openfire;
use super::defaults::{AUTOMATIC_RULES, CHAT_ARCHIVING, METADATA_ARCHIVING, ROOM_ARCHIVING};
use crate::api_access::API_ACCESS_PROPERTIES;
use crate::report::Remedy;
use crate::report::Severity::{self, Decision, Warning};

const API_ENABLED: &str = "plugin.restapi.enabled";

/// Properties that Hearth has under the same name, the values that restrict, and what to do.
const NOT_APPLIED: [(&str, When, Severity, &str); 7] = [
    (
        "plugin.restapi.allowedIPs",
        Set,
        Decision,
        "is not applied, so the API admits every address: set this property in Hearth, or import with --api-access",
    ),
    (
        "plugin.restapi.httpAuth",
        IsNot("basic"),
        Decision,
        "is not applied, so the API also accepts the passwords of administrators: set this property to secret in Hearth, or import with --api-access",
    ),
    (
        API_ENABLED,
        OFF,
        Decision,
        "is not applied, so the API is on: set this property to false in Hearth, or import with --api-access",
    ),
    (
        "plugin.search.serviceEnabled",
        OFF,
        Decision,
        "is not applied, so users can search for each other: set this property in Hearth",
    ),
    (
        "plugin.search.groupOnly",
        ON,
        Decision,
        "is not applied, so users also find those outside their groups: set this property in Hearth",
    ),
    (
        "plugin.search.excludedFields",
        Set,
        Decision,
        "is not applied, so users can search by every field: set this property in Hearth",
    ),
    (
        ARCHIVE_MAX_AGE,
        IsNot("0"),
        Warning,
        "is not applied, so messages may be kept longer than in Openfire: set this property in Hearth",
    ),
];

impl Openfire {
    pub(super) fn report_restrictions(&mut self) {
        for (key, when, severity, reason) in NOT_APPLIED {
            let is_applied = self.options.api_access && API_ACCESS_PROPERTIES.contains(&key);
            let Some(value) = self
                .property(key)
                .filter(|value| !is_applied && when.matches(value))
            else {
                continue;
            };
            // A list may have to be different in Hearth.
            let value = (!matches!(when, Set)).then(|| value.trim().to_owned());
            let remedy = Remedy {
                key: key.to_owned(),
                value,
            };
            self.report.note_unless(severity, remedy, key, reason);
        }
        if self.applied_default(API_ENABLED) == Some("false") {
            let reason = "Openfire served no REST API, but Hearth does, for administrators, at the address of its console";
            self.report.record_loss(API_ENABLED, reason);
        }
        if self.has_setting(AUTOMATIC_RULES, ON) {
            let reason = "Hearth creates no communication rules for new shared groups: add them with hearth rule create";
            self.report
                .warn("automatic rules of the Packet Filter plugin", reason);
        }
        self.report_archiving();
    }

    fn report_archiving(&mut self) {
        let remedy = |key: &str, value: bool| Remedy {
            key: key.to_owned(),
            value: Some(value.to_string()),
        };
        if self.applied_default(CHAT_ARCHIVING) == Some("false") {
            let reason = "Openfire archived no one-to-one chats, but Hearth does, and administrators can search them: to archive none, run hearth property set conversation.messageArchiving false";
            self.report.note_unless(
                Warning,
                remedy(CHAT_ARCHIVING, false),
                CHAT_ARCHIVING,
                reason,
            );
        }
        if self.has_setting(ROOM_ARCHIVING, ON) {
            let reason = "the Monitoring plugin recorded rooms whatever their owners chose, but Hearth archives only those whose logEnabled is set: to record all rooms and chats, run hearth property set conversation.recordAll true";
            self.report.note_unless(
                Warning,
                remedy("conversation.recordAll", true),
                ROOM_ARCHIVING,
                reason,
            );
        }
        if self.has_setting(CHAT_ARCHIVING, OFF) && self.has_setting(METADATA_ARCHIVING, ON) {
            let reason =
                "Hearth keeps no record of who talked to whom in chats that are not archived";
            self.report.record_loss(METADATA_ARCHIVING, reason);
        }
    }
}

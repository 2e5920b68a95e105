//! Reports what an import does with the archiving policy, whatever its source.

use hearth_service::import::check;
use hearth_state::properties::{ARCHIVE_CHATS, boolean};

use crate::report::Report;

const CHATS_OFF: &str =
    "takes effect: new one-to-one chats are not archived, while imported ones stay in the archive";

/// Notes a property if it is part of the policy. Returns whether the cluster will apply the property.
pub(crate) fn report_property(report: &mut Report, key: &str, value: &str) -> bool {
    if let Some(reason) = check::withheld_property(key, value) {
        report.lose("ofproperty", 1, key, reason);
        return false;
    }
    if key == ARCHIVE_CHATS && boolean::parse(value) == Some(false) {
        report.record_loss(key, CHATS_OFF);
    }
    true
}

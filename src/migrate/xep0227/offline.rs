//! The time of an offline message. XEP-0227 recommends `<delay>`, but does not require it.

use std::fs;
use std::io;
use std::path::Path;
use std::time::UNIX_EPOCH;

use chrono::NaiveDateTime;
use hearth_base::clock::Timestamp;
use hearth_xml::Element;

use super::delay_stamp;

/// When the message was sent, according to XEP-0203 or its predecessor XEP-0091.
pub(crate) fn sent(message: &Element) -> Option<Timestamp> {
    delay_stamp(message).or_else(|| {
        let legacy = message.child("x", "jabber:x:delay")?.attr("stamp")?;
        let at = NaiveDateTime::parse_from_str(legacy, "%Y%m%dT%H:%M:%S").ok()?;
        Some(Timestamp(at.and_utc().timestamp_millis()))
    })
}

/// The time for messages that have none: that of the export, which is the same in a repeated import.
pub(crate) fn export_time(path: &Path) -> io::Result<Timestamp> {
    let modified = fs::metadata(path)?.modified()?;
    let since_epoch = modified.duration_since(UNIX_EPOCH).unwrap_or_default();
    let millis = i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX);
    Ok(Timestamp(millis).min(Timestamp::now()))
}

//! What the memory of a node consists of, on that node's page.

use std::cmp::Reverse;

use maud::{Markup, html};

use crate::ui::format::size;

/// The largest part comes first. Empty for a node that is unreachable.
pub(super) fn parts(reported: &[(String, u64)]) -> Markup {
    let mut parts: Vec<_> = reported.iter().collect();
    parts.sort_by_key(|(_, bytes)| Reverse(*bytes));
    html! {
        @if !parts.is_empty() {
            h2 { "Memory by part" }
            div.scroll { table {
                thead { tr { th { "Part" } th.n { "Size" } th.less { "Contents" } } }
                tbody { @for (name, bytes) in parts { tr {
                    td { (name) }
                    td.n { (size(*bytes)) }
                    td.quiet.less { (contents(name).unwrap_or("–")) }
                } } }
            } }
        }
    }
}

/// `None` for a part of a newer release.
fn contents(part: &str) -> Option<&'static str> {
    Some(match part {
        "anonymous_requests" => "Requests of guests and of callers who have not logged in",
        "requests" => "Large request bodies and arriving stanzas",
        "proposals" => "Large writes that are not applied yet",
        "outgoing" => "Stanzas that wait for slow clients and other servers",
        "sessions" => "Connected and detached client sessions",
        "log_entries" => "Cache of the newest Raft log entries",
        "log_pages" => "Page cache of the Raft log (estimated)",
        "log_queue" => "Log entries that wait for the disk",
        "memtables" => "Changes to the tables that are not flushed yet",
        "segments" => "Cache of the message archive and the other tables",
        "archive_index" => "Cache and write buffers of the archive index",
        "sorted_lists" => "Cache of sorted API lists",
        "conversations" => "Cache of conversations and unread counts",
        "feed" => "Cache of the change feed",
        "program" => "Resident pages of the executable and its libraries",
        "unexplained" => "The rest, including the replicated state and the allocator's free memory",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use hearth_base::memory::Breakdown;

    use super::*;

    #[test]
    fn every_part_is_described() {
        for (name, _) in Breakdown::now().parts {
            assert!(contents(name).is_some(), "{name}");
        }
    }

    #[test]
    fn an_unreachable_node_shows_nothing_and_a_newer_release_its_own_parts() {
        assert_eq!(parts(&[]).into_string(), "");
        let reported = [("future".to_owned(), 1)];
        assert!(parts(&reported).into_string().contains("future"));
    }
}

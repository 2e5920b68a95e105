//! Translates the log targets of releases before 0.3.0, such as `hearth::raft`, into crate names.

/// Each former top-level module, and the targets that replace it. `hearth::cli` and `hearth::node`
/// have not changed.
const MODULES: &[(&str, &[&str])] = &[
    ("actions", &["hearth_service"]),
    ("actors", &["hearth_actors"]),
    ("base", &["hearth_base"]),
    ("cluster", &["hearth_cluster"]),
    ("config", &["hearth_base::config"]),
    ("console", &["hearth_console"]),
    ("http", &["hearth_http"]),
    ("import", &["hearth_migrate"]),
    ("ldap", &["hearth_ldap"]),
    ("raft", &["hearth_raft", "hearth_store"]),
    ("rest", &["hearth_rest"]),
    ("state", &["hearth_state"]),
    ("stream", &["hearth_xml"]),
    ("telemetry", &["hearth_base::telemetry"]),
    ("wire", &["hearth_transport"]),
    ("xmpp", &["hearth_xmpp"]),
];

/// Rewrites the legacy targets in a comma-separated filter, and leaves all else as it is.
pub(super) fn translate(filter: &str) -> String {
    let directives: Vec<String> = filter
        .split(',')
        .map(|directive| translate_directive(directive).unwrap_or_else(|| directive.to_owned()))
        .collect();
    directives.join(",")
}

fn translate_directive(directive: &str) -> Option<String> {
    let path = directive.strip_prefix("hearth::")?;
    // The remainder is a deeper path, a field list, a level, or nothing.
    let (module, remainder) = path.split_at(path.find([':', '[', '=']).unwrap_or(path.len()));
    let (_, targets) = MODULES.iter().find(|(name, _)| *name == module)?;
    let directives: Vec<String> = targets
        .iter()
        .map(|target| format!("{target}{remainder}"))
        .collect();
    Some(directives.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn legacy_modules_become_crates_and_keep_their_remainder() {
        for (legacy, current) in [
            ("info,hearth::wire=debug", "info,hearth_transport=debug"),
            ("hearth::raft=off", "hearth_raft=off,hearth_store=off"),
            ("hearth::actions", "hearth_service"),
            ("hearth::xmpp::iq=trace", "hearth_xmpp::iq=trace"),
            ("hearth::config::load", "hearth_base::config::load"),
            ("hearth::rest[{path}]=info", "hearth_rest[{path}]=info"),
        ] {
            assert_eq!(translate(legacy), current);
        }
    }

    #[test]
    fn other_directives_are_unchanged() {
        let filter = "warn,hearth=info,hearth::node=debug,hearth::rafts,hearth_raft=off,,openraft";
        assert_eq!(translate(filter), filter);
    }
}

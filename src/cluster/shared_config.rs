//! Compares the configuration keys that one node applies for the whole cluster.
//!
//! If the members differ in one, a failover changes how the cluster behaves. Each member sends them with its
//! status. The keys that delete data have stricter rules, in `archive_limits`.

use std::collections::{BTreeMap, BTreeSet};

use hearth_base::config::Config;
use hearth_transport::cluster::{KeyDigest, SharedConfig};

use crate::{MemberStatus, Overview};

/// What a node with this configuration tells the others.
pub fn shared_config(config: &Config) -> SharedConfig {
    let digest = |(key, value): (&str, String)| KeyDigest {
        key: key.to_owned(),
        digest: crc32fast::hash(value.as_bytes()),
    };
    SharedConfig {
        archive_days: config.xmpp.archive_days,
        archive_messages: config.xmpp.archive_messages,
        digests: compared_values(config).into_iter().map(digest).collect(),
    }
}

/// Paths and credentials may differ between nodes, so only their presence counts. Releases must agree on these texts.
fn compared_values(config: &Config) -> Vec<(&'static str, String)> {
    let unordered = |list: &[String]| {
        let sorted: BTreeSet<&str> = list.iter().map(String::as_str).collect();
        Vec::from_iter(sorted).join(",")
    };
    let Config {
        cluster,
        federation,
        notifications,
        webhooks,
        ..
    } = config;
    let mut values = vec![
        ("cluster.down_after_ms", cluster.down_after_ms.to_string()),
        ("cluster.fence_after_ms", cluster.fence_after_ms.to_string()),
        ("cluster.swap_after_s", cluster.swap_after_s.to_string()),
        ("cluster.remove_after_s", cluster.remove_after_s.to_string()),
        (
            "cluster.transfer_after_ms",
            cluster.transfer_after_ms.to_string(),
        ),
        ("directory.ca", config.directory.ca.is_some().to_string()),
        (
            "store.kept_log_bytes",
            config.store.kept_log_bytes.to_string(),
        ),
        ("webhooks.allow", unordered(&webhooks.allow)),
        ("webhooks.ca", webhooks.ca.is_some().to_string()),
        ("xmpp.enabled", config.xmpp.enabled.to_string()),
    ];
    // A node that is no gateway, or has no recipients, never takes over that work.
    if federation.listen.is_some() {
        values.push(("federation.allow", unordered(&federation.allow)));
        values.push(("federation.ca", federation.ca.is_some().to_string()));
    }
    if let Some(urls) = &notifications.webhook_url {
        values.extend([
            ("notifications.webhook_url", unordered(urls.as_slice())),
            (
                "notifications.webhook_format",
                format!("{:?}", notifications.webhook_format).to_lowercase(),
            ),
            (
                "notifications.webhook_authorization",
                notifications.webhook_authorization.is_some().to_string(),
            ),
            (
                "notifications.webhook_ca",
                notifications.webhook_ca.is_some().to_string(),
            ),
        ]);
    }
    if !notifications.xmpp.is_empty() {
        values.push(("notifications.xmpp", unordered(&notifications.xmpp)));
    }
    if notifications.webhook_url.is_some() || !notifications.xmpp.is_empty() {
        values.extend([
            ("notifications.delay_s", notifications.delay_s.to_string()),
            (
                "notifications.min_severity",
                notifications.min_severity.name().to_owned(),
            ),
        ]);
    }
    values
}

impl MemberStatus {
    /// `None` if it does not answer.
    pub(crate) fn config(&self) -> Option<&SharedConfig> {
        self.report.as_ref()?.config.as_ref()
    }
}

impl Overview {
    /// The names of the members that have each value. Members without a value are left out.
    pub(crate) fn members_by<T: Ord>(
        &self,
        value: impl Fn(&SharedConfig) -> Option<T>,
    ) -> BTreeMap<T, Vec<&str>> {
        let mut groups = BTreeMap::<T, Vec<&str>>::new();
        for member in &self.members {
            if let Some(value) = member.config().and_then(&value) {
                groups.entry(value).or_default().push(&member.name);
            }
        }
        groups
    }

    /// The message of the finding, if the members differ in any key.
    pub(crate) fn configuration_finding(&self) -> Option<String> {
        let configs = self.members.iter().filter_map(MemberStatus::config);
        let digests = configs.flat_map(|config| &config.digests);
        let keys: BTreeSet<&str> = digests.map(|one| one.key.as_str()).collect();
        let describe = |key: &str| {
            let groups = self.members_by(|config| {
                Some(config.digests.iter().find(|one| one.key == key)?.digest)
            });
            let mut groups: Vec<_> = groups.values().map(|names| names.join(", ")).collect();
            groups.sort();
            (groups.len() > 1).then(|| format!("{key} ({})", groups.join(" versus ")))
        };
        let differences: Vec<_> = keys.into_iter().filter_map(describe).collect();
        (!differences.is_empty()).then(|| {
            format!(
                "a failover would change how the cluster behaves; give all nodes the same {}",
                differences.join(", ")
            )
        })
    }
}

//! The reference of health checks, from their declarations.

use hearth_base::telemetry::health::Check;

use super::page;

/// The title and the path below `docs` of the page that says what to do about a finding. The links
/// are not in the declarations, so that moving a page rebuilds no crate.
fn further_reading(check: Check) -> Option<(&'static str, &'static str)> {
    Some(match check {
        Check::Quorum | Check::ForeignCluster => ("Quorum loss", "operations/quorum-loss.md"),
        Check::Members => ("Absent nodes", "operations/absent-nodes.md"),
        Check::Redundancy => ("Membership", "operations/membership.md"),
        Check::DuplicateNode => (
            "Cloned machines",
            "operations/absent-nodes.md#cloned-machines",
        ),
        Check::Crashes => ("Troubleshooting", "operations/troubleshooting.md"),
        Check::Backup => ("Backups", "operations/backup.md"),
        Check::Divergence => ("Diverged nodes", "operations/divergence.md"),
        Check::FileReplication => ("Uploaded files", "operations/files.md"),
        Check::Damage => ("Damage and repair", "operations/repair.md"),
        Check::Migration | Check::Versions => ("Upgrading", "operations/upgrading.md"),
        Check::ArchiveIndex => ("The archive's index", "guides/archive.md#index"),
        Check::AttachmentRetention => ("Attachments", "guides/archive.md#attachments"),
        Check::DiskSpace => ("Disk space", "operations/storage.md#disk-space"),
        Check::ArchiveSize | Check::ArchiveRetention => {
            ("Retention", "guides/archive.md#retention")
        }
        Check::Memory => (
            "Memory for work in flight",
            "operations/limits.md#memory-for-work-in-flight",
        ),
        Check::Configuration => (
            "Keys that must match",
            "operations/configuration.md#keys-that-must-match",
        ),
        Check::Clock | Check::ClusterTime => ("Clocks", "operations/clocks.md"),
        Check::Cpu => (
            "A node with too little CPU time",
            "operations/cluster.md#a-node-with-too-little-cpu-time",
        ),
        Check::Certificate => ("TLS", "operations/tls.md"),
        Check::LdapSync => ("LDAP", "guides/ldap.md"),
        Check::LdapKeys => (
            "When an administrator leaves",
            "guides/revoking-access.md#when-an-administrator-leaves",
        ),
        Check::LdapTls => ("LDAP without TLS", "guides/ldap.md#ldap-without-tls"),
        Check::IdentityProvider => ("Single sign-on", "guides/sso.md"),
        Check::Webhooks => ("Ownership", "guides/revoking-access.md#ownership"),
        Check::UnlistedProxy => (
            "Trusted proxies",
            "operations/load-balancer.md#trusted-proxies",
        ),
        Check::Components => ("External components", "guides/components.md"),
        Check::Federation => ("Federation", "guides/federation.md#troubleshooting"),
        Check::CommunicationRules => ("Communication rules", "guides/communication-rules.md"),
        Check::Push => ("Push registrations", "guides/push.md#registrations"),
        Check::Workers => ("Background tasks", "operations/background-tasks.md"),
        _ => return None,
    })
}

fn section(check: Check) -> String {
    let see = further_reading(check).map(|(title, path)| format!(" See [{title}](../{path})."));
    format!(
        "## `{}`\n\n**{}.** {}\n\n{}{}\n\n",
        check.name(),
        check.usual_severity().label(),
        check.description(),
        check.remedy(),
        see.unwrap_or_default()
    )
}

#[test]
fn the_page_is_current() {
    let body: String = Check::ALL.iter().copied().map(section).collect();
    page::check("health-checks.md", "src/base/telemetry/health.rs", &body);
}

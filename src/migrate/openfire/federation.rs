//! Imports Openfire's lists of allowed and blocked servers as federation rules.
//!
//! The rules mean the same in both servers, but the default differs: without `xmpp.server.permission`,
//! Openfire is open and Hearth is closed. An import never opens federation by omission.

use hearth_service::federation::policy_name;
use hearth_service::import::check;
use hearth_service::import::line::{Line, RemoteDomain};
use hearth_service::properties::FEDERATION_IS_OPEN;
use hearth_state::federation::Policy;

use super::Openfire;
use crate::row::Row;

/// The values of `remotePort` that mean the standard port.
const DEFAULT_PORTS: [i64; 2] = [0, 5269];

/// How the listener for other servers differs from Openfire's.
pub(super) const LISTENER: &str =
    "Hearth federates only once [federation] listen is set in hearth.toml";
/// How the authentication of other servers differs from Openfire's.
pub(super) const CERTIFICATES: &str = "Hearth requires TLS and a valid certificate from other servers: for one without such a certificate, run hearth federation domain set DOMAIN --policy allow --dialback";
const CLOSED: &str = "is not set, so Openfire allowed every server that was not blocked, but Hearth allows only the domains with a rule: allow your partners and push services with hearth federation domain set, or set this property to blacklist";
const PORT: &str = "Openfire has a port for this server, which is not imported: Hearth uses its SRV record, or else port 5269";
const PUSH: &str = "are not imported: a device registers again at its next login, if Hearth federates with its push service";

impl Openfire {
    pub(super) fn convert_federation(&mut self) {
        let rows = self.take("ofremoteserverconf");
        let key = FEDERATION_IS_OPEN.key;
        let permission = self.property(key);
        let is_used = permission == Some("blacklist") || rows.iter().any(is_allowed);
        if permission.is_none() {
            self.report.record_loss(key, CLOSED);
        }
        if is_used {
            self.report
                .record_loss("the server-to-server port", LISTENER);
            self.report.record_loss("dialback", CERTIFICATES);
        }

        for row in rows {
            self.convert_remote_server(&row);
        }
    }

    fn convert_remote_server(&mut self, row: &Row) {
        let name = row.name("xmppdomain").trim();
        let policy = if is_allowed(row) {
            Policy::Allow
        } else {
            Policy::Deny
        };
        let remote = RemoteDomain {
            domain: name.to_owned(),
            policy: policy_name(policy).to_owned(),
            dialback: false,
        };
        if check::remote_domain(&remote).is_err() {
            let reason = "a remote server whose name is not a domain, so it gets no rule";
            self.report.lose("ofremoteserverconf", 1, name, reason);
            return;
        }

        let port = row.number("remoteport").filter(|_| policy == Policy::Allow);
        if port.is_some_and(|port| !DEFAULT_PORTS.contains(&port)) {
            self.report.record_loss(name, PORT);
        }
        self.report.imported("ofremoteserverconf", 1);
        self.after_accounts.push(Line::RemoteDomain(remote));
    }

    /// The table of Openfire's Push Notification plugin.
    pub(super) fn report_push_registrations(&mut self) {
        if let Some(rows) = self.unsupported_tables.remove("ofpushnotiservice") {
            self.report.lose(
                "ofpushnotiservice",
                rows,
                format!("{rows} push registrations"),
                PUSH,
            );
        }
    }
}

fn is_allowed(row: &Row) -> bool {
    row.name("permission").trim() == "allowed"
}

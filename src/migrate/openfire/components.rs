//! Imports external components (XEP-0114).
//!
//! Openfire's table is an access list, with wildcards and a default secret. Hearth registers each
//! component with its own secret, so only the rows that name one allowed component are imported.

use hearth_base::jid::Domain;
use hearth_service::import::check;
use hearth_service::import::line::{ExternalComponent, Line};
use hearth_state::components::SharedSecret;

use super::Openfire;
use crate::row::Row;

/// The secret of components that have none of their own. It is not imported as a property.
pub(super) const DEFAULT_SECRET: &str = "xmpp.component.defaultSecret";
/// Whether components without a row are admitted (`blacklist`, the default) or not (`whitelist`).
const POLICY: &str = "xmpp.component.permission";

/// How the listener for components differs from Openfire's.
pub(super) const LISTENER: &str = "components can connect only once [components] listen is set in hearth.toml, and need its port, such as 5347: Openfire's component port 5275 is Hearth's cluster port";
const BLOCKED: &str =
    "a blocked external component is not imported: Hearth accepts only registered components";
const WILDCARD: &str = "a wildcard for external components is not imported: register each component with hearth component create";
const NO_SECRET: &str = "an external component without a secret, and xmpp.component.defaultSecret is not set or cannot be read: register it with hearth component create";
const UNLISTED: &str = "Hearth has no default secret: register the components that Openfire did not list as allowed with hearth component create";

impl Openfire {
    pub(super) fn convert_components(&mut self, domain: &Domain) {
        let mut properties = self.rows("ofproperty").iter();
        let has_default = properties.any(|row| row.name("name") == DEFAULT_SECRET);
        let admits_unlisted = has_default && self.property(POLICY) != Some("whitelist");
        let default_secret = self.property(DEFAULT_SECRET).map(str::to_owned);
        let rows = self.take("ofextcomponentconf");
        if admits_unlisted || rows.iter().any(is_allowed) {
            self.report.record_loss("the component port", LISTENER);
        }
        if admits_unlisted {
            self.report.record_loss(DEFAULT_SECRET, UNLISTED);
        }
        for row in rows {
            match component(&row, default_secret.as_deref(), domain) {
                Ok(component) => {
                    self.report.imported("ofextcomponentconf", 1);
                    self.after_accounts.push(Line::Component(component));
                }
                Err(reason) => {
                    let name = format!("{}.{domain}", row.name("subdomain"));
                    self.report.lose("ofextcomponentconf", 1, name, reason);
                }
            }
        }
    }
}

fn is_allowed(row: &Row) -> bool {
    row.name("permission").trim() == "allowed"
}

/// The component of a row, or the reason why it is not imported.
fn component(
    row: &Row,
    default_secret: Option<&str>,
    domain: &Domain,
) -> Result<ExternalComponent, String> {
    if !is_allowed(row) {
        return Err(BLOCKED.into());
    }
    if row.is_set("wildcard") {
        return Err(WILDCARD.into());
    }
    let mut secrets = row.text("secret").into_iter().chain(default_secret);
    let secret = secrets.find(|secret| !secret.is_empty()).ok_or(NO_SECRET)?;
    let component = ExternalComponent {
        name: row.name("subdomain").to_owned(),
        secret: SharedSecret(secret.into()),
    };
    check::component(component.clone(), domain).map_err(|reason| reason.to_string())?;
    Ok(component)
}

//! Reads the items that the cluster has.

use std::collections::BTreeMap;
use std::io::BufReader;

use hearth_base::jid::Domain;
use hearth_rest::handlers as api;
use hearth_service::manifest::{Kind, ManifestItem, ManifestSection};

use crate::cli::client::Client;
use crate::cli::failure::is_unknown_endpoint;
use crate::cli::{Failure, request};

pub(super) struct Cluster {
    pub domain: Domain,
    /// Sorted by name, except for the rules.
    pub sections: BTreeMap<Kind, Vec<ManifestItem>>,
    /// The entity tag of the communication rules.
    pub rules_tag: Option<String>,
}

impl Cluster {
    pub(super) fn read(
        client: &Client,
        kinds: impl Iterator<Item = Kind>,
    ) -> Result<Self, Failure> {
        let mut cluster = Self {
            domain: Domain::localhost(),
            sections: BTreeMap::new(),
            rules_tag: None,
        };

        for kind in kinds {
            let request = request::to_item(&api::manifest::READ, |_| Some(kind.name().to_owned()))?;
            let response = match client.execute(&request.with_tag()) {
                Err(failure) if is_unknown_endpoint(&failure) => {
                    return Err("manifests need a node of release 0.6 or later".into());
                }
                response => response?,
            };
            if kind == Kind::Rules {
                cluster.rules_tag = response.version_tag();
            }

            let mut section: ManifestSection =
                serde_json::from_reader(BufReader::new(response.reader()))?;
            if kind != Kind::Rules {
                section
                    .items
                    .sort_by(|one, other| one.name.cmp(&other.name));
            }
            cluster.domain = Domain::parse(&section.domain)?;
            cluster.sections.insert(kind, section.items);
        }
        Ok(cluster)
    }

    /// Empty for a kind that was not read.
    pub(super) fn items(&self, kind: Kind) -> &[ManifestItem] {
        self.sections.get(&kind).map_or(&[], Vec::as_slice)
    }
}

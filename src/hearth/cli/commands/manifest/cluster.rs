//! Reads the items that the cluster has.

use std::collections::{BTreeMap, BTreeSet};
use std::io::BufReader;

use hearth_base::jid::Domain;
use hearth_rest::handlers as api;
use hearth_service::manifest::{Kind, ManifestItem, ManifestSection};

use super::kinds;
use crate::cli::client::Client;
use crate::cli::failure::{is_unknown_endpoint, status_of};
use crate::cli::{Failure, Status, request};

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
            cluster.add(client, kind)?;
        }
        Ok(cluster)
    }

    /// Also reads the kinds that those at hand can refer to, as far as the credentials allow.
    pub(super) fn with_referenced(mut self, client: &Client) -> Result<Self, Failure> {
        let referenced = self
            .sections
            .keys()
            .flat_map(|kind| kinds::referenced_kinds(*kind));
        let missing =
            BTreeSet::from_iter(referenced.filter(|kind| !self.sections.contains_key(kind)));

        for &kind in missing {
            match self.add(client, kind) {
                Err(failure) if status_of(&failure) == Status::NotAllowed => {}
                result => result?,
            }
        }
        Ok(self)
    }

    fn add(&mut self, client: &Client, kind: Kind) -> Result<(), Failure> {
        let request = request::to_item(&api::manifest::READ, |_| Some(kind.name().to_owned()))?;
        let response = match client.execute(&request.with_tag()) {
            Err(failure) if is_unknown_endpoint(&failure) => {
                return Err(
                    "manifests need release 0.6 or later on every node that can respond".into(),
                );
            }
            response => response?,
        };

        let tag = response.version_tag();
        let mut section: ManifestSection =
            serde_json::from_reader(BufReader::new(response.reader()))?;
        match kind {
            Kind::Rules => self.rules_tag = tag,
            _ => section
                .items
                .sort_by(|one, other| one.name.cmp(&other.name)),
        }

        self.domain = Domain::parse(&section.domain)?;
        self.sections.insert(kind, section.items);
        Ok(())
    }

    pub(super) fn has(&self, kind: Kind, name: &str) -> bool {
        self.items(kind)
            .binary_search_by(|item| item.name.as_str().cmp(name))
            .is_ok()
    }

    /// Empty for a kind that was not read.
    pub(super) fn items(&self, kind: Kind) -> &[ManifestItem] {
        self.sections.get(&kind).map_or(&[], Vec::as_slice)
    }
}

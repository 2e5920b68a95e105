//! The bodies that consist of one list, and so can be paginated.

use schemars::JsonSchema;
use serde::Serialize;

use super::backup_followers::{BackupFollower, BackupFollowers};
use super::cluster::{ClusterMember, ClusterMembers};
use super::communication_rules::{CommunicationRule, CommunicationRules};
use super::components::{Component, Components};
use super::devices::{Device, Devices};
use super::federation::{FederationLink, FederationLinks, FederationRule, FederationRules};
use super::incidents::{ClusterIncident, ClusterIncidents};
use super::jobs::{Job, JobFailure, JobFailures, Jobs};
use super::keys::{ApiKey, ApiKeys};
use super::login_tokens::{LoginToken, LoginTokens};
use super::oidc::{OidcBinding, OidcBindings};
use super::permissions::{PermissionsList, UserPermissions};
use super::push::{PushRegistration, PushRegistrations};
use super::rooms::{RoomSummaries, RoomSummary};
use super::shared_bookmarks::{SharedBookmark, SharedBookmarks};
use super::silences::{Silence, Silences};
use super::webhooks::{Webhook, Webhooks};

pub(crate) trait JsonList {
    type Row: Serialize + JsonSchema + 'static;
    /// The name of the array, unless the body is a bare array.
    const KEY: Option<&'static str>;

    fn into_rows(self) -> Vec<Self::Row>;
}

macro_rules! json_list {
    ($list:ty, $field:ident, $row:ty) => {
        impl JsonList for $list {
            type Row = $row;
            const KEY: Option<&'static str> = Some(stringify!($field));

            fn into_rows(self) -> Vec<$row> {
                self.$field
            }
        }
    };
}

json_list!(ApiKeys, keys, ApiKey);
json_list!(CommunicationRules, rules, CommunicationRule);
json_list!(Components, components, Component);
json_list!(Devices, devices, Device);
json_list!(FederationLinks, links, FederationLink);
json_list!(FederationRules, domains, FederationRule);
json_list!(JobFailures, failures, JobFailure);
json_list!(Jobs, jobs, Job);
json_list!(LoginTokens, logins, LoginToken);
json_list!(OidcBindings, bindings, OidcBinding);
json_list!(PermissionsList, rights, UserPermissions);
json_list!(PushRegistrations, registrations, PushRegistration);
json_list!(RoomSummaries, rooms, RoomSummary);
json_list!(SharedBookmarks, bookmarks, SharedBookmark);
json_list!(ClusterIncidents, incidents, ClusterIncident);
json_list!(BackupFollowers, followers, BackupFollower);
json_list!(Silences, silences, Silence);
json_list!(Webhooks, webhooks, Webhook);

impl JsonList for ClusterMembers {
    type Row = ClusterMember;
    const KEY: Option<&'static str> = None;

    fn into_rows(self) -> Vec<ClusterMember> {
        self.0
    }
}

//! The [`Service`] type, which connects the managers of all domains.

use std::sync::Arc;

use hearth_actors::Transition;
use hearth_base::addresses::Forwarding;
use hearth_base::config::Config;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::telemetry::health::Findings;
use hearth_base::worker::Workers;
use hearth_cluster::MajorityLease;
use hearth_http::tls::NodeCertificates;
use hearth_state::{State, TagKey};
use uuid::Uuid;

use crate::accounts::api_keys::ApiKeyManager;
use crate::accounts::auth::AuthManager;
use crate::accounts::devices::DeviceManager;
use crate::accounts::ldap;
use crate::accounts::ldap::LdapManager;
use crate::accounts::login_tokens::LoginTokenManager;
use crate::accounts::oidc::OidcManager;
use crate::accounts::search::SearchRunner;
use crate::accounts::sessions::SessionManager;
use crate::accounts::users::UserManager;
use crate::automation::feed::Feed;
use crate::automation::jobs::JobManager;
use crate::automation::manifest::ManifestManager;
use crate::automation::pagination::Paginator;
use crate::automation::patch::PatchManager;
use crate::automation::webhooks::WebhookManager;
use crate::automation::{jobs, webhooks};
use crate::chat::archive::ArchiveManager;
use crate::chat::audit::AuditManager;
use crate::chat::communication_rules::CommunicationRuleManager;
use crate::chat::components::ComponentManager;
use crate::chat::federation::FederationManager;
use crate::chat::files::FileManager;
use crate::chat::groups::GroupManager;
use crate::chat::messages::MessageManager;
use crate::chat::privacy::PrivacyManager;
use crate::chat::profiles::ProfileManager;
use crate::chat::pubsub::PubSubManager;
use crate::chat::push::PushManager;
use crate::chat::quotas::QuotaManager;
use crate::chat::rooms::RoomManager;
use crate::chat::rosters::RosterManager;
use crate::chat::shared_bookmarks::SharedBookmarkManager;
use crate::chat::{files, profiles, rooms};
use crate::common::conflicts::Retrier;
use crate::common::login_gate::LoginGate;
use crate::common::property_manager::PropertyManager;
use crate::common::reach::{Reach, reach};
use crate::operations::backup::BackupManager;
use crate::operations::certificates::{CertificateManager, start_upkeep};
use crate::operations::cluster::ClusterManager;
use crate::operations::explain::Explainer;
use crate::operations::retention::RetentionManager;
use crate::transfer::csv_import::CsvImporter;
use crate::transfer::export::Exporter;
use crate::transfer::import::Importer;
use crate::transfer::undelete::Undeleter;
use crate::{Backend, Caller, ServiceError};

/// This node's entry point for the protocols: the state to read, and a manager for each domain.
///
/// Only the managers can execute commands.
pub struct Service {
    /// Finds the client's address behind trusted proxies.
    pub forwarding: Forwarding,
    backend: Arc<Backend>,
    pub api_keys: Arc<ApiKeyManager>,
    pub archive: Arc<ArchiveManager>,
    pub audit: Arc<AuditManager>,
    pub auth: Arc<AuthManager>,
    pub backup: Arc<BackupManager>,
    pub certificates: Arc<CertificateManager>,
    pub cluster: Arc<ClusterManager>,
    pub communication_rules: Arc<CommunicationRuleManager>,
    pub components: Arc<ComponentManager>,
    pub csv_import: Arc<CsvImporter>,
    pub devices: Arc<DeviceManager>,
    pub explain: Arc<Explainer>,
    pub export: Arc<Exporter>,
    pub federation: Arc<FederationManager>,
    pub feed: Arc<Feed>,
    pub files: Arc<FileManager>,
    pub groups: Arc<GroupManager>,
    pub import: Arc<Importer>,
    pub jobs: Arc<JobManager>,
    pub ldap: Arc<LdapManager>,
    pub login_gate: Arc<LoginGate>,
    pub login_tokens: Arc<LoginTokenManager>,
    pub messages: Arc<MessageManager>,
    pub manifests: Arc<ManifestManager>,
    pub oidc: Arc<OidcManager>,
    pub pagination: Arc<Paginator>,
    pub patches: Arc<PatchManager>,
    pub privacy: Arc<PrivacyManager>,
    pub profiles: Arc<ProfileManager>,
    pub properties: Arc<PropertyManager>,
    pub pubsub: Arc<PubSubManager>,
    pub push: Arc<PushManager>,
    pub quotas: Arc<QuotaManager>,
    pub retention: Arc<RetentionManager>,
    pub rooms: Arc<RoomManager>,
    pub rosters: Arc<RosterManager>,
    pub search: Arc<SearchRunner>,
    pub sessions: Arc<SessionManager>,
    pub shared_bookmarks: Arc<SharedBookmarkManager>,
    pub undelete: Arc<Undeleter>,
    pub users: Arc<UserManager>,
    pub webhooks: Arc<WebhookManager>,
}

impl Service {
    /// Creates each manager after those that it uses.
    ///
    /// # Errors
    /// [`ServiceError::Internal`] if the operating system's random number generator fails.
    pub fn new(backend: Backend, certificates: NodeCertificates) -> Result<Self, ServiceError> {
        let backend = Arc::new(backend);
        let login_gate = LoginGate::new(&backend);
        let api_keys = ApiKeyManager::new(&backend);
        let certificates = CertificateManager::new(&backend, certificates);
        let communication_rules = CommunicationRuleManager::new(&backend);
        let components = ComponentManager::new(&backend);
        let federation = FederationManager::new(&backend);
        let push = PushManager::new(&backend);
        let devices = DeviceManager::new(&backend);
        let login_tokens = LoginTokenManager::new(&backend);
        let quotas = QuotaManager::new(&backend);
        let audit = AuditManager::new(&backend);
        let archive = ArchiveManager::new(&backend);
        let feed = Feed::new(&backend, &archive);
        let groups = GroupManager::new(&backend);
        let rosters = RosterManager::new(&backend);
        let privacy = PrivacyManager::new(&backend);
        let messages = MessageManager::new(&backend, &archive);
        let shared_bookmarks = SharedBookmarkManager::new(&backend);
        let pubsub = PubSubManager::new(&backend);
        let profiles = ProfileManager::new(&backend, &quotas, &pubsub);
        let files = FileManager::new(&backend);
        let search = SearchRunner::new(&backend);
        let users = UserManager::new(&backend, &archive);
        let ldap = LdapManager::new(&backend, &login_gate, &groups, &profiles, &users);
        let properties = PropertyManager::new(&backend, Some(ldap.clone()));
        let sessions = SessionManager::new(&backend, &properties);
        let auth = AuthManager::new(&backend, &ldap, &login_gate)?;
        let oidc = OidcManager::new(&backend, &auth, &login_gate);
        let webhooks = WebhookManager::new(&backend, &feed);
        let retrier = Retrier::new(&backend);
        let patches = PatchManager::new(
            &backend,
            &api_keys,
            &properties,
            &users,
            &webhooks,
            &retrier,
        );
        let rooms = RoomManager::new(&backend, &retrier);
        let manifests = ManifestManager::new(
            &backend,
            &federation,
            &groups,
            &patches,
            &properties,
            &rooms,
            &shared_bookmarks,
        );
        let jobs = JobManager::new(&backend, &api_keys);
        let backup = BackupManager::new(&backend, &files);
        let undelete = Undeleter::new(&backend, &audit, &archive);
        let explain = Explainer::new(&backend, &rooms, &sessions);
        let export = Exporter::new(&backend, &archive);
        let import = Importer::new(
            &backend,
            &properties,
            &audit,
            &archive,
            &pubsub,
            &profiles,
            &ldap,
        );
        let csv_import = CsvImporter::new(&backend, &groups, &users, &auth);
        let pagination = Paginator::new(&backend, &feed);
        let retention = RetentionManager::new(&backend, &archive, &files, &audit, &feed);
        let cluster = ClusterManager::new(&backend, &certificates, &feed, &messages, &retention);
        Ok(Self {
            forwarding: backend.config.proxies.forwarding(),
            backend,
            api_keys,
            archive,
            audit,
            auth,
            backup,
            certificates,
            cluster,
            communication_rules,
            components,
            csv_import,
            devices,
            explain,
            export,
            federation,
            feed,
            files,
            groups,
            import,
            jobs,
            ldap,
            login_gate,
            login_tokens,
            messages,
            oidc,
            pagination,
            manifests,
            patches,
            privacy,
            profiles,
            properties,
            pubsub,
            push,
            quotas,
            retention,
            rooms,
            rosters,
            search,
            sessions,
            shared_bookmarks,
            undelete,
            users,
            webhooks,
        })
    }

    /// Starts the background tasks. They end when the Raft node is closed.
    pub fn start_workers(&self) {
        let backend = &self.backend;
        self.cluster.start_health_checks();
        if backend.config.telemetry.history {
            backend.cluster.start_history(backend.gauges.clone());
        } else {
            backend.cluster.turn_off_history();
        }
        self.cluster.start_reliability_checks();
        backend.cluster.start_state_comparison();
        backend.cluster.start_storage_tasks();
        self.cluster.start_recording_losses();
        self.api_keys.start_key_usage();
        self.login_gate.start_recording();
        start_upkeep(&self.certificates);
        self.retention.start_workers();
        jobs::start_runner(&self.jobs);
        self.users.start_cleanup();
        files::start_workers(&self.files);
        rooms::start_expiry(&self.rooms);
        profiles::start_migration(&self.profiles);
        profiles::vcard4::start_migration(&self.profiles);
        ldap::start_sync(&self.ldap);
        webhooks::start_delivery(&self.webhooks);
        self.oidc.start_health_check();
    }

    /// Who handles the stanzas to a domain.
    pub fn owner_of(&self, state: &State, domain: &str) -> crate::common::domains::DomainOwner {
        crate::common::domains::owner(state, self.domain(), domain)
    }

    /// Whether `from` may contact `to`, according to this node's local state.
    pub fn reach(&self, from: &BareJid, to: &BareJid) -> Reach {
        reach(&self.local(), self.domain(), from, to)
    }

    /// This node's local state, which may be stale.
    pub fn local(&self) -> Arc<State> {
        self.backend.local()
    }

    /// This node's local state or, in a dry run, the scratch state.
    pub fn local_for(&self, caller: &Caller) -> Arc<State> {
        self.backend.local_for(caller)
    }

    /// A linearizable read: the state includes every write previously acknowledged by any node.
    ///
    /// # Errors
    /// [`ServiceError::Unavailable`]
    pub async fn read(&self) -> Result<Arc<State>, ServiceError> {
        self.backend.read().await
    }

    /// A linearizable read or, in a dry run, the scratch state with the caller's commands applied.
    ///
    /// # Errors
    /// [`ServiceError::Unavailable`]
    pub async fn read_for(&self, caller: &Caller) -> Result<Arc<State>, ServiceError> {
        self.backend.read_for(caller).await
    }

    /// Runs an operation as a dry run in `state`, and returns the states around it.
    ///
    /// # Errors
    /// Those of the operation.
    pub async fn preview(
        &self,
        caller: &Caller,
        state: &Arc<State>,
        operation: impl AsyncFnOnce(&Caller) -> Result<(), ServiceError>,
    ) -> Result<Transition, ServiceError> {
        let caller = caller.previewing(state);
        operation(&caller).await?;

        Ok(Transition {
            before: Arc::clone(state),
            after: self.backend.finish_dry_run(&caller).await?,
        })
    }

    /// Waits until this node has applied the log up to an index.
    pub async fn wait_applied(&self, index: u64) {
        self.backend.wait_applied(index).await;
    }

    /// The key for computing ETags, which is the same on every node.
    pub fn tag_key(&self) -> TagKey {
        self.backend.tag_key()
    }

    pub fn external_keys(&self) -> &crate::ExternalKeys {
        &self.backend.external_keys
    }

    pub fn config(&self) -> &Config {
        self.backend.config()
    }

    /// The XMPP domain.
    pub fn domain(&self) -> &Domain {
        self.backend.domain()
    }

    /// The JID of a user of this server.
    pub fn jid(&self, username: &Localpart) -> BareJid {
        self.backend.jid(username)
    }

    /// The UUID of this node.
    pub fn own_node(&self) -> Uuid {
        self.backend.node
    }

    /// The host name of this node.
    pub fn host(&self) -> &str {
        &self.backend.host
    }

    /// The lease that determines whether this node may serve clients.
    pub fn lease(&self) -> &MajorityLease {
        self.backend.lease()
    }

    /// The runner of this node's background tasks.
    pub fn workers(&self) -> &Workers {
        self.backend.workers()
    }

    /// The current results of this node's health checks.
    pub fn findings(&self) -> &Findings {
        self.backend.findings()
    }
}

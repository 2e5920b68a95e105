//! External components (XEP-0114): their registration, and what their connections write to the log.

use std::sync::Arc;

use hearth_base::jid::{Domain, Jid};
use hearth_base::secrets::Secret;
use hearth_state::budget::affordable_inbound;
use hearth_state::components::CancellationId;
use hearth_state::components::{Command as Change, Credentials, Endpoint, SharedSecret};
use hearth_state::directed_presence::Directed;
use hearth_state::messages::{self, Inbound, NewMessage};
use hearth_state::{Command, Refusal, Reply};

use crate::common::backend::Request;
use crate::common::domains::{self, DomainOwner};
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// The longest secret, in characters.
const SECRET_MAX: usize = 256;

pub struct ComponentManager {
    backend: Arc<Backend>,
}

impl ComponentManager {
    pub(crate) fn new(backend: &Arc<Backend>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
        })
    }

    /// The domain of a component. Its name is a label such as `irc`, or that subdomain in full.
    pub fn domain_of(&self, name: &str) -> Option<Domain> {
        let own = self.backend.domain();
        let full = match name.contains('.') {
            true => Domain::parse(name),
            false => Domain::parse(&format!("{name}.{own}")),
        };
        let is_below = |full: &Domain| {
            let labels = full
                .strip_suffix(own.as_str())
                .and_then(|rest| rest.strip_suffix('.'));
            labels.is_some_and(|labels| !labels.is_empty())
        };
        full.ok().filter(is_below)
    }

    /// Registers a component, and returns its domain.
    ///
    /// # Errors
    /// The name or the secret is invalid, the domain is in use, there are too many components, or the
    /// cluster is unavailable.
    pub async fn create(
        &self,
        caller: &Caller,
        name: &str,
        secret: &Secret,
        may_upload: bool,
    ) -> Result<Domain, ServiceError> {
        let own = self.backend.domain();
        let domain = self.domain_of(name).ok_or_else(|| {
            Invalid::Request(format!(
                "name must be a label such as irc, or a subdomain of {own}"
            ))
        })?;
        let credentials = credentials(domain.clone(), secret.expose())?;
        let state = self.backend.read_for(caller).await?;
        // The state machine refuses a second component, unless the request is a retry.
        let owner = domains::owner(&state, own, &domain);
        if !matches!(owner, DomainOwner::Remote | DomainOwner::Component) {
            return Err(Refusal::DomainInUse(domain.to_string()).into());
        }
        let text = AuditText::new(format!("created component {domain}"));
        let command = Command::Components(Change::Create(credentials));
        // The idempotency key goes with the last entry, so that a retry completes the request.
        let first = if may_upload {
            caller.nth(0)
        } else {
            caller.clone()
        };
        self.backend
            .execute(Request::audited(&first, text, command))
            .await?;
        if may_upload {
            self.allow_upload(caller, &domain, true).await?;
        }
        Ok(domain)
    }

    /// Changes a component's secret, whether it may upload files, or both.
    ///
    /// # Errors
    /// There is nothing to change. Otherwise as [`Self::set_secret`].
    pub async fn update(
        &self,
        caller: &Caller,
        name: &str,
        secret: Option<&Secret>,
        may_upload: Option<bool>,
    ) -> Result<(), ServiceError> {
        match (secret, may_upload) {
            (None, None) => Err(Invalid::Missing("secret").into()),
            (Some(secret), None) => self.set_secret(caller, name, secret).await,
            (Some(secret), Some(may_upload)) => {
                let domain = self.named(name)?;
                let summary = format!("changed the secret of component {domain}");
                let text = AuditText::with_details(summary, [format!("upload = {may_upload}")]);
                let change = Change::Update((credentials(domain, secret.expose())?, may_upload));
                self.backend
                    .execute(Request::audited(caller, text, Command::Components(change)))
                    .await
            }
            (None, Some(may_upload)) => self.allow_upload(caller, name, may_upload).await,
        }
    }

    /// Replaces a component's secret, and closes its connection if the secret differs.
    ///
    /// # Errors
    /// The secret is invalid, the component is unknown, or the cluster is unavailable.
    pub async fn set_secret(
        &self,
        caller: &Caller,
        name: &str,
        secret: &Secret,
    ) -> Result<(), ServiceError> {
        let domain = self.named(name)?;
        let text = AuditText::new(format!("changed the secret of component {domain}"));
        let command = Command::Components(Change::SetSecret(credentials(domain, secret.expose())?));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// Allows or forbids a component to upload files.
    ///
    /// # Errors
    /// The component is unknown, or the cluster is unavailable.
    pub async fn allow_upload(
        &self,
        caller: &Caller,
        name: &str,
        is_allowed: bool,
    ) -> Result<(), ServiceError> {
        let domain = self.named(name)?;
        let verb = if is_allowed { "allowed" } else { "forbade" };
        let text = AuditText::new(format!("{verb} component {domain} to upload files"));
        let command = Command::Components(Change::AllowUpload((domain, is_allowed)));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// Deletes a component, with the messages that wait for it.
    ///
    /// # Errors
    /// The component is unknown, or the cluster is unavailable.
    pub async fn delete(&self, caller: &Caller, name: &str) -> Result<(), ServiceError> {
        let domain = self.named(name)?;
        let text = AuditText::new(format!("deleted component {domain}"));
        let command = Command::Components(Change::Delete(domain));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    fn named(&self, name: &str) -> Result<Domain, Refusal> {
        let domain = self.domain_of(name);
        domain.ok_or_else(|| Refusal::ComponentNotFound(name.to_owned()))
    }

    /// Makes a stream on this node the component's connection, and returns its serial.
    ///
    /// # Errors
    /// The credentials are no longer valid, or the cluster is unavailable.
    pub async fn connect(
        &self,
        credentials: Credentials,
        stream: u64,
    ) -> Result<u64, ServiceError> {
        let endpoint = Endpoint {
            node: self.backend.node,
            incarnation: self.backend.incarnation().await?,
            stream,
        };
        let command = Command::Components(Change::Connect((credentials, endpoint)));
        match self
            .backend
            .execute_with_reply(Request::as_node(command))
            .await?
        {
            Reply::Number(serial) => Ok(serial),
            other => Err(ServiceError::Internal(format!(
                "expected a serial number, got {other:?}"
            ))),
        }
    }

    /// Records the end of a connection. Retries until the cluster has applied it.
    pub async fn disconnect(&self, domain: Domain, serial: u64) {
        let command = Command::Components(Change::Disconnect((domain, serial)));
        let _ = self
            .backend
            .execute(Request::untracked(command).until_applied())
            .await; // the node is stopping
    }

    /// Removes the messages up to `last` from a component's queue.
    ///
    /// # Errors
    /// This node has stopped.
    pub async fn dequeue(&self, domain: Domain, last: u64) -> Result<(), ServiceError> {
        let command = Command::Components(Change::Dequeue((domain, last)));
        self.backend
            .execute(Request::untracked(command).until_applied())
            .await
    }

    /// Removes the cancellations that a component has confirmed.
    ///
    /// # Errors
    /// The component was deleted, or this node has stopped.
    pub async fn confirm_cancellations(
        &self,
        domain: Domain,
        last: CancellationId,
    ) -> Result<(), ServiceError> {
        let command = Command::Components(Change::ConfirmCancellations((domain, last)));
        self.backend
            .execute(Request::untracked(command).until_applied())
            .await
    }

    /// Records that an address of a component has a session's directed presence, or no longer has it.
    ///
    /// # Errors
    /// There are too many such addresses, or the cluster is unavailable.
    pub async fn set_directed(
        &self,
        directed: Directed,
        is_available: bool,
    ) -> Result<(), ServiceError> {
        let state = self.backend.local();
        let component = state.components.get(directed.to.domain());
        let is_known = component.is_some_and(|one| one.directed.contains(&directed));
        let change = match (is_known, is_available) {
            (false, true) => Change::AddDirected(Box::new(directed)),
            (true, false) => Change::RemoveDirected(Box::new(directed)),
            _ => return Ok(()),
        };
        self.backend
            .execute(Request::as_node(Command::Components(change)))
            .await
    }

    /// Forgets the directed presence of a session that has ended.
    ///
    /// # Errors
    /// This node has stopped.
    pub async fn end_directed(&self, domain: Domain, serial: u64) -> Result<(), ServiceError> {
        self.backend
            .execute(
                Request::untracked(Command::Components(Change::EndDirected((domain, serial))))
                    .until_applied(),
            )
            .await
    }

    /// Writes the messages of a connection to the log, in order and in as many entries as the budget
    /// requires.
    ///
    /// # Errors
    /// The messages are rejected permanently, or this node has stopped.
    pub async fn receive(
        &self,
        component: &Domain,
        serial: u64,
        mut messages: &[(Jid, NewMessage)],
    ) -> Result<(), ServiceError> {
        while !messages.is_empty() {
            let count = affordable_inbound(messages, &self.backend.local())?;
            let (next, later) = messages.split_at(count);
            let inbound = Inbound {
                component: component.clone(),
                serial,
                messages: next.to_vec(),
            };
            let command = Command::Messages(messages::Command::Receive(Box::new(inbound)));
            match self
                .backend
                .execute(Request::untracked(command).until_applied())
                .await
            {
                Ok(()) => messages = later,
                // A recipient has logged in since the cost was estimated.
                Err(ServiceError::OverBudget(_)) => tokio::task::yield_now().await,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

pub(crate) fn credentials(domain: Domain, secret: &str) -> Result<Credentials, Invalid> {
    if secret.is_empty() {
        return Err(Invalid::Missing("secret"));
    }
    Invalid::check_length(secret, SECRET_MAX, "secret", &domain)?;
    let secret = SharedSecret(secret.into());
    Ok(Credentials { domain, secret })
}

//! Authentication and authorization, for all protocols.
//!
//! ```text
//! logins           user authentication: passwords, SCRAM credentials and hash upgrades
//! proof            whether the credentials of an XMPP login are still valid
//! credentials      authentication of API callers, and whether they may still read
//! shared_secret    verifies the API's shared secret against its hash
//! console_logins   login sessions of the console
//! permissions      grants and revokes administrative permissions
//! lockouts         account lockouts
//! ```

pub mod console_logins;
pub(crate) mod credentials;
mod lockouts;
mod logins;
pub(crate) mod permissions;
mod proof;
mod shared_secret;

use std::sync::Arc;

use self::credentials::CredentialCache;
pub use self::logins::{PasswordCheck, ScramCredentials};
pub use self::proof::{LoginProof, ProvedSecret};
use self::shared_secret::SecretVerifier;
use crate::accounts::ldap::LdapManager;
use crate::common::login_gate::LoginGate;
use crate::{Backend, ServiceError};

/// Authenticates users and administrators, and manages their permissions and lockouts.
pub struct AuthManager {
    backend: Arc<Backend>,
    ldap: Arc<LdapManager>,
    login_gate: Arc<LoginGate>,
    credentials: CredentialCache,
    secret: SecretVerifier,
}

impl AuthManager {
    pub(crate) fn new(
        backend: &Arc<Backend>,
        ldap: &Arc<LdapManager>,
        login_gate: &Arc<LoginGate>,
    ) -> Result<Arc<Self>, ServiceError> {
        Ok(Arc::new(Self {
            backend: Arc::clone(backend),
            ldap: Arc::clone(ldap),
            login_gate: Arc::clone(login_gate),
            credentials: CredentialCache::new(&backend.config.hashing)
                .map_err(ServiceError::internal)?,
            secret: SecretVerifier::default(),
        }))
    }
}

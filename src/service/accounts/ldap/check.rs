//! Tests the directory settings step by step, and explains what is wrong and how to fix it.

use std::io::ErrorKind;

use futures_util::future::BoxFuture;
use hearth_base::clock::Timestamp;
use hearth_base::escape::escape_node;
use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_ldap::{CertificateProblem, Connection, LdapError, Security, Server};
use hearth_state::State;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::LdapManager;
use super::bind::{Verdict, bind};
use super::logins::find;
use super::settings::{Settings, ignored_property_warnings};
use super::warnings::Warnings;
use super::{host_port, user_entry};
use crate::common::login_gate::{Claim, LoginRequest, Throttled};
use crate::{Caller, ServiceError};

/// How many users and groups are listed as examples. All are read, because a server's size limit
/// shows only at the end.
const MAX_EXAMPLES: usize = 3;
const VIA: &str = "directory check";

/// The result of testing the directory settings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Check {
    /// The steps in order, up to the first that failed.
    pub steps: Vec<Step>,
}

/// One step of the directory check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "DirectoryCheckStep")]
pub struct Step {
    /// What was tested.
    pub step: String,
    /// Whether the step succeeded.
    pub good: bool,
    /// What was found, or what is wrong and what to change.
    pub says: String,
    /// `says` without the warnings.
    #[serde(skip)]
    pub finding: String,
    /// Likely mistakes that do not fail the step.
    #[serde(skip)]
    pub warnings: Vec<String>,
}

impl Check {
    pub fn passed(&self) -> bool {
        self.steps.iter().all(|step| step.good)
    }

    fn good(&mut self, step: &'static str, says: String) {
        self.warn(step, says.clone(), says, Vec::new());
    }

    /// Adds a step that succeeded, possibly with warnings.
    fn warn(&mut self, step: &'static str, says: String, finding: String, warnings: Vec<String>) {
        self.steps.push(Step {
            step: step.to_owned(),
            good: true,
            says,
            finding,
            warnings,
        });
    }

    pub(super) fn bad(&mut self, step: &'static str, says: String) {
        self.steps.push(Step {
            step: step.to_owned(),
            good: false,
            finding: says.clone(),
            says,
            warnings: Vec::new(),
        });
    }
}

impl LdapManager {
    /// Tests everything that the directory is needed for, ending with an optional login.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn check(
        &self,
        caller: &Caller,
        login: Option<(String, Secret)>,
    ) -> Result<Check, ServiceError> {
        let state = self.backend.read().await?;
        Ok(self.check_in(&state, caller, login).await)
    }

    /// Like [`Self::check`], with the settings of `state`.
    pub(super) fn check_in<'a>(
        &'a self,
        state: &'a State,
        caller: &'a Caller,
        login: Option<(String, Secret)>,
    ) -> BoxFuture<'a, Check> {
        Box::pin(async move {
            let mut check = Check::default();
            let settings = match Settings::read(state) {
                Ok(Some(settings)) => settings,
                Ok(None) => {
                    check.bad("settings", super::not_configured().to_string());
                    return check;
                }
                Err(error) => {
                    check.bad("settings", error.to_string());
                    return check;
                }
            };
            let ignored: Vec<String> = ignored_property_warnings(state).collect();
            let finding = format!("users are searched under {}", settings.bases.join(" and "));
            let says = match ignored.is_empty() {
                true => finding.clone(),
                false => ignored.join("; "),
            };
            check.warn("settings", says, finding, ignored);
            if let Some(mut connection) = self.check_servers(&settings, &mut check).await {
                let is_found = check_users(&settings, &mut connection, &mut check).await
                    && check_groups(&settings, &mut connection, &mut check).await;
                if let Some((name, password)) = login.filter(|_| is_found) {
                    self.check_login(
                        caller,
                        &settings,
                        &mut connection,
                        (&name, &password),
                        &mut check,
                    )
                    .await;
                }
            }
            check
        })
    }

    /// Tests every server, since any of them may be needed for failover. Returns a connection to
    /// the first.
    async fn check_servers(&self, settings: &Settings, check: &mut Check) -> Option<Connection> {
        let trust = match self.trust() {
            Ok(trust) => trust,
            Err(error) => {
                check.bad("certificate", error.to_string());
                return None;
            }
        };
        let mut first = None;
        for server in &settings.servers {
            let name = host_port(server);
            let mut connection = match Connection::open(server, &trust).await {
                Ok(connection) => connection,
                Err(error) => {
                    let step = match error {
                        LdapError::Certificate(_) | LdapError::Tls(_) => "certificate",
                        _ => "connection",
                    };
                    check.bad(
                        step,
                        format!("{name}: {error}. {}", connection_advice(&error, server)),
                    );
                    continue;
                }
            };
            let how = match server.security {
                Security::Plain => "without TLS",
                Security::Tls | Security::StartTls => "over TLS, with a valid certificate",
            };
            check.good("connection", format!("connected to {name} {how}"));
            let bound = match &settings.bind_credentials {
                Some((dn, password)) => connection
                    .bind(dn, password.expose())
                    .await
                    .map(|()| dn.as_str()),
                None => Ok("anonymous, because ldap.adminDN is not set"),
            };
            match bound {
                Ok(bind_dn) => {
                    check.good("reader", format!("bound to {name} as {bind_dn}"));
                    first.get_or_insert(connection);
                }
                Err(error) => {
                    let bind_advice = "Set ldap.adminDN to the full DN of an entry that may read users and groups, and ldap.adminPassword to its password";
                    check.bad("reader", format!("{name}: {error}. {bind_advice}"));
                }
            }
        }
        first.filter(|_| check.passed())
    }

    async fn check_login(
        &self,
        caller: &Caller,
        settings: &Settings,
        connection: &mut Connection,
        (name, password): (&str, &Secret),
        check: &mut Check,
    ) {
        const STEP: &str = "login";
        let escaped = Localpart::parse(name).is_err().then(|| escape_node(name));
        let name = escaped.as_deref().unwrap_or(name);
        let state = self.backend.local();
        let request = LoginRequest::new(Claim::user(name), caller.address, VIA);
        let mut attempt = match self.login_gate.enter(&state, request).await {
            Ok(attempt) => attempt,
            Err(Throttled { retry_after }) => {
                let says = format!("too many failed logins; retry in {retry_after} seconds");
                return check.bad(STEP, says);
            }
        };

        let found = match Localpart::parse(name) {
            Ok(name) => find(connection, settings, &name).await,
            Err(_) => Ok(None),
        };
        let found = match found {
            Ok(Some(found)) => found,
            Ok(None) => {
                let filter = settings.all_users_filter();
                let says = format!(
                    "the username {name} matches no entry, or more than one. It is looked up in the attribute {} of the entries that match {filter}",
                    settings.username
                );
                return check.bad(STEP, says);
            }
            Err(error) => return check.bad(STEP, error.to_string()),
        };
        let dn = &found.user.entry.dn;
        let account = state.users.get(&found.user.username);
        let account = account.and_then(|user| user.entry.as_ref());
        if account.is_some_and(|account| account.is_different_user(&found.user.entry)) {
            let says = format!(
                "{dn} is a different person than the owner of the account {name}, and cannot log in until that account is deleted"
            );
            return check.bad(STEP, says);
        }
        if self.is_shadowed(settings, &state, &found.user.username) {
            let says = format!(
                "{name} is the name of a local account, so {dn} cannot log in. Rename or delete that account, or enable ldap.adoptAccounts unless it is an administrator's"
            );
            return check.bad(STEP, says);
        }
        let bound = attempt.compare_slowly(bind(connection, dn, password), |denial| {
            denial
                .as_ref()
                .is_some_and(|denial| denial.verdict == Verdict::Rejected)
        });
        match bound.await {
            Ok(None) if found.user.entry.disabled => {
                check.bad(
                    STEP,
                    format!("the password of {dn} is correct, but the account is disabled in the directory"),
                );
            }
            Ok(None) => check.good(STEP, format!("{name} can log in, as {dn}")),
            Ok(Some(denial)) => {
                if denial.verdict == Verdict::Rejected {
                    attempt.fail().await;
                }
                check.bad(
                    STEP,
                    format!("the directory rejected the bind as {dn}: {}", denial.reason),
                );
            }
            Err(error) => check.bad(STEP, error.to_string()),
        }
    }
}

async fn check_users(settings: &Settings, connection: &mut Connection, check: &mut Check) -> bool {
    const STEP: &str = "people";
    let filter = settings.all_users_filter();
    let (mut names, mut count) = (Vec::new(), 0_usize);
    let (mut unusable, mut first_reason) = (0_usize, None);
    let (mut has_names, mut has_mail) = (false, false);
    let mut warnings = Warnings::default();
    let (mut undetectable, mut first_undetectable) = (0_usize, None);
    for base in &settings.bases {
        let search = async {
            let mut results = connection
                .search(settings.search_users(base, &filter))
                .await?;
            while let Some(entry) = results.next().await? {
                count += 1;
                match user_entry::read(settings, &entry, Timestamp::now()) {
                    Ok(found) => {
                        warnings.add_user(&found);
                        if !found.user.entry.shows_password_changes() {
                            undetectable += 1;
                            first_undetectable.get_or_insert_with(|| found.user.username.clone());
                        }
                        has_names |= found.user.name.is_some();
                        has_mail |= found.user.email.is_some();
                        if names.len() < MAX_EXAMPLES {
                            names.push(found.user.username.to_string());
                        }
                    }
                    Err(reason) => {
                        unusable += 1;
                        first_reason.get_or_insert(reason);
                    }
                }
            }
            warnings.add_referrals(results.references);
            Ok::<(), LdapError>(())
        };
        if let Err(error) = search.await {
            check.bad(
                STEP,
                format!(
                    "the search under {base} failed: {error}. {}",
                    search_advice(&error)
                ),
            );
            return false;
        }
    }
    if names.is_empty() {
        let says = format!(
            "no user matches {filter} under {}. Check ldap.baseDN, ldap.usernameField (sAMAccountName in Active Directory, uid elsewhere) and ldap.searchFilter, and that ldap.adminDN has read access to user entries",
            settings.bases.join(" or ")
        );
        check.bad(STEP, says);
        return false;
    }
    let finding = format!("{count} found, such as {}", names.join(", "));
    let mut hints = Vec::new();
    if let Some(first) = first_reason {
        hints.push(format!(
            "{unusable} cannot be synced, for example because {first}"
        ));
    }
    hints.extend(warnings.messages(settings));
    if let Some(first) = first_undetectable {
        hints.push(format!(
            "{undetectable} of {count} entries, such as {first}, have no pwdChangedTime, pwdLastSet or salted hash in userPassword that can be read, so a password change revokes their sessions and tokens only at the first login with the new password, and using a token does not extend it: enable the ppolicy overlay"
        ));
    }
    let has_domains = names.iter().any(|name| name.contains("\\40"));
    let has_spaces = names.iter().all(|name| name.contains("\\20"));
    for (applies, hint) in [
        (
            has_spaces,
            "\\20 is a space in their usernames: check ldap.usernameField (sAMAccountName in Active Directory, uid elsewhere)",
        ),
        (
            has_domains,
            "\\40 is the @ in their usernames: set ldap.usernameSuffix, for example to @example.org, so that they can log in without the domain",
        ),
        (!has_names, "no user has a full name: check ldap.nameField"),
        (
            !has_mail,
            "no user has an email address: check ldap.emailField",
        ),
    ] {
        if applies {
            hints.push(hint.to_owned());
        }
    }
    let says = match hints.is_empty() {
        true => finding.clone(),
        false => format!("{finding}; {}", hints.join("; ")),
    };
    check.warn(STEP, says, finding, hints);
    true
}

async fn check_groups(settings: &Settings, connection: &mut Connection, check: &mut Check) -> bool {
    const STEP: &str = "groups";
    let Some(groups) = &settings.groups else {
        check.good(
            STEP,
            "groups are not synced, since ldap.groupNameField is empty".into(),
        );
        return true;
    };
    let (mut names, mut count, mut members) = (Vec::new(), 0, 0);
    let mut has_entries = false;
    for base in &settings.bases {
        let search = async {
            let mut results = connection
                .search(settings.search_groups(base, groups))
                .await?;
            while let Some(entry) = results.next().await? {
                count += 1;
                let member = groups.member.to_ascii_lowercase();
                let attributes = entry.attributes.iter();
                let of_group = attributes.filter(|(name, _)| name.starts_with(&member));
                for value in of_group.flat_map(|(_, values)| values) {
                    members += 1;
                    has_entries |= value.contains(&b'=');
                }
                let name = entry
                    .text(&groups.name)
                    .filter(|_| names.len() < MAX_EXAMPLES);
                names.extend(name.map(str::to_owned));
            }
            Ok::<(), LdapError>(())
        };
        if let Err(error) = search.await {
            check.bad(
                STEP,
                format!(
                    "the search under {base} failed: {error}. {}",
                    search_advice(&error)
                ),
            );
            return false;
        }
    }
    if count == 0 {
        let says = format!(
            "no group matches {}. If groups exist, check ldap.groupSearchFilter and ldap.groupMemberField",
            groups.filter
        );
        check.warn(STEP, says.clone(), "0 found".into(), vec![says]);
        return true;
    }
    let finding = format!("{count} found, such as {}", names.join(", "));
    let hint = if members == 0 {
        "they have no members: check ldap.groupMemberField (member, uniqueMember or memberUid)"
            .to_owned()
    } else if has_entries == groups.is_posix_mode {
        format!(
            "their members cannot be resolved: set ldap.posixMode to {}",
            !has_entries
        )
    } else {
        check.good(STEP, finding);
        return true;
    };
    check.warn(STEP, format!("{finding}, but {hint}"), finding, vec![hint]);
    true
}

/// What to change if a server cannot be reached.
fn connection_advice(error: &LdapError, server: &Server) -> String {
    const WRONG_TLS_MODE: &str = "The TLS mode probably does not match the port: for StartTLS on port 389, set ldap.startTlsEnabled to true and ldap.sslEnabled to false; for LDAPS on port 636, do the opposite";
    match error {
        LdapError::Connection(error) if error.kind() == ErrorKind::UnexpectedEof => WRONG_TLS_MODE.into(),
        LdapError::Connection(_) | LdapError::Timeout => "Check ldap.host and ldap.port, and any firewall in between: LDAPS usually uses port 636, StartTLS port 389".into(),
        LdapError::Certificate(CertificateProblem::NameMismatch) => {
            format!("Set ldap.host to a name in the certificate's subjectAltName, or issue a certificate that lists {} there. The common name (CN) is ignored", server.host)
        }
        LdapError::Certificate(CertificateProblem::UnknownIssuer) => "Set directory.ca in the configuration of every node to a file with the certificate of the issuing CA".into(),
        LdapError::Certificate(_) => "The directory server needs a new certificate".into(),
        LdapError::Tls(_) | LdapError::Malformed => WRONG_TLS_MODE.into(),
        LdapError::Refused(_) => "The server does not support StartTLS: set ldap.sslEnabled to true, with port 636".into(),
        LdapError::TooLarge | LdapError::Filter(_) => String::new(),
    }
}

/// What to change if a search for users or groups fails.
fn search_advice(error: &LdapError) -> &'static str {
    let LdapError::Refused(outcome) = error else {
        return "The connection was lost or timed out: try again, or increase ldap.readTimeout";
    };
    match outcome.code {
        32 => "The base entry does not exist: check ldap.baseDN and ldap.alternateBaseDN",
        34 => {
            "A DN looks like ou=People,dc=example,dc=org: check ldap.baseDN and ldap.alternateBaseDN"
        }
        4 | 11 => {
            "The server's size limit was reached: allow paged results (RFC 2696) for ldap.adminDN, or raise its limits on the server"
        }
        1 | 8 | 50 => {
            "The bind account lacks read access: set ldap.adminDN and ldap.adminPassword, or grant read access to that account"
        }
        _ => "Check ldap.searchFilter and ldap.groupSearchFilter",
    }
}

//! The Unix socket for local administration, authenticated by peer credentials.
//!
//! The kernel knows which user opened a connection, so no password is needed.

use std::any::Any;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::Path;

use actix_web::dev::Extensions;

const ROOT: u32 = 0;

/// Listens at `path`, replacing a stale socket that a killed process left. The caller must ensure
/// that no other process uses it.
///
/// # Errors
/// The path is too long for a socket, or the file cannot be created.
pub fn listen(path: &Path) -> io::Result<UnixListener> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let listener = UnixListener::bind(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    Ok(listener)
}

/// The Unix user who opened a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalUser {
    uid: Option<u32>,
}

impl LocalUser {
    /// Stores the peer of a new connection in `data`, where its requests find it.
    pub(super) fn attach(io: &dyn Any, data: &mut Extensions) {
        if let Some(io) = io.downcast_ref::<actix_web::rt::net::UnixStream>() {
            let uid = io.peer_cred().ok().map(|peer| peer.uid());
            data.insert(Self { uid });
        }
    }

    /// The user's name, if it is root or the owner of this process.
    pub fn trusted_name(&self) -> Option<String> {
        let owner = rustix::process::geteuid().as_raw();
        let uid = self.uid.filter(|uid| [ROOT, owner].contains(uid))?;
        Some(name(uid))
    }
}

/// The name of the user who runs this process.
pub fn owner() -> String {
    name(rustix::process::geteuid().as_raw())
}

/// The name of a user of this machine, or the number if there is none.
pub fn name(uid: u32) -> String {
    let passwd = fs::read_to_string("/etc/passwd").unwrap_or_default();
    name_in(&passwd, uid).unwrap_or_else(|| format!("uid {uid}"))
}

/// The name of a user in the text of passwd(5).
fn name_in(passwd: &str, uid: u32) -> Option<String> {
    passwd.lines().find_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next()?;
        let id = fields.nth(1)?; // skips the password field
        (id.parse() == Ok(uid) && !name.is_empty()).then(|| name.to_owned())
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_socket_that_a_killed_process_left_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("sock");
        drop(listen(&path).unwrap());
        assert!(path.exists());
        let _listener = listen(&path).unwrap();
        assert!(std::os::unix::net::UnixStream::connect(&path).is_ok());
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn root_and_the_owner_of_the_process_are_trusted() {
        let trusted_name = |uid| LocalUser { uid }.trusted_name().is_some();
        let owner = rustix::process::geteuid().as_raw();
        assert!(trusted_name(Some(ROOT)) && trusted_name(Some(owner)));
        assert!(!trusted_name(Some(owner + 1)) && !trusted_name(None));
    }

    #[test]
    fn a_user_has_the_name_of_the_passwd_file() {
        let passwd = "root:x:0:0:root:/root:/bin/sh\n\nbad\nann:x:1000:1000::/home/ann:/bin/sh\n";
        assert_eq!(name_in(passwd, 1000).as_deref(), Some("ann"));
        assert_eq!(name_in(passwd, 7), None);
    }
}

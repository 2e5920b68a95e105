//! A small disk that can be filled. This needs root.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A file system in memory. It is unmounted when dropped.
pub struct SmallDisk(PathBuf);

impl SmallDisk {
    /// Mounts an empty file system of this size at a path.
    ///
    /// # Errors
    /// Why this machine cannot mount it.
    pub fn mount(at: &Path, mebibytes: u32) -> Result<Self, String> {
        fs::create_dir_all(at).map_err(|error| error.to_string())?;
        let output = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={mebibytes}m"), "tmpfs"])
            .arg(at)
            .output();
        match output {
            Ok(output) if output.status.success() => Ok(Self(at.to_owned())),
            Ok(output) => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
            Err(error) => Err(format!("mount: {error}")),
        }
    }

    fn ballast(&self) -> PathBuf {
        self.0.join("ballast")
    }

    /// Fills it up to the last byte.
    pub fn fill(&self) {
        let mut file = fs::File::create(self.ballast()).unwrap();
        let chunk = vec![7; 1 << 16];
        while file.write_all(&chunk).is_ok() {}
        while file.write_all(&chunk[..1]).is_ok() {}
    }

    /// Frees this many kibibytes by shrinking the ballast file.
    pub fn free_kibibytes(&self, kibibytes: u64) {
        let file = fs::OpenOptions::new().write(true).open(self.ballast());
        let file = file.unwrap();
        let length = file.metadata().unwrap().len();
        file.set_len(length.saturating_sub(kibibytes << 10))
            .unwrap();
    }

    /// Removes the ballast file.
    pub fn free_all(&self) {
        fs::remove_file(self.ballast()).unwrap();
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

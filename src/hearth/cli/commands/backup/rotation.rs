//! Decides which older backups a new one replaces or deletes.
//!
//! Only those of its own cluster. Nodes that have lost their disks form an empty cluster, whose scheduled backups would
//! displace the ones that have the data. A restored cluster counts as another too, because it may be a drill.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use hearth_backup::Origin;
use hearth_service::backup::EXTENSION;
use uuid::Uuid;

use super::target::folder;
use crate::cli::Failure;

/// # Errors
/// The file at `path` is, or may be, a backup of another cluster.
pub(super) fn check_replaceable(path: &Path, cluster: Uuid) -> Result<(), Failure> {
    let problem = match Origin::of(path) {
        Ok(Origin::NotABackup) => return Ok(()),
        Ok(Origin::Cluster(own)) if own == cluster => return Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Ok(Origin::Cluster(other)) => format!(
            "it is a backup of cluster {other}, but the node belongs to cluster {cluster}. If the nodes have lost their \
             data, restore this backup. Otherwise move"
        ),
        Ok(Origin::Unknown) => {
            "it may be a backup of another cluster, because it names none. Move".to_owned()
        }
        Err(error) => format!("cannot read which cluster it is from: {error}. Move"),
    };

    let path = path.display();
    Err(format!("refusing to replace {path}: {problem} it away, or use another name").into())
}

/// Keeps `backup` and the `count - 1` of its cluster before it in its directory, and deletes the cluster's older ones. Only
/// files with generated names are considered. A later name comes from a wrong clock, and nothing shows which clock that
/// was, so such a file is neither counted nor deleted.
///
/// # Errors
/// An I/O error occurred.
pub(super) fn keep_newest(backup: &Path, count: usize) -> io::Result<()> {
    let own = Origin::of(backup)?;
    let mut older = Vec::new();
    let mut others = BTreeMap::<String, usize>::new();

    for entry in fs::read_dir(folder(backup))? {
        let entry = entry?;
        let (name, path) = (entry.file_name(), entry.path());
        if !is_generated_name(&name.to_string_lossy()) || Some(&*name) == backup.file_name() {
            continue;
        }

        // Another user's backup is not readable.
        let owner = match Origin::of(&path).unwrap_or(Origin::Unknown) {
            origin @ Origin::Cluster(_) if origin == own => None,
            Origin::Cluster(other) => Some(format!("the other cluster {other}")),
            Origin::Unknown | Origin::NotABackup => Some("an unknown cluster".to_owned()),
        };
        match owner {
            Some(owner) => *others.entry(owner).or_default() += 1,
            None if Some(&*name) < backup.file_name() => older.push(path),
            None => eprintln!(
                "hearth: {} is dated in the future, so --keep leaves it alone; check the clock",
                path.display()
            ),
        }
    }

    for (owner, files) in others {
        eprintln!(
            "hearth: --keep leaves the backups of {owner} alone: {files} in {}",
            folder(backup).display()
        );
    }

    older.sort();
    let mut surplus = older.iter().rev().skip(count.saturating_sub(1));
    surplus.try_for_each(fs::remove_file)
}

/// Whether `name` has the format of [`file_name`](hearth_service::backup::file_name).
fn is_generated_name(name: &str) -> bool {
    let is_like = |(found, wanted): (char, char)| match wanted {
        '0' => found.is_ascii_digit(),
        _ => found == wanted,
    };
    let pattern = format!("hearth-0000-00-00T000000Z.{EXTENSION}");
    name.len() == pattern.len() && name.chars().zip(pattern.chars()).all(is_like)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::path::PathBuf;

    use hearth_backup::encryption::{self, Output};
    use hearth_base::clock::Timestamp;
    use hearth_raft::backup::{BackupHeader, BackupWriter};
    use hearth_service::backup::file_name;

    use super::*;

    const OWN: Uuid = Uuid::from_u128(1);
    const OTHER: Uuid = Uuid::from_u128(2);
    const RECIPIENT: &str = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";

    fn plain(cluster: Uuid) -> Vec<u8> {
        let header = BackupHeader {
            release: String::new(),
            format: 1,
            cluster,
            index: 1,
            time: Timestamp(0),
            domain: String::new(),
            counts: BTreeMap::new(),
        };
        let mut bytes = Vec::new();
        BackupWriter::begin(&mut bytes, &header)
            .unwrap()
            .finish()
            .unwrap();
        bytes
    }

    fn encrypted(cluster: Option<Uuid>) -> Vec<u8> {
        let recipients = encryption::recipients(&[RECIPIENT.to_owned()]).unwrap();
        Output::new(Vec::new(), &recipients, cluster)
            .unwrap()
            .finish()
            .unwrap()
    }

    fn write(dir: &Path, day: i64, content: &[u8]) -> PathBuf {
        let path = dir.join(file_name(Timestamp(day * 86_400_000)));
        fs::write(&path, content).unwrap();
        path
    }

    fn files(dir: &Path) -> Vec<PathBuf> {
        let mut files = Vec::from_iter(
            fs::read_dir(dir)
                .unwrap()
                .map(|entry| entry.unwrap().path()),
        );
        files.sort();
        files
    }

    #[test]
    fn a_backup_from_the_future_displaces_no_other() {
        let dir = tempfile::tempdir().unwrap();
        let all = [1, 2, 3, 900].map(|day| write(dir.path(), day, &plain(OWN)));

        for count in [2, 1] {
            keep_newest(&all[2], count).unwrap();
            assert_eq!(files(dir.path()), all[3 - count..]);
        }
    }

    #[test]
    fn only_old_backups_with_generated_names_are_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let own = [1, 2, 3, 4, 5].map(|day| write(dir.path(), day, &plain(OWN)));
        let others = ["hearth-by-hand.backup", "notes"].map(|name| dir.path().join(name));
        for path in &others {
            fs::write(path, plain(OWN)).unwrap();
        }

        keep_newest(&own[4], 2).unwrap();
        assert_eq!(files(dir.path()), [&own[3..], &others[..]].concat());
    }

    #[test]
    fn a_backup_that_may_be_of_another_cluster_is_neither_replaced_nor_counted_nor_deleted() {
        let dir = tempfile::tempdir().unwrap();
        let oldest = write(dir.path(), 1, &encrypted(Some(OWN)));
        let mut kept = vec![write(dir.path(), 2, &plain(OWN))];
        for path in [&oldest, &kept[0]] {
            check_replaceable(path, OWN).unwrap();
        }

        let damaged = plain(OWN)[..30].to_vec();
        let foreign = [
            plain(OTHER),
            encrypted(Some(OTHER)),
            encrypted(None),
            damaged,
        ];
        for (day, content) in (3..7).zip(foreign) {
            let path = write(dir.path(), day, &content);
            check_replaceable(&path, OWN).unwrap_err();
            kept.push(path);
        }

        let newest = write(dir.path(), 7, &encrypted(Some(OWN)));
        keep_newest(&newest, 2).unwrap();
        kept.push(newest);
        assert_eq!(files(dir.path()), kept);
    }

    #[test]
    fn a_file_that_is_no_backup_can_be_replaced() {
        let dir = tempfile::tempdir().unwrap();
        check_replaceable(&dir.path().join("missing"), OWN).unwrap();

        for content in ["", "some other text"] {
            check_replaceable(&write(dir.path(), 1, content.as_bytes()), OWN).unwrap();
        }
    }
}

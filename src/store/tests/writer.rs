//! The writer's guarantees: group commit, ordering, and that the first error is final.

use std::io;
use std::sync::{Arc, mpsc};

use bytes::Bytes;
use hearth_base::sync::Mutex;

use crate::engine::{Batch, Keyspace, LogEngine, MemoryDisk, Op, TableReader};
use crate::writer::{Job, Writer};

/// An engine whose sync signals that it has started, and then waits for permission.
struct Gated<E> {
    engine: E,
    begun: mpsc::Sender<()>,
    permission: mpsc::Receiver<()>,
}

impl<E: LogEngine> LogEngine for Gated<E> {
    fn write(&mut self, batch: Batch) -> io::Result<()> {
        self.engine.write(batch)
    }

    fn sync(&mut self) -> io::Result<()> {
        let _ = self.begun.send(());
        let _ = self.permission.recv();
        self.engine.sync()
    }

    fn reader(&self) -> Arc<dyn TableReader> {
        self.engine.reader()
    }

    fn close(&mut self) {
        self.engine.close();
    }
}

fn put(key: u64) -> Op {
    Op::Put {
        space: Keyspace::Log,
        key,
        value: Bytes::from_static(b"x"),
    }
}

/// The keys of completed jobs, and whether they succeeded.
type Results = Arc<Mutex<Vec<(u64, bool)>>>;

fn job(key: u64, results: &Results) -> Job {
    let results = Arc::clone(results);
    let done = Box::new(move |result: io::Result<()>| results.lock().push((key, result.is_ok())));
    Job {
        ops: vec![put(key)],
        durable: true,
        written: None,
        done: Some(done),
    }
}

#[tokio::test]
async fn jobs_that_wait_during_a_sync_share_the_next_one() {
    let disk = MemoryDisk::new();
    let (begun, has_begun) = mpsc::channel();
    let (permit, permission) = mpsc::channel();
    let writer = Writer::start(Gated {
        engine: disk.open().unwrap(),
        begun,
        permission,
    })
    .unwrap();
    let results = Results::default();
    writer.submit(job(0, &results)).await.unwrap();
    has_begun.recv().unwrap();
    for key in 1..=200 {
        writer.submit(job(key, &results)).await.unwrap();
    }
    assert!(
        results.lock().is_empty(),
        "nothing is done before it is durable"
    );
    drop(permit);
    writer.barrier().await.unwrap();
    assert_eq!(disk.writes(), 2);
    assert!(disk.syncs() <= 3, "{} syncs for 202 jobs", disk.syncs());
    let expected: Vec<_> = (0..=200).map(|key| (key, true)).collect();
    assert_eq!(*results.lock(), expected, "done in the order of the queue");
}

#[tokio::test]
async fn only_a_durable_job_causes_a_sync() {
    let disk = MemoryDisk::new();
    let writer = Writer::start(disk.open().unwrap()).unwrap();
    let (sender, receiver) = tokio::sync::oneshot::channel();
    let written = Box::new(move || sender.send(()).unwrap());
    writer
        .submit(Job {
            ops: vec![put(1)],
            durable: false,
            written: Some(written),
            done: None,
        })
        .await
        .unwrap();
    receiver.await.unwrap();
    assert_eq!((disk.syncs(), disk.unsynced()), (0, 1));
    writer.barrier().await.unwrap();
    assert_eq!((disk.syncs(), disk.unsynced()), (1, 0));
}

#[tokio::test]
async fn stop_syncs_jobs_that_were_only_written() {
    let disk = MemoryDisk::new();
    let writer = Writer::start(disk.open().unwrap()).unwrap();
    writer
        .submit(Job {
            ops: vec![put(1)],
            ..Job::default()
        })
        .await
        .unwrap();
    writer.stop().await.unwrap();
    disk.crash(0);
    assert!(
        disk.open()
            .unwrap()
            .reader()
            .get(Keyspace::Log, 1)
            .unwrap()
            .is_some()
    );
    assert!(writer.submit(Job::default()).await.is_err());
}

/// Also checks that jobs which succeeded before the error survive a crash.
#[tokio::test]
async fn no_job_succeeds_after_the_first_error() {
    for nth in 0..6 {
        for fails in [MemoryDisk::fail_write, MemoryDisk::fail_sync] {
            let disk = MemoryDisk::new();
            let writer = Writer::start(disk.open().unwrap()).unwrap();
            fails(&disk, nth);
            let results = Results::default();
            for key in 0..10 {
                let _ = writer.submit(job(key, &results)).await;
                let _ = writer.barrier().await;
            }
            let error = writer.stop().await.unwrap_err();
            assert!(error.to_string().contains("injected"), "{error}");
            let results = results.lock().clone();
            let good = results.iter().take_while(|(_, ok)| *ok).count();
            assert!(results[good..].iter().all(|(_, ok)| !ok), "{results:?}");
            assert!(good < 10);
            disk.crash(0);
            let reader = disk.open().unwrap();
            for (key, _) in &results[..good] {
                assert!(
                    reader.reader().get(Keyspace::Log, *key).unwrap().is_some(),
                    "{key} was reported as durable"
                );
            }
        }
    }
}

#[tokio::test]
async fn a_lazy_barrier_syncs_even_if_no_durable_job_follows() {
    let (begun, has_begun) = mpsc::channel();
    let (_, permission) = mpsc::channel();
    let engine = MemoryDisk::new().open().unwrap();
    let writer = Writer::start(Gated {
        engine,
        begun,
        permission,
    })
    .unwrap();
    writer.write_lazily(vec![put(1)]).await.unwrap();
    assert_eq!(has_begun.try_iter().count(), 0);
    writer.lazy_barrier().await.unwrap();
    assert_eq!(has_begun.try_iter().count(), 1);
}

//! Exports sampled traces to an OpenTelemetry collector, as OTLP/HTTP with protobuf.
//!
//! Requests only add their spans to a bounded queue, which one thread sends in batches. A batch that
//! fails is dropped and counted. The OpenTelemetry SDK's own batch processor is not used, because it
//! does not expose how many spans it drops.

mod encode;

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};

use hearth_base::config::{Config, Telemetry};
use hearth_base::telemetry::trace::export::{self, FinishedSpan};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceResponse;
use opentelemetry_proto::tonic::resource::v1::Resource;
use prost::Message;
use ureq::Agent;

const EXPORT_INTERVAL: Duration = Duration::from_millis(250);
const EXPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a shutdown waits for the remaining spans to be sent.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// The most requests whose spans are sent together.
const MAX_BATCH_SIZE: usize = 256;
const MAX_RESPONSE_BYTES: u64 = 64 * 1024;
const PROTOBUF: &str = "application/x-protobuf";

/// The running exporter. Dropping it sends the remaining spans.
pub(crate) struct Exporter {
    stop: Sender<()>,
    stopped: Receiver<()>,
}

impl Exporter {
    /// `None` if no collector is configured. The collector need not be reachable yet.
    pub(crate) fn start(config: &Config) -> Result<Option<Self>, String> {
        let telemetry = &config.telemetry;
        let Some(url) = telemetry.traces_url() else {
            return Ok(None);
        };
        let agent = agent(telemetry)?;
        let spans = export::subscribe(telemetry.sample_ratio);
        let spans = spans.ok_or("traces are already being exported")?;
        tracing::info!(
            sample_ratio = telemetry.sample_ratio,
            "exporting traces to {url}"
        );
        let collector = Collector {
            agent,
            url,
            config: telemetry.clone(),
            resource: encode::resource(config),
            warned_at: None,
        };
        let ((stop, stopping), (done, stopped)) = (mpsc::channel(), mpsc::channel());
        let run = move || {
            collector.run(&spans, &stopping);
            let _ = done.send(()); // the shutdown may have stopped waiting
        };
        let spawned = std::thread::Builder::new().name("otlp".into()).spawn(run);
        spawned.map_err(|error| format!("cannot start the trace exporter: {error}"))?;
        Ok(Some(Self { stop, stopped }))
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        if self.stop.send(()).is_ok() && self.stopped.recv_timeout(FLUSH_TIMEOUT).is_err() {
            tracing::warn!("the trace collector does not respond; dropping the remaining spans");
        }
    }
}

fn agent(config: &Telemetry) -> Result<Agent, String> {
    let mut settings = Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0) // the headers are for this collector only
        .max_redirects_will_error(false)
        .proxy(None)
        .timeout_global(Some(EXPORT_TIMEOUT))
        .user_agent(hearth_base::version::user_agent());
    if config.uses_tls() {
        let trusted = hearth_http::trust::certificates(config.otlp_ca.as_deref());
        let trusted = trusted.map_err(|error| format!("telemetry.otlp_ca: {error}"))?;
        settings = settings.tls_config(trusted);
    }
    Ok(settings.build().new_agent())
}

struct Collector {
    agent: Agent,
    url: String,
    config: Telemetry,
    resource: Resource,
    warned_at: Option<Instant>,
}

impl Collector {
    /// Polls the queue instead of waiting on it, so that a request never has to wake this thread.
    fn run(mut self, spans: &Receiver<FinishedSpan>, stopping: &Receiver<()>) {
        loop {
            let is_last = stopping.recv_timeout(EXPORT_INTERVAL) != Err(RecvTimeoutError::Timeout);
            loop {
                let batch: Vec<FinishedSpan> = spans.try_iter().take(MAX_BATCH_SIZE).collect();
                if !batch.is_empty() {
                    self.export(&batch);
                }
                if batch.len() < MAX_BATCH_SIZE {
                    break;
                }
            }
            if is_last {
                return;
            }
        }
    }

    fn export(&mut self, batch: &[FinishedSpan]) {
        let count: u64 = batch.iter().map(FinishedSpan::span_count).sum();
        let body = encode::request(&self.resource, batch).encode_to_vec();
        let (dropped, reason) = match self.post(&body) {
            Ok(rejected) => (rejected.min(count), "it rejected spans".to_owned()),
            Err(reason) => (count, reason),
        };
        export::EXPORTED.add(count - dropped);
        export::FAILED.add(dropped);
        let is_due = |at: Instant| at.elapsed() >= WARNING_INTERVAL;
        if dropped > 0 && self.warned_at.is_none_or(is_due) {
            self.warned_at = Some(Instant::now());
            tracing::warn!(dropped, "cannot export traces to {}: {reason}", self.url);
        }
    }

    /// Returns how many spans the collector rejected.
    fn post(&self, body: &[u8]) -> Result<u64, String> {
        let mut request = self.agent.post(self.url.as_str());
        for (name, value) in self.config.otlp_headers.iter() {
            request = request.header(name, value.expose());
        }
        let sent = request.header("content-type", PROTOBUF).send(body);
        let mut response = sent.map_err(|error| error.to_string())?;
        if !response.status().is_success() {
            return Err(format!("it responded with {}", response.status()));
        }
        let is_protobuf = response.body().mime_type() == Some(PROTOBUF);
        let limited = response.body_mut().with_config().limit(MAX_RESPONSE_BYTES);
        let received = limited.read_to_vec().map_err(|error| error.to_string())?;
        if !is_protobuf {
            return Ok(0); // some receivers acknowledge with JSON or with nothing
        }
        let decoded = ExportTraceServiceResponse::decode(received.as_slice());
        let partial = decoded.map_err(|error| error.to_string())?.partial_success;
        Ok(partial.map_or(0, |partial| partial.rejected_spans.unsigned_abs()))
    }
}

//! What a relay counts, and whether it is ready.

use std::fmt;
use std::sync::atomic::AtomicU64;
use std::sync::{Mutex, MutexGuard, PoisonError};

use prometheus_client::encoding::prometheus_text;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Default)]
pub(super) struct Metrics {
    sent: Counter,
    failed_calls: Counter,
    failed_queries: Counter,
    listening: Gauge,
    oldest: Gauge<f64, AtomicU64>,
    dead: Gauge,
    troubles: Mutex<Troubles>,
}

#[derive(Default)]
struct Troubles {
    has_begun: bool,
    database: Option<String>,
    cluster: Option<String>,
}

impl Metrics {
    pub(super) fn sent(&self, rows: usize) {
        self.sent.inc_by(rows as u64);
    }

    pub(super) fn call_failed(&self) {
        self.failed_calls.inc();
    }

    /// `oldest` is in seconds.
    pub(super) fn census(&self, oldest: f64, dead: i64) {
        self.oldest.set(oldest);
        self.dead.set(dead);
    }

    /// Notes how a sweep has ended.
    pub(super) fn database(&self, trouble: Option<&String>, is_listening: bool) {
        self.failed_queries.inc_by(trouble.is_some().into());
        self.listening.set(is_listening.into());
        let mut troubles = self.troubles();
        (troubles.has_begun, troubles.database) = (true, trouble.cloned());
    }

    /// Notes whether the cluster takes calls. A full or forbidden queue is no such trouble.
    pub(super) fn cluster(&self, trouble: Option<String>) {
        self.troubles().cluster = trouble;
    }

    /// Why the relay cannot send, if it cannot.
    pub(super) fn trouble(&self) -> Option<String> {
        let Troubles { has_begun, database, cluster } = &*self.troubles();
        let starting = (!has_begun).then(|| "the relay is starting".to_owned());
        database.as_ref().or(cluster.as_ref()).cloned().or(starting)
    }

    /// In the text format of Prometheus.
    pub(super) fn page(&self) -> Result<String, fmt::Error> {
        let ready: Gauge = Gauge::default();
        ready.set(self.trouble().is_none().into());
        let mut all = Registry::with_prefix("ftqueue_relay");
        all.register("ready", "Whether the database and the cluster answer", ready);
        all.register("listening", "Whether notifications wake the relay", self.listening.clone());
        all.register("sent", "Rows that this relay has sent", self.sent.clone());
        all.register("failed_batches", "Batches that were not stored", self.failed_calls.clone());
        all.register("failed_queries", "Failures of the database", self.failed_queries.clone());
        all.register("oldest_row_seconds", "Age of the oldest waiting row", self.oldest.clone());
        all.register("dead_rows", "Dead rows in the table, up to 10000", self.dead.clone());
        let mut page = String::new();
        prometheus_text::encode(&mut page, &all)?;
        Ok(page)
    }

    fn troubles(&self) -> MutexGuard<'_, Troubles> {
        self.troubles.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

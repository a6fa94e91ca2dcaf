//! The files of a secured cluster, made and changed as an operator does it.

use std::fs;

use ftqueue::{Client, ClientOptions};
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::{Cluster, LIMIT};
use crate::tool::{Ran, endpoints, run, until};

/// The directory that `ftqueue certs` wrote.
pub(crate) struct Site(TempDir);

impl Site {
    pub(crate) fn new() -> Self {
        let site = Self(tempfile::tempdir().unwrap());
        let made = run(&["certs", &site.path("")]);
        assert_eq!(made.exit, 0, "{made:?}");
        site
    }

    pub(crate) fn path(&self, name: &str) -> String {
        self.0.path().join(name).to_str().unwrap().to_owned()
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    pub(crate) fn append(&self, name: &str, text: &str) {
        self.write(name, &(self.read(name) + text));
    }

    /// Adds a caller with a token to the callers file.
    pub(crate) fn add_caller(&self, name: &str, rights: &str) {
        let made = run(&["token", name]);
        self.write(&format!("{name}.token"), &made.out);
        self.append("callers.toml", &format!("{}{rights}\n", made.err));
    }

    pub(crate) fn token(&self, caller: &str) -> String {
        self.read(&format!("{caller}.token")).trim().to_owned()
    }

    /// The variables of a replica with TLS, callers and a key. Those in `more` override them.
    pub(crate) fn settings<'a>(&self, more: &[(&'a str, &'a str)]) -> Vec<(&'a str, &'a str)> {
        let files = [
            ("FTQUEUE_TLS_CERT", "replica.pem"),
            ("FTQUEUE_TLS_KEY", "replica.key"),
            ("FTQUEUE_CALLERS", "callers.toml"),
            ("FTQUEUE_CLUSTER_KEY_FILE", "cluster.key"),
        ];
        [&files.map(|(variable, name)| (variable, &*self.path(name).leak())), more].concat()
    }

    pub(crate) async fn start(&self, size: usize, more: &[(&str, &str)]) -> Cluster {
        Cluster::start_with(size, &self.settings(more)).await
    }

    /// The options of a client with TLS and a caller's token.
    pub(crate) fn options(&self, caller: &str) -> ClientOptions {
        let token = self.path(&format!("{caller}.token"));
        ClientOptions::default().tls_ca(self.path("ca.pem")).token_file(token)
    }

    /// Runs a command as a caller.
    pub(crate) fn run(&self, cluster: &Cluster, caller: &str, words: &[&str]) -> Ran {
        let (ca, token) = (self.path("ca.pem"), self.path(&format!("{caller}.token")));
        let flag = if words[0] == "health" { "--endpoint" } else { "--endpoints" };
        let flags = [flag, &endpoints(cluster), "--tls-ca", &ca, "--token-file", &token];
        run(&[&words[..1], &flags, &words[1..]].concat())
    }

    /// One field of each replica's status.
    pub(crate) fn status(&self, cluster: &Cluster, pointer: &str) -> Vec<Value> {
        let status = self.run(cluster, "admin", &["status", "--json"]).object();
        let field = |replica: &Value| replica.pointer(pointer).expect(pointer).clone();
        status["replicas"].as_array().unwrap().iter().map(field).collect()
    }

    /// The view of all replicas, once they have the same.
    pub(crate) async fn view(&self, cluster: &Cluster) -> Value {
        let views = || self.status(cluster, "/view");
        until("one view", || views().windows(2).all(|it| it[0] == it[1] && !it[0].is_null())).await;
        views().remove(0)
    }
}

/// A client of all replicas.
pub(crate) fn client(cluster: &Cluster, options: ClientOptions) -> Client {
    Client::new(cluster.replicas.iter().map(|replica| replica.grpc.into()), options.timeout(LIMIT))
}

/// What a replica logs when it has taken up a file.
pub(crate) const IN_FORCE: &str = "is now in force";

/// Changes files, sends SIGHUP, and waits until each replica has logged this text again.
pub(crate) async fn change(cluster: &Cluster, logged: &str, change: impl FnOnce()) {
    let counts = || cluster.replicas.iter().map(|replica| replica.log().matches(logged).count());
    let before: Vec<_> = counts().collect();
    change();
    cluster.replicas.iter().for_each(|replica| replica.signal(Signal::HUP));
    until(logged, || counts().zip(&before).all(|(now, before)| now > *before)).await;
}

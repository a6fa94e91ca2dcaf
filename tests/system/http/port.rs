//! A replica's HTTP port, spoken to by hand.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use serde_json::Value;

use crate::cluster::{Cluster, LIMIT};

pub(super) const JSON: &str = "Content-Type: application/json\r\n";

/// An address, and the headers of every request to it.
#[derive(Clone)]
pub(crate) struct Port {
    pub(super) address: String,
    pub(super) headers: String,
}

#[derive(Debug)]
pub(crate) struct Said {
    pub(super) status: u16,
    pub(super) head: String,
    pub(super) body: String,
}

/// A cluster that serves, and its HTTP ports.
pub(crate) async fn start(size: usize, settings: &[(&str, &str)]) -> (Cluster, Vec<Port>) {
    let (cluster, addresses) = Cluster::start_listening(size, "FTQUEUE_HTTP", settings).await;
    let port = |address| Port { address, headers: "Host: localhost\r\n".into() };
    (cluster, addresses.into_iter().map(port).collect())
}

impl Port {
    pub(super) fn with(&self, header: &str) -> Self {
        Self { headers: format!("{}{header}\r\n", self.headers), ..self.clone() }
    }

    /// Sends a request, and leaves the response to the caller.
    pub(super) fn begin(&self, line: &str, headers: &str, body: impl AsRef<[u8]>) -> TcpStream {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        let head = format!("{line} HTTP/1.1\r\nConnection: close\r\n{}{headers}\r\n", self.headers);
        stream.write_all(&[head.as_bytes(), body.as_ref()].concat()).unwrap();
        stream
    }

    pub(crate) fn get(&self, path: &str) -> Said {
        Said::read(self.begin(&format!("GET {path}"), "", ""))
    }

    pub(super) fn begin_post(
        &self,
        method: &str,
        headers: &str,
        body: &(impl AsRef<[u8]> + ?Sized),
    ) -> TcpStream {
        let headers = format!("{headers}Content-Length: {}\r\n", body.as_ref().len());
        self.begin(&format!("POST /ftqueue.v1.{method}"), &headers, body)
    }

    pub(super) fn post(&self, method: &str, body: &(impl AsRef<[u8]> + ?Sized)) -> Said {
        Said::read(self.begin_post(method, JSON, body))
    }

    /// The answer of a call that must succeed.
    pub(crate) fn call(&self, method: &str, request: Value) -> Value {
        self.post(method, &request.to_string()).ok()
    }
}

impl Said {
    pub(super) fn read(mut stream: TcpStream) -> Self {
        let mut said = String::new();
        stream.read_to_string(&mut said).unwrap();
        let (head, body) = said.split_once("\r\n\r\n").expect("a head and a body");
        Self { status: head[9..12].parse().unwrap(), head: head.into(), body: body.into() }
    }

    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|why| panic!("{why}: {self:?}"))
    }

    pub(crate) fn ok(&self) -> Value {
        assert_eq!(self.status, 200, "{self:?}");
        self.json()
    }

    pub(super) fn message(&self) -> String {
        self.json()["message"].as_str().unwrap_or_default().to_owned()
    }

    /// The status and the reason.
    pub(crate) fn refusal(&self) -> String {
        format!("{} {}", self.status, self.json()["reason"].as_str().unwrap_or_default())
    }
}

//! Whom a client trusts, and how it says who it is. The files are read again for each connection.

use std::env;
use std::fmt;
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use hyper::header::HeaderValue;
use tokio::net::TcpStream;

use crate::model::text::without_bom;
use crate::net::tls::Connector;
use crate::net::watched::File;

/// Where a client's certificates and token are. By default it has none.
#[derive(Clone, Default, Debug)]
pub(crate) struct Credentials {
    /// With this, the client speaks TLS.
    pub ca: Option<Source>,
    /// The name expected in certificates, if it is not the endpoint's host.
    pub name: Option<String>,
    /// Its own certificate and key.
    pub own: Option<(Source, Source)>,
    pub token: Option<Source>,
}

/// A file that is read when it is needed, or content that cannot be read again.
#[derive(Clone)]
pub(crate) struct Source {
    path: PathBuf,
    kept: Arc<Mutex<Option<File>>>,
    last_token: Arc<Mutex<LastToken>>,
}

/// The last good header from a token file, and whether a warning has followed it.
#[derive(Default)]
struct LastToken {
    header: Option<HeaderValue>,
    has_warned: bool,
}

impl Source {
    pub(crate) fn file(path: PathBuf) -> Self {
        Self { path, kept: Arc::default(), last_token: Arc::default() }
    }

    /// Content that errors call by this name.
    pub(crate) fn given(name: &str, bytes: Vec<u8>) -> Self {
        let kept = Some(File { path: name.into(), bytes });
        Self { path: name.into(), kept: Arc::new(Mutex::new(kept)), last_token: Arc::default() }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The content. This can block.
    ///
    /// # Errors
    /// Names the file and the cause.
    pub(crate) fn read(&self) -> Result<File, String> {
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        let file = kept.clone().map_or_else(|| File::read(&self.path), Ok)?;
        if kept.is_none() && file.is_once() {
            *kept = Some(file.clone());
        }
        Ok(file)
    }

    /// The header for its token. A file that is rewritten in place is unusable for a moment, so its last good token stays.
    fn token(&self) -> Result<HeaderValue, String> {
        let mut last = self.last_token.lock().unwrap_or_else(PoisonError::into_inner);
        match self.read().and_then(|file| bearer(&file)) {
            Ok(header) => {
                *last = LastToken { header: Some(header.clone()), has_warned: false };
                Ok(header)
            }
            Err(why) => {
                let Some(header) = last.header.clone() else { return Err(why) };
                if !mem::replace(&mut last.has_warned, true) {
                    tracing::warn!(
                        "cannot use the token file, so the last good token stays in use: {why}"
                    );
                }
                Ok(header)
            }
        }
    }
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.fmt(f)
    }
}

/// What the files held at one moment.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Contents {
    ca: Option<File>,
    own: Option<(File, File)>,
    /// The header `authorization`.
    pub(super) token: Option<HeaderValue>,
}

impl Credentials {
    /// Checks that the files can be used. This can block.
    ///
    /// # Errors
    /// Names the file and the cause.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.read_blocking()?.connector().map(drop)
    }

    /// Reads the files on a thread that may block.
    pub(super) async fn read(&self) -> Result<Contents, String> {
        if let Self { ca: None, name: None, own: None, token: None } = self {
            return Ok(Contents::default());
        }
        let same = self.clone();
        let read = tokio::task::spawn_blocking(move || same.read_blocking());
        read.await.map_err(|error| error.to_string())?
    }

    fn read_blocking(&self) -> Result<Contents, String> {
        if self.ca.is_none() && (self.own.is_some() || self.name.is_some()) {
            // TLS was meant, so nothing must be sent without it.
            return Err("a TLS name or certificate is set, but no CA".to_owned());
        }
        Ok(Contents {
            ca: self.ca.as_ref().map(Source::read).transpose()?,
            own: match &self.own {
                Some((chain, key)) => Some((chain.read()?, key.read()?)),
                None => None,
            },
            token: self.token.as_ref().map(Source::token).transpose()?,
        })
    }
}

impl Contents {
    /// None if the client does not speak TLS.
    pub(super) fn connector(&self) -> Result<Option<Connector>, String> {
        self.ca.as_ref().map(|ca| Connector::parse(ca, self.own.as_ref())).transpose()
    }
}

/// Why a token was not sent.
pub(super) const PLAIN_TOKEN: &str = "the token would travel unencrypted to another machine: set a CA for TLS, such as by \
FTQUEUE_TLS_CA. If the network is trusted, set FTQUEUE_TRUSTED_NETWORK=true instead";

/// Whether a token can go over this connection without TLS.
pub(super) fn can_carry_token(stream: &TcpStream) -> bool {
    let is_true = |it: String| ["1", "true", "yes", "on"].contains(&&*it.trim().to_lowercase());
    stream.peer_addr().is_ok_and(|it| it.ip().to_canonical().is_loopback())
        || env::var("FTQUEUE_TRUSTED_NETWORK").is_ok_and(is_true)
}

fn bearer(file: &File) -> Result<HeaderValue, String> {
    let token = without_bom(&file.bytes).trim_ascii();
    // A wrong path must not send another secret, such as the cluster key.
    let is_token = token.starts_with(b"ftq_") && token.iter().all(u8::is_ascii_graphic);
    let header = HeaderValue::from_bytes(&[b"Bearer ", token].concat()).ok().filter(|_| is_token);
    let mut header =
        header.ok_or_else(|| file.error("expected one token, which begins with ftq_"))?;
    header.set_sensitive(true);
    Ok(header)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_last_good_token_outlasts_its_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("token");
        let credentials =
            Credentials { token: Some(Source::file(path.clone())), ..Credentials::default() };
        let read = || credentials.clone().read_blocking().map(|it| it.token.unwrap());
        fs::write(&path, "").unwrap();
        assert!(read().unwrap_err().contains("expected one token"));
        for token in ["ftq_old", "ftq_new"] {
            fs::write(&path, token).unwrap();
            assert_eq!(read().unwrap(), format!("Bearer {token}"));
            fs::write(&path, "").unwrap();
            assert_eq!(read().unwrap(), format!("Bearer {token}"));
            fs::remove_file(&path).unwrap();
            assert_eq!(read().unwrap(), format!("Bearer {token}"));
        }
    }
}

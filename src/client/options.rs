//! What a client can be told besides its endpoints.

use std::path::PathBuf;
use std::time::Duration;

use super::credentials::{Credentials, Source};

/// The options of a [`Client`](super::Client).
///
/// Files of certificates and tokens are read again for each connection. If a replica refuses credentials whose files have changed,
/// the client connects again by itself. If a file cannot be used, calls fail as `NOT_CONNECTED`, and the message names it.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    pub(super) timeout: Duration,
    pub(super) name: Option<(Box<str>, u64)>,
    pub(super) credentials: Credentials,
    pub(super) checks_release: bool,
}

impl ClientOptions {
    /// The default timeout of a call.
    pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

    /// The longest timeout: a day. A longer one is reduced to this.
    pub const LONGEST_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

    /// How long each call may take, all its tries together. A replica waits at most 60 s for one try.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout: timeout.min(Self::LONGEST_TIMEOUT), ..self }
    }

    /// Names the client, 1 to 64 bytes, instead of a random name; its next request gets the number `next`, from 1.
    ///
    /// For programs that write down what they are about to do, name and number included, so that after a crash they can
    /// repeat it with [`Client::named`](super::Client::named) and go on with the number after it. No two clients may have
    /// one name at a time. A client that the replicas do not know must begin with 1: repeat that until it is answered,
    /// before others. What became of a request is known only while its number is among the last 32, and until up to a
    /// million requests of other clients have followed it (fewer if the replicas have little memory). So repeat a request of
    /// unknown outcome within another timeout.
    #[must_use]
    pub fn name(self, client: impl Into<Box<str>>, next: u64) -> Self {
        Self { name: Some((client.into(), next)), ..self }
    }

    /// Speaks TLS, and trusts the certificate authorities in this PEM file and no others.
    #[must_use]
    pub fn tls_ca(mut self, file: impl Into<PathBuf>) -> Self {
        self.credentials.ca = Some(Source::file(file.into()));
        self
    }

    /// The DNS name or IP address that the replicas' certificates must have, instead of each endpoint's host. It needs
    /// [`Self::tls_ca`].
    #[must_use]
    pub fn tls_name(mut self, name: impl Into<String>) -> Self {
        self.credentials.name = Some(name.into());
        self
    }

    /// The PEM files with the caller's own certificate and its private key. It needs [`Self::tls_ca`].
    #[must_use]
    pub fn tls_cert(mut self, certificate: impl Into<PathBuf>, key: impl Into<PathBuf>) -> Self {
        self.credentials.own = Some((Source::file(certificate.into()), Source::file(key.into())));
        self
    }

    /// The file with the caller's token. Another machine gets it only with [`Self::tls_ca`], or with
    /// `FTQUEUE_TRUSTED_NETWORK=true` in the environment.
    #[must_use]
    pub fn token_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.credentials.token = Some(Source::file(file.into()));
        self
    }

    /// The caller's token itself, instead of [`Self::token_file`]. `Debug` does not show it.
    #[must_use]
    pub fn token(mut self, token: impl Into<String>) -> Self {
        self.credentials.token = Some(Source::given("the token", token.into().into_bytes()));
        self
    }

    /// For the commands and their tests, which must also work while an upgrade is held.
    #[doc(hidden)]
    #[must_use]
    pub fn without_release_check(self) -> Self {
        Self { checks_release: false, ..self }
    }

    /// All certificates and the token at once.
    pub(crate) fn credentials(self, credentials: Credentials) -> Self {
        Self { credentials, ..self }
    }
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            timeout: Self::DEFAULT_TIMEOUT,
            name: None,
            credentials: Credentials::default(),
            checks_release: true,
        }
    }
}

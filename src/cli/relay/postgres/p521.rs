//! Adds signatures on the curve P-521 to those that ring can check.

use std::sync::{Arc, LazyLock};

use p521::ecdsa::signature::hazmat::PrehashVerifier as _;
use p521::ecdsa::{Signature, VerifyingKey};
use ring::digest::{Algorithm, SHA256, SHA384, SHA512, digest};
use rustls::SignatureScheme::ECDSA_NISTP521_SHA512;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::alg_id::{ECDSA_P521, ECDSA_SHA256, ECDSA_SHA384, ECDSA_SHA512};
use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm};

use crate::net::tls::PROVIDER as RING;

/// A handshake uses only the first.
static ADDED: [&dyn SignatureVerificationAlgorithm; 3] =
    [&P521(&SHA512, ECDSA_SHA512), &P521(&SHA384, ECDSA_SHA384), &P521(&SHA256, ECDSA_SHA256)];

pub(super) static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let ring = RING.signature_verification_algorithms;
    let mapping = [ring.mapping, &[(ECDSA_NISTP521_SHA512, &ADDED[..])]].concat().leak();
    WebPkiSupportedAlgorithms { all: [ring.all, &ADDED].concat().leak(), mapping }
});

pub(super) static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    CryptoProvider { signature_verification_algorithms: *ALGORITHMS, ..(**RING).clone() }.into()
});

#[derive(Debug)]
struct P521(&'static Algorithm, AlgorithmIdentifier);

impl SignatureVerificationAlgorithm for P521 {
    fn verify_signature(
        &self,
        key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let key = VerifyingKey::from_sec1_bytes(key).map_err(|_| InvalidSignature)?;
        let signature = Signature::from_der(signature).map_err(|_| InvalidSignature)?;
        key.verify_prehash(digest(self.0, message).as_ref(), &signature).or(Err(InvalidSignature))
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.1
    }
}

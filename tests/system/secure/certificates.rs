//! Callers with certificates.

use std::time::{Duration, Instant};

use ftqueue::ClientOptions;
use rcgen::{ExtendedKeyUsagePurpose, KeyPair, date_time_ymd};
use rustls::version::{TLS12, TLS13};

use super::line::{Line, STATUS, certificate_is_refused, tls, tls_with};
use super::pki::{Authority, Pair, named};
use super::site::{IN_FORCE, Site, change, client};
use crate::cluster::{Cluster, LIMIT};

const BILLING: &str = "spiffe://example.org/billing";

async fn start(more: &[(&str, &str)]) -> (Site, Authority, Cluster) {
    let (site, authority) = (Site::new(), Authority::new());
    site.write("callers.pem", &(authority.pem.clone() + &authority.revoke(99)));
    site.add_caller("billing", &format!("certificates = ['{BILLING}']\npush = ['invoices']"));
    site.add_caller("mailer", "certificates = ['Mailer.example.org']");
    let ca = site.path("callers.pem");
    let cluster = site.start(1, &[&[("FTQUEUE_TLS_CLIENT_CA", &*ca)], more].concat()).await;
    (site, authority, cluster)
}

#[tokio::test]
async fn only_a_good_certificate_lets_its_holder_in() {
    let good = named(&[BILLING]);
    let [mut expired, mut early, mut for_servers] = [(); 3].map(|()| good.clone());
    expired.not_after = date_time_ymd(2020, 1, 1);
    early.not_before = date_time_ymd(3000, 1, 1);
    for_servers.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    // With a callers file, and without one.
    for (version, more) in [(&TLS13, &[][..]), (&TLS12, &[("FTQUEUE_CALLERS", "")])] {
        let (site, authority, cluster) = start(more).await;
        let address = cluster.replicas[0].grpc;
        let open = async |pair: &Pair| {
            Line::open(address, &tls_with(&site, pair.for_rustls(), version)).await
        };
        let own = authority.sign(&good);
        open(&own).await.unwrap().call(STATUS, &[]).await.unwrap();
        for (pair, why) in [
            (authority.sign(&expired), "has expired"),
            (authority.sign(&early), "not valid yet"),
            (authority.sign(&for_servers), "not for clients"),
            (Authority::new().sign(&good), "not signed by"),
            (Pair::self_signed(&good), "not signed by"),
        ] {
            let line = open(&pair).await.unwrap();
            line.is_refused("CERTIFICATE_INVALID", why).await;
            line.as_caller(&site, "admin").is_refused("CERTIFICATE_INVALID", why).await;
        }
        let without = Line::open(address, &tls(&site)).await.unwrap();
        without.is_refused("CREDENTIALS_MISSING", "send a").await;
        // A certificate is public. In TLS 1.3 the caller learns only afterwards that its handshake failed.
        if let Some(line) = open(&Pair(own.0, KeyPair::generate().unwrap())).await {
            line.call(STATUS, &[]).await.expect_err("it does not have the key");
        }
    }
}

#[tokio::test]
async fn a_certificate_names_one_caller_and_a_token_comes_first() {
    let (site, authority, cluster) = start(&[]).await;
    let options = ClientOptions::default().tls_ca(site.path("ca.pem"));
    let options = options.tls_cert(site.path("own.pem"), site.path("own.key"));
    for (names, words) in [
        (&["other.example.org", BILLING][..], "caller billing lacks"),
        (&["mailer.EXAMPLE.org"], "caller mailer lacks"),
        (&["*.example.org"], "no URI or DNS name of its certificate"),
        (&[BILLING, "mailer.example.org"], "more than one caller"),
    ] {
        authority.sign(&named(names)).save(&site, "own");
        let error = client(&cluster, options.clone()).create(7).await.unwrap_err();
        assert!(error.message().contains(words), "{error}");
        let with_token = options.clone().token(site.token("admin"));
        assert!(!format!("{with_token:?}").contains("ftq_"));
        client(&cluster, with_token).create(7).await.unwrap();
    }
}

#[tokio::test]
async fn a_revoked_certificate_stops_working_on_open_connections_and_resumed_sessions() {
    let (site, authority, cluster) = start(&[]).await;
    let tls = tls_with(&site, authority.sign(&named(&[BILLING])).for_rustls(), &TLS13);
    let address = cluster.replicas[0].grpc;
    let line = Line::open(address, &tls).await.unwrap();
    line.call(STATUS, &[]).await.unwrap();
    // Behind an older list of the same authority.
    change(&cluster, IN_FORCE, || site.append("callers.pem", &authority.revoke(1))).await;
    let revoked = Instant::now();
    while line.is_refused_or_closed("CERTIFICATE_INVALID", "revoked").await {
        assert!(revoked.elapsed() < LIMIT, "the connection stays open");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    certificate_is_refused(address, &tls, "revoked").await;
}

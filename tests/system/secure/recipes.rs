//! Certificates as common recipes make them. Each works, or its refusal gives the cause and the cure.

use rcgen::KeyPair;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::version::{TLS12, TLS13};

use super::line::{Line, STATUS, tls_with};
use super::pki::{Pair, named, openssl};
use super::site::{IN_FORCE, Site, change};
use crate::tool::{run, until};

#[tokio::test]
async fn the_cure_for_a_plain_self_signed_certificate_works() {
    let no_ca = "-addext basicConstraints=critical,CA:FALSE";
    let with_name = format!("{no_ca} -addext subjectAltName=IP:127.0.0.1");
    let for_clients = format!("{with_name} -addext extendedKeyUsage=clientAuth");
    for (flags, cure) in [
        ("", Some(no_ca)),
        (no_ca, Some("-addext subjectAltName")),
        (&for_clients, Some("serverAuth")),
        (&with_name, None),
    ] {
        let site = Site::new();
        let make = format!("req -x509 -key replica.key -subj /CN=q0 -out replica.pem {flags}");
        openssl(&site, &make).unwrap();
        site.write("ca.pem", &site.read("replica.pem"));
        let (own, key) = (site.path("replica.pem"), site.path("replica.key"));
        let cluster = site.start(1, &[("FTQUEUE_TLS_CLIENT_CA", &own)]).await;
        if let Some(cure) = cure {
            let ran = site.run(&cluster, "admin", &["health"]);
            assert!(ran.err.contains(cure), "{ran:?}");
            until(cure, || cluster.replicas[0].log().contains(cure)).await;
        } else {
            let ran =
                site.run(&cluster, "admin", &["queues", "--tls-cert", &own, "--tls-key", &key]);
            assert_eq!(ran.exit, 0, "{ran:?}");
        }
    }
}

#[tokio::test]
async fn a_caller_with_version_1_or_the_mark_of_a_ca_is_told_so() {
    let site = Site::new();
    let cluster = site.start(1, &[("FTQUEUE_TLS_CLIENT_CA", &site.path("ca.pem"))]).await;
    let mut own = Pair::self_signed(&named(&[]));
    own.save(&site, "own");
    let request = "req -new -key own.key -subj /CN=worker";
    openssl(&site, &format!("{request} -x509 -out marked.pem")).unwrap();
    openssl(&site, &format!("{request} -out own.csr")).unwrap();
    // Since OpenSSL 3.2, version 1 has to be asked for.
    let sign = "-in own.csr -CA ca.pem -CAkey ca.key -set_serial 1 -out old.pem";
    openssl(&site, &format!("req -x509v1 -config /dev/null {sign}"))
        .or_else(|_| openssl(&site, &format!("x509 -req {sign}")))
        .unwrap();
    let open = async |pair: &Pair, version| {
        Line::open(cluster.replicas[0].grpc, &tls_with(&site, pair.for_rustls(), version)).await
    };
    for (file, words) in [("old.pem", "version 3 is needed"), ("marked.pem", "CA:FALSE")] {
        own.0 = CertificateDer::from_pem_file(site.path(file)).unwrap();
        for version in [&TLS13, &TLS12] {
            open(&own, version)
                .await
                .expect("a handshake")
                .is_refused("CERTIFICATE_INVALID", words)
                .await;
            // Without the key, the handshake still fails.
            if let Some(line) =
                open(&Pair(own.0.clone(), KeyPair::generate().unwrap()), version).await
            {
                assert_eq!(
                    line.call(STATUS, &[]).await.unwrap_err().code(),
                    tonic::Code::Unavailable
                );
            }
        }
    }
    for words in ["version 3 is needed", "its key is wrong or unsupported"] {
        until(words, || cluster.replicas[0].log().contains(words)).await;
    }
    assert_eq!(cluster.replicas[0].log().matches("a TLS handshake failed").count(), 1);
    let flags = ["health", "--tls-cert", &site.path("old.pem"), "--tls-key", &site.path("own.key")];
    let ran = site.run(&cluster, "admin", &flags);
    assert!(ran.err.contains("-extfile"), "{ran:?}");
}

#[tokio::test]
async fn the_log_says_when_a_caller_cannot_use_ed25519() {
    let (site, key) = (Site::new(), KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap());
    Pair(named(&["ftqueue"]).self_signed(&key).unwrap().into(), key).save(&site, "replica");
    let cluster = site.start(1, &[]).await;
    let replica = &cluster.replicas[0];
    let connect =
        format!("s_client -connect {} -sigalgs ECDSA+SHA256:RSA-PSS+SHA256", replica.grpc);
    openssl(&site, &connect).unwrap_err();
    until("the cause", || replica.log().contains("Ed25519: use P-256")).await;
}

#[tokio::test]
async fn a_wildcard_stands_for_one_label_and_survives_renewal() {
    let site = Site::new();
    let renew = |names| run(&["certs", &site.path(""), "--renew", "--names", names]);
    for names in ["*.queues.example.org", "q0"] {
        let ran = renew(names);
        assert!(ran.exit == 0 && !ran.err.contains("warning"), "{ran:?}");
    }
    for names in ["*", "*.org", "q*.example.org", "a.*.example.org", "*.*.example.org", "*.0.0.1"] {
        let ran = renew(names);
        assert!(ran.exit == 2 && ran.err.contains("no valid wildcard"), "{ran:?}");
    }
    let cluster = site.start(1, &[]).await;
    let accepts = |name| site.run(&cluster, "admin", &["health", "--tls-name", name]).exit == 0;
    let names = ["q7.queues.example.org", "queues.example.org", "a.q7.queues.example.org"];
    assert_eq!(names.map(accepts), [true, false, false]);
}

#[tokio::test]
async fn lists_of_openssl_ca_revoke_with_either_kind_of_rsa_signature() {
    let site = Site::new();
    Pair::self_signed(&named(&[])).save(&site, "own");
    site.write("index", "");
    site.write("number", "01\n");
    site.write("names", "subjectAltName=DNS:worker");
    site.write("ca.cnf", "[it]\ndatabase=index\ncrlnumber=number\n");
    let ca = "ca -config ca.cnf -name it -cert rsa.pem -keyfile rsa.key -md sha256";
    for step in [
        "req -x509 -newkey rsa:2048 -nodes -keyout rsa.key -subj /CN=callers -out rsa.pem",
        "req -new -key own.key -subj /CN=worker -out own.csr",
        "x509 -req -in own.csr -CA rsa.pem -CAkey rsa.key -set_serial 255 -extfile names -out own.pem",
        &format!("{ca} -gencrl -crldays 1 -out empty.crl"),
        &format!("{ca} -revoke own.pem"),
        &format!(
            "{ca} -gencrl -crldays 1 -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:32 -out pss.crl"
        ),
    ] {
        openssl(&site, step).unwrap();
    }
    site.append("rsa.pem", &site.read("empty.crl"));
    let cluster = site.start(1, &[("FTQUEUE_TLS_CLIENT_CA", &site.path("rsa.pem"))]).await;
    let words = ["queues", "--tls-cert", &site.path("own.pem"), "--tls-key", &site.path("own.key")];
    assert_eq!(site.run(&cluster, "admin", &words).exit, 0);
    change(&cluster, IN_FORCE, || site.append("rsa.pem", &site.read("pss.crl"))).await;
    let ran = site.run(&cluster, "admin", &words);
    assert!(ran.err.contains("it is revoked"), "{ran:?}");
}

//! What other machines could reach is refused, unless it is protected or their network is trusted.

use std::fs;

use super::namespace::Namespace;
use crate::cluster::{Cluster, ftqueue};
use crate::tool::{run, wait_for};

const OTHER_ADDRESS: &str = "ip address add 10.7.0.1/32 dev lo";
const WELL_KNOWN: &str = "6674717565756527732077656c6c2d6b6e6f776e20646576656c6f706d656e74";

#[tokio::test]
async fn an_open_door_is_refused_with_the_cure() {
    if !Namespace::can_run(OTHER_ADDRESS) {
        return;
    }
    let (namespace, folder) = (Namespace::new(), tempfile::tempdir().unwrap());
    namespace.run(OTHER_ADDRESS);
    assert_eq!(run(&["certs", folder.path().to_str().unwrap()]).exit, 0);
    let file = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    fs::write(file("two.key"), format!("{}\n{WELL_KNOWN}\n", "7".repeat(64))).unwrap();
    let files = ["cluster.key", "two.key", "callers.toml", "replica.pem", "replica.key"].map(file);
    let [key, two_keys, callers, cert, tls_key] = files.each_ref().map(String::as_str);
    let (key, two_keys) =
        (("FTQUEUE_CLUSTER_KEY_FILE", key), ("FTQUEUE_CLUSTER_KEY_FILE", two_keys));
    let (callers, trusted) = (("FTQUEUE_CALLERS", callers), ("FTQUEUE_TRUSTED_NETWORK", "true"));
    let (cert, tls_key) = (("FTQUEUE_TLS_CERT", cert), ("FTQUEUE_TLS_KEY", tls_key));
    let (ring, page) = (("FTQUEUE_RING_LISTEN", "0.0.0.0:7100"), ("FTQUEUE_HTTP", "10.7.0.1:7081"));
    let cases: [(&[(&str, &str)], &str); 7] = [
        (&[cert, tls_key, callers], "needs a secret cluster key, since it has callers"),
        (&[ring], "needs a secret cluster key, since other machines can reach"),
        (&[ring, trusted], "needs a secret cluster key"),
        (&[ring, two_keys], "holds the well-known key"),
        (&[page], "10.7.0.1:7081 can be reached from other machines, and without callers"),
        (&[page, cert, tls_key], "without callers"),
        (&[page, key, callers], "without TLS"),
    ];
    for (settings, said) in cases {
        let mut cluster = Cluster::start_some(1, &[]);
        let replica = &mut cluster.replicas[0];
        let mut serve = namespace.enter(&replica.command());
        serve.envs(settings.iter().copied());
        replica.spawn(serve);
        assert_eq!(replica.exit_code().await, Some(2), "{settings:?}");
        assert!(replica.log().contains(said), "{settings:?}: {}", replica.log());
    }

    let mut cluster = Cluster::start_some(1, &[]);
    let replica = &mut cluster.replicas[0];
    replica.grpc = "10.7.0.1:7001".parse().unwrap();
    let mut serve = namespace.enter(&replica.command());
    serve.envs([key, callers, trusted]);
    replica.spawn(serve);
    let send = |settings: &[(&str, &str)]| {
        let mut send = ftqueue();
        send.args(["send", "mail", "job", "--endpoints", "10.7.0.1:7001"]);
        let mut send = namespace.enter(send.args(["--token-file", &file("admin.token")]));
        send.envs(settings.iter().copied()).output().unwrap()
    };
    wait_for("a call on a trusted network", || {
        Some(send(&[trusted])).filter(|it| it.status.success()).ok_or(())
    });
    let refused = String::from_utf8(send(&[]).stderr).unwrap();
    assert!(refused.contains("the token would travel unencrypted"), "{refused}");
}

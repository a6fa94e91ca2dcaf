//! The commands that make the files, what `serve` says of bad ones, and the commands that call with them.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use rustls::pki_types::UnixTime;

use super::pki::{Authority, named};
use super::site::Site;
use crate::cluster::{Cluster, ftqueue};
use crate::tool::{endpoints, run, until};

#[test]
fn certs_keeps_what_is_there_and_renews_with_the_same_names() {
    let site = Site::new();
    let secrets = ["ca.key", "replica.key", "cluster.key", "sqs.key", "admin.token"];
    for name in secrets {
        assert_eq!(fs::metadata(site.path(name)).unwrap().permissions().mode() & 0o777, 0o600);
    }
    let kept =
        || (secrets.map(|name| site.read(name)), site.read("ca.pem"), site.read("callers.toml"));
    let before = kept();
    let certs = || run(&["certs", &site.path(""), "--names", "q0,192.0.2.5"]);
    assert!(certs().err.contains("callers of 192.0.2.5 will refuse it"));
    run(&["certs", &site.path(""), "--renew", "--names", "192.0.2.5"]);
    let renewed = run(&["certs", &site.path(""), "--renew", "--names", "q0"]);
    assert!(certs().err.starts_with("All files were there, and are kept.\n\nGive"));
    assert!(renewed.err.starts_with("Wrote replica.pem.\n\nGive"), "{renewed:?}");
    assert!(renewed.out.starts_with(&format!("export FTQUEUE_TLS_CA={}\n", site.path("ca.pem"))));
    assert!(kept() == before);

    fs::remove_file(site.path("replica.pem")).unwrap();
    site.write("ca.key", &Site::new().read("ca.key"));
    assert!(certs().exit != 0 && !fs::exists(site.path("replica.pem")).unwrap());
}

#[test]
fn certs_adds_the_sqs_key_to_the_files_of_an_earlier_release() {
    let site = Site::new();
    let callers = site.read("callers.toml");
    for name in ["sqs.key", "ca.key", "admin.token"] {
        fs::remove_file(site.path(name)).unwrap();
    }
    // This stands for a read-only directory, which would not stop root.
    fs::create_dir(site.path("sqs.key.ftqueue-unfinished")).unwrap();
    let stopped = run(&["certs", &site.path("")]);
    assert!(stopped.exit == 0 && stopped.err.contains("sqs.key cannot be written"), "{stopped:?}");
    assert!(!stopped.err.contains("--sqs-key-file"), "{stopped:?}");

    fs::remove_dir(site.path("sqs.key.ftqueue-unfinished")).unwrap();
    let added = run(&["certs", &site.path("")]);
    assert!(added.err.starts_with("Wrote sqs.key.\n") && added.err.contains("--sqs-key-file"));
    assert_ne!(site.read("sqs.key"), site.read("cluster.key"));
    assert_eq!(site.read("callers.toml"), callers);
}

#[test]
fn token_makes_a_pair_for_sqs_only_from_a_key_file() {
    let site = Site::new();
    let token = |file: &str| run(&["token", "billing", "--sqs", "--sqs-key-file", file]);
    let made = token(&site.path("sqs.key"));
    let values: Vec<_> = made.out.lines().map(|line| line.split_once('=').unwrap()).collect();
    let [("AWS_ACCESS_KEY_ID", access_key), ("AWS_SECRET_ACCESS_KEY", secret)] = values[..] else {
        panic!("{made:?}");
    };
    assert!(secret.len() == 40 && !made.err.contains(secret), "{made:?}");
    site.append("callers.toml", &made.err);
    let listed = run(&["callers", &site.path("callers.toml")]).out;
    assert!(listed.contains(&format!("billing (access key {access_key})")), "{listed}");

    let key = site.read("sqs.key");
    site.write("cut.key", &key[..60]);
    for refused in [run(&["token", "billing", "--sqs"]), token(&site.path("cut.key")), token(&key)]
    {
        assert!(refused.exit == 2 && refused.out.is_empty(), "{refused:?}");
        assert!(!refused.err.contains(&key[..20]), "{refused:?}");
    }
}

#[tokio::test]
async fn serve_names_the_file_that_it_cannot_use() {
    let site = Site::new();
    site.write("encrypted", &site.read("replica.key").replace("PRIVATE", "ENCRYPTED PRIVATE"));
    site.write("pasted", &format!("[callers.a]\ntokens = ['{}']", site.token("admin")));
    site.write("empty", "");
    site.write("wrong.token", &site.read("cluster.key"));
    let mut cluster = Cluster::start_some(1, &[]);
    let replica = &mut cluster.replicas[0];
    for (variable, name, words) in [
        ("FTQUEUE_TLS_CERT", "replica.key", ": it has no certificate"),
        ("FTQUEUE_TLS_KEY", "replica.pem", ": it has no private key"),
        ("FTQUEUE_TLS_KEY", "ca.key", ": it is not the key of"),
        ("FTQUEUE_TLS_KEY", "encrypted", ": the key is encrypted"),
        ("FTQUEUE_TLS_CLIENT_CA", "empty", ": it has no certificate"),
        ("FTQUEUE_CALLERS", "empty", ": it has no callers"),
        ("FTQUEUE_CALLERS", "pasted", ": line 2, column 11: this is a token"),
        ("FTQUEUE_CALLERS", "missing", " cannot be read"),
        ("FTQUEUE_CLUSTER_KEY_FILE", "empty", " does not hold 64"),
    ] {
        replica.start_with(&site.settings(&[(variable, &site.path(name))]));
        assert_eq!(replica.exit_code().await, Some(2), "{variable}={name}");
        assert!(replica.log().contains(&(site.path(name) + words)), "{words}");
    }
    replica.start_with(&site.settings(&[("FTQUEUE_CLUSTER_KEY", &site.read("cluster.key"))]));
    assert_eq!(replica.exit_code().await, Some(2));
    assert!(replica.log().contains("exclude each other") && !replica.log().contains("ftq_"));
    assert_eq!(run(&["callers", &site.path("pasted")]).exit, 2);
    assert_eq!(site.run(&cluster, "wrong", &["id", "7"]).exit, 2);
}

#[tokio::test]
async fn an_expired_certificate_only_warns() {
    let (site, authority) = (Site::new(), Authority::new());
    let mut expired = named(&["ftqueue"]);
    expired.not_after = rcgen::date_time_ymd(2020, 1, 1);
    authority.sign(&expired).save(&site, "replica");
    site.write("ca.pem", &authority.pem);
    let cluster = site.start(1, &[]).await;
    let warning = "replica.pem: the certificate has expired";
    until("a warning", || cluster.replicas[0].log().contains(warning)).await;
    assert!(site.run(&cluster, "admin", &["health"]).err.contains("its certificate has expired"));
    let advice = site.run(&cluster, "admin", &["queues", "--timeout", "3s"]).err;
    assert!(advice.contains("--renew") && !advice.contains("--tls-ca"), "{advice}");
    let status = site.run(&cluster, "admin", &["status"]).out;
    let first = status.split("\n\n").next().unwrap().replace('\n', " ");
    assert!(first.contains("its certificate has expired") && !status.contains("Start"), "{status}");
}

#[tokio::test]
async fn status_shows_what_is_in_force_and_where_it_differs() {
    let site = Site::new();
    let mut cluster = site.start(3, &[]).await;
    let hash = run(&["callers", &site.path("callers.toml"), "--json"]).object()["hash"].clone();
    assert_eq!(site.status(&cluster, "/security/callers_hash"), vec![hash; 3]);
    let expires = site.status(&cluster, "/security/certificate_expires")[0].as_u64().unwrap();
    assert_eq!((expires - UnixTime::now().as_secs()).div_ceil(86_400), 365);
    assert!(!site.run(&cluster, "admin", &["status"]).out.contains("warning"));

    site.write("other.toml", &(site.read("callers.toml") + "[callers.other]"));
    cluster.replicas[2].kill().await;
    cluster.replicas[2]
        .start_with(&site.settings(&[("FTQUEUE_CALLERS", &site.path("other.toml"))]));
    assert!(cluster.all_serve().await);
    assert!(site.run(&cluster, "admin", &["status"]).out.contains("the callers files differ"));
}

#[tokio::test]
async fn commands_call_with_their_credentials() {
    let site = Site::new();
    site.add_caller("worker", "work = ['in']\npush = ['out']");
    let cluster = site.start(1, &[]).await;
    let bench = ["bench", "--clients", "2", "--warmup", "0s", "--duration", "500ms"];
    assert_eq!(site.run(&cluster, "admin", &bench).exit, 0);
    let mut send = ftqueue();
    send.args(["send", "in", "the item", "--endpoints", &endpoints(&cluster)]);
    send.env("FTQUEUE_TLS_CA", site.path("ca.pem")).env("FTQUEUE_TOKEN", site.token("admin"));
    let sent = send.output().unwrap();
    assert!(sent.status.success() && sent.stderr.is_empty(), "{sent:?}");
    // The worker's command calls as the worker does, and then ends it.
    let (job, program) = (r#""$0" send out; kill $PPID"#, send.get_program().to_str().unwrap());
    let worked = site.run(&cluster, "worker", &["work", "in", "--", "/bin/sh", "-c", job, program]);
    assert!(site.run(&cluster, "admin", &["peek", "out"]).out.contains("the item"), "{worked:?}");
    let refused = site.run(&cluster, "worker", &["work", "out", "--", "true"]);
    assert!(refused.exit == 1 && refused.err.contains("lacks the right work on queue out"));
}

#[tokio::test]
async fn a_worker_with_wrong_tls_settings_ends() {
    let (site, other) = (Site::new(), Site::new());
    let cluster = site.start(1, &[]).await;
    let (ours, theirs) = (site.path("ca.pem"), other.path("ca.pem"));
    for (flags, exit) in [
        (&["--tls-ca", &theirs][..], 2),
        (&["--tls-ca", &ours, "--tls-name", "other"], 2),
        (&[], 1),
    ] {
        let mut work = ftqueue();
        work.args(["work", "q", "--timeout", "1s", "--endpoints", &endpoints(&cluster)]);
        let mut work = tokio::process::Command::from(work);
        work.args(flags).args(["--", "true"]).kill_on_drop(true);
        let ended = tokio::time::timeout(crate::cluster::LIMIT, work.output()).await;
        let ended = ended.unwrap_or_else(|_| panic!("it goes on with {flags:?}")).unwrap();
        assert_eq!(ended.status.code(), Some(exit), "{ended:?}");
    }
}

#[tokio::test]
async fn a_secret_in_place_of_its_path_is_not_shown() {
    let site = Site::new();
    let mut cluster = Cluster::start_some(1, &[]);
    let replica = &mut cluster.replicas[0];
    for secret in ["admin.token", "cluster.key", "replica.key"].map(|name| site.read(name)) {
        replica.start_with(&site.settings(&[("FTQUEUE_TLS_KEY", &secret)]));
        assert_eq!(replica.exit_code().await, Some(2));
        let called = run(&[
            "health",
            "--endpoint",
            &replica.grpc.to_string(),
            &format!("--token-file={secret}"),
        ]);
        for said in [replica.log(), called.err] {
            assert!(said.contains("in place of") && !said.contains(&secret[30..50]), "{said}");
        }
    }
}

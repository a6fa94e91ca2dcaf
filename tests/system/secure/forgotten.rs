//! A restart that forgets the flags for callers does not open the cluster.

use std::fs;

use super::site::Site;
use crate::cluster::Cluster;
use crate::tool::{endpoints, run, until};

const MEANT: (&str, &str) = ("FTQUEUE_WITHOUT_CALLERS", "true");

async fn restart(cluster: &mut Cluster, settings: &[(&str, &str)]) {
    cluster.start_all_with(settings);
    assert!(cluster.all_serve().await, "a port is in use");
}

/// Replica 0 exits, and its last line has these words.
async fn is_refused(cluster: &mut Cluster, settings: &[(&str, &str)], words: &str) {
    let replica = &mut cluster.replicas[0];
    replica.start_with(settings);
    assert_eq!(replica.exit_code().await, Some(2));
    let log = replica.log();
    assert!(log.rsplit_once("error: ").is_some_and(|(_, last)| last.contains(words)), "{log}");
}

#[tokio::test]
async fn a_directory_that_had_callers_needs_them_until_a_flag_says_otherwise() {
    let site = Site::new();
    let mut cluster = site.start(1, &[]).await;
    assert_eq!(site.run(&cluster, "admin", &["send", "mail", "secret"]).exit, 0);
    cluster.kill_all().await;

    let (ca, no_callers) = (site.path("ca.pem"), ("FTQUEUE_CALLERS", ""));
    let by_certificate = site.settings(&[no_callers, ("FTQUEUE_TLS_CLIENT_CA", &ca)]);
    for settings in [Vec::new(), site.settings(&[no_callers]), by_certificate.clone()] {
        is_refused(&mut cluster, &settings, "was served with --callers").await;
    }
    // The flag cannot stay in the settings of a secured cluster, where it would turn the check off.
    is_refused(&mut cluster, &site.settings(&[MEANT]), "cannot be used with").await;

    restart(&mut cluster, &[&by_certificate[..], &[MEANT]].concat()).await;
    cluster.kill_all().await;
    is_refused(&mut cluster, &[], "was served with --tls-client-ca").await;

    // The flag is needed once.
    for settings in [&[MEANT][..], &[]] {
        restart(&mut cluster, settings).await;
        let peeked = run(&["peek", "mail", "--endpoints", &endpoints(&cluster)]);
        assert!(peeked.out.contains("secret"), "{peeked:?}");
        cluster.kill_all().await;
    }
    restart(&mut cluster, &site.settings(&[])).await;
    cluster.kill_all().await;
    is_refused(&mut cluster, &[], "was served with --callers").await;
}

#[tokio::test]
async fn a_restored_directory_needs_the_callers_of_its_backup() {
    let (site, folder) = (Site::new(), tempfile::tempdir().unwrap());
    let mut old = site.start(1, &[]).await;
    let files = ["live", "stopped"].map(|name| folder.path().join(name).display().to_string());
    assert_eq!(site.run(&old, "admin", &["send", "mail", "secret"]).exit, 0);
    assert_eq!(site.run(&old, "admin", &["backup", &files[0]]).exit, 0);
    old.kill_all().await;
    let from = old.replicas[0].data.to_str().unwrap();
    assert_eq!(run(&["backup", &files[1], "--from", from]).exit, 0);

    for file in &files {
        let mut new = Cluster::start_some(1, &[]);
        let data = new.replicas[0].data.to_str().unwrap();
        let restored = run(&["restore", file, "--id=0", "--cluster-name=next", "--data", data]);
        assert_eq!(restored.exit, 0, "{restored:?}");
        let name = ("FTQUEUE_CLUSTER_NAME", "next");
        is_refused(&mut new, &[name], "was served with --callers").await;
        restart(&mut new, &site.settings(&[name])).await;
        assert!(site.run(&new, "admin", &["peek", "mail"]).out.contains("secret"));
    }
}

#[tokio::test]
async fn a_damaged_directory_still_needs_its_callers_after_a_loss_was_accepted() {
    let site = Site::new();
    let mut cluster = site.start(3, &[]).await;
    assert_eq!(site.run(&cluster, "admin", &["send", "mail", "secret"]).exit, 0);
    cluster.kill_all().await;
    let data = cluster.replicas[0].data.clone();
    fs::write(data.join("incarnation"), "damaged").unwrap();
    is_refused(&mut cluster, &[], "was served with --callers").await;

    let replica = &mut cluster.replicas[0];
    replica.start_with(&site.settings(&[]));
    until("its files are set aside", || data.join("set-aside").exists()).await;
    replica.kill().await;
    let accepted = run(&["recover", "--accept-loss", "--data", data.to_str().unwrap()]);
    assert_eq!(accepted.exit, 0, "{accepted:?}");
    is_refused(&mut cluster, &[], "was served with --callers").await;
}

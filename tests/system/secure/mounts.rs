//! A callers file that is mounted by itself, as containers often have it.

use std::fs;
use std::process::Command;

use super::site::Site;
use crate::cluster::Cluster;
use crate::support::skip::skip;
use crate::tool::until;

#[tokio::test]
async fn a_single_mounted_file_is_warned_of_and_its_replacement_is_an_error() {
    let site = Site::new();
    let (outside, inside) = (site.path("callers.toml"), site.path("my callers.toml"));
    fs::write(&inside, "").unwrap();
    let mounted = || {
        let mut command = Command::new("unshare");
        let script = r#"mount --bind "$0" "$1" && shift && exec "$@""#;
        command.env_clear().args(["-rm", "sh", "-c", script, &outside, &inside]);
        command
    };
    if !mounted().arg("true").status().is_ok_and(|status| status.success()) {
        return skip("no mount namespace can be made here");
    }
    let mut cluster = Cluster::start_some(1, &[]);
    let (serve, mut command) = (cluster.replicas[0].command(), mounted());
    command.arg(serve.get_program()).args(serve.get_args());
    command.envs(serve.get_envs().filter_map(|(name, value)| Some((name, value?))));
    command.envs(site.settings(&[("FTQUEUE_CALLERS", &inside)]));
    command.stderr(fs::File::create(&cluster.replicas[0].log_file).unwrap());
    cluster.replicas[0].run(command);
    assert!(cluster.all_serve().await);

    let status = |field| site.status(&cluster, &format!("/security/{field}"))[0].to_string();
    let warning = "my callers.toml is mounted as a single file";
    let warnings = status("warnings");
    assert!(warnings.contains(warning) && !warnings.contains("replica.pem"), "{warnings}");
    until("a warning", || cluster.replicas[0].log().contains(warning)).await;
    assert_eq!(status("file_errors"), "[]");
    site.write("new.toml", "[callers.nobody]");
    fs::rename(site.path("new.toml"), &outside).unwrap();
    until("an error", || status("file_errors").contains("was replaced outside its mount")).await;
}

//! What users wrote stays text wherever it is shown.

use ftqueue::{ReceiveOptions, Release};

use super::line::{scrape, tls};
use super::site::{Site, client};
use crate::cluster::free_ports;
use crate::tool::{run, until};

/// It clears the screen in two ways, reverses and hides text, ends a quote and begins a line.
const HOSTILE: &str = "MARK\x1b[2J\u{9b}2J\u{202e}\u{200f}\u{e0041}\x7f\"\r\nFORGED";

#[track_caller]
fn is_text(shown: &str) {
    let is_raw = |char: char| !char.is_ascii_graphic() && char != '\n' && HOSTILE.contains(char);
    assert!(shown.contains("MARK"), "it is not shown at all: {shown:?}");
    assert!(!shown.contains(is_raw) && !shown.contains("\nFORGED"), "{shown:?}");
}

#[tokio::test]
async fn names_headers_errors_and_bodies_stay_text() {
    let site = Site::new();
    site.add_caller("other", r#"read = ["MARK\u001b\u009b\u202e"]"#);
    let metrics = format!("127.0.0.1:{}", free_ports(1)[0]);
    let cluster = site.start(1, &[("FTQUEUE_METRICS", &metrics)]).await;
    let header = format!("{HOSTILE}={HOSTILE}");
    let send = ["send", HOSTILE, HOSTILE, HOSTILE, "--header", &header, "--json"];
    assert_eq!(site.run(&cluster, "admin", &send).object()["queue"], HOSTILE);
    let admin = client(&cluster, site.options("admin"));
    let lease =
        admin.receive_jobs(&[HOSTILE], ReceiveOptions::default()).await.unwrap().answer.jobs[0]
            .lease;
    admin.release(&[lease], Release::failed(HOSTILE)).await.unwrap();
    is_text(&site.run(&cluster, "admin", &["receive", HOSTILE, "--json"]).out);
    let named = ["create", "7", "--client", HOSTILE, "--number", "1", "--json"];
    is_text(&site.run(&cluster, "admin", &named).out);
    for format in [&[][..], &["--json"]] {
        for (caller, words) in [
            ("admin", &["queues"][..]),
            ("admin", &["peek", HOSTILE]),
            ("admin", &["pause", HOSTILE]),
            ("other", &["send", HOSTILE, "item"]),
        ] {
            let ran = site.run(&cluster, caller, &[words, format].concat());
            is_text(&(ran.out + &ran.err));
        }
        is_text(&run(&[&["callers", &site.path("callers.toml")], format].concat()).out);
    }
    is_text(
        client(&cluster, site.options("other")).delete_queue(HOSTILE).await.unwrap_err().message(),
    );
    let page = scrape(&metrics, &tls(&site), Some(site.token("admin"))).await;
    is_text(page.split_once("\r\n\r\n").unwrap().1);
    until("the refusal is logged", || cluster.replicas[0].log().contains("RIGHT_MISSING")).await;
    is_text(&cluster.replicas[0].log());
}

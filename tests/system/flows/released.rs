//! Flows that the released library has begun, with and without its switch for other defaults.

#[path = "../../released/format-7-rust/flows.rs"]
mod program;

use std::collections::BTreeMap;

use ftqueue::NewSignal;

use super::*;

const BACKUP: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/format-7-rust/all.backup");

#[tokio::test]
async fn waiting_flows_and_their_results_go_on() {
    let cluster = Cluster::start_by(1, &mut |cluster| {
        let replica = &mut cluster.replicas[0];
        let line = format!(
            "restore {BACKUP} --id 0 --data {} --cluster-name after",
            replica.data.display()
        );
        let ran = crate::tool::run(&words(&line));
        assert_eq!(ran.exit, 0, "{ran:?}");
        replica.start_with(&[QUICK, ("FTQUEUE_CLUSTER_NAME", "after")]);
    })
    .await;
    crate::tool::resume_restored(&cluster);
    let client = client(&cluster, ClientOptions::default());
    let jobs =
        async |queue: &str| client.list_jobs(queue, None, 100, None).await.unwrap().answer.entries;
    // Without the switch, a skipped child was a failure: one flow has died of that, and one has counted it.
    for (queue, failures) in [("plain", 1), ("switched", 0)] {
        assert_eq!(client.retry_all(queue, drop).await.unwrap(), failures);
        let log = run_logged(Worker::new(client.clone(), [queue]), async |job| {
            Ok(program::run(job).await?.into())
        });
        until("all flows have ended", async || {
            let left = jobs(queue).await;
            for job in left.iter().filter(|it| it.signal_wait().is_some()) {
                client.send_signal(queue, job.id, NewSignal::new("go")).await.unwrap();
            }
            if left.is_empty() { Ok(()) } else { Err((left.len(), log.borrow().clone())) }
        })
        .await;
        let outcomes = jobs(&format!("{queue}.out")).await;
        let by_task: BTreeMap<String, Value> = outcomes
            .iter()
            .map(|it| serde_json::from_slice::<(String, Value)>(&it.body).unwrap())
            .collect();
        let expected = json!({
            "join": [1, [0, 1, 4, 9]], "fold": 55, "batch": [0, 1, 4], "unjoined": null,
            "judged": [failures, [1, null]], "unjudged": [4, null], "strict": [1, null],
        });
        assert_eq!((json!(by_task), outcomes.len()), (expected, 7), "{queue}");
        assert_eq!(*log.borrow(), "");
    }
}

//! A parent whose worker can start children, but cannot read their results.

use ftqueue::QueueUpdate;

use super::*;
use crate::secure::site::Site;

#[tokio::test]
async fn a_join_waits_for_the_permission_at_no_cost_and_a_return_needs_none() {
    let site = Site::new();
    site.add_caller("shop", "work = ['top']\npush = ['*']");
    let cluster = site.start(1, &[QUICK]).await;
    let [admin, shop] = ["admin", "shop"].map(|caller| client(&cluster, site.options(caller)));
    admin.update_queue("top", QueueUpdate::default().max_attempts(1)).await.unwrap();
    work(&admin, &["parts"], async |_| Ok(json!(7)));
    work(&shop, &["top"], async |job: Flow| {
        job.spawn(Spawn::new("parts", "parts"), 0..2, part).await?;
        let results =
            if job.task() == Some("joins") { job.join::<u64>().await? } else { Vec::new() };
        job.then("out", [json!(results).to_string()]);
        Ok(Value::Null)
    });
    admin
        .send_jobs("top", ["joins", "returns"].map(|task| NewJob::task(task, json!({}))))
        .await
        .unwrap();
    assert_eq!(output(&admin).await, json!([]));
    let parent = with_error(&admin, 1, "waits for a worker").await;
    has(&parent.last_error, "parts");
    assert_ne!(parent.state, ItemState::Dead);

    site.append("callers.toml", "read = ['parts']\n");
    assert_eq!(output(&admin).await, json!([7, 7]));
}

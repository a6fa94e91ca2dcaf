//! Flows while an upgrade is held, and across its end. The libraries wait for that end, so these are the API's own calls.

use ftqueue::testing::proto::change_flow_request::{Action, By};
use ftqueue::testing::proto::queues_client::QueuesClient;
use ftqueue::testing::proto::*;
use serde_json::Value;
use tonic::transport::Channel;
use tonic::{Response, Status};

use super::held::{HOLD, restart, until_upgrade};
use crate::cluster::{Cluster, LIMIT};
use crate::secure::line::reason;

struct Api(QueuesClient<Channel>);

impl Api {
    async fn of(cluster: &Cluster) -> Self {
        Self(QueuesClient::new(cluster.replicas[0].channel().await))
    }

    async fn take(&mut self, queue: &str) -> Item {
        let (queues, hour) =
            (vec![queue.into()], prost_types::Duration { seconds: 3_600, nanos: 0 });
        let request = ReceiveRequest {
            queues,
            lease_duration: Some(hour),
            wait: LIMIT.try_into().ok(),
            ..Default::default()
        };
        self.0.receive(request).await.unwrap().into_inner().items.pop().expect(queue)
    }

    async fn ack(&mut self, item: &Item) {
        let request = AckRequest { leases: vec![item.lease], ..Default::default() };
        self.0.ack(request).await.unwrap();
    }

    /// The counts of ready, delayed and dead jobs.
    async fn counts(&mut self, queue: &str) -> [u64; 3] {
        let response = self.0.get_queue(GetQueueRequest { queue: queue.into() }).await.unwrap();
        let queue = response.into_inner().queue.unwrap();
        [queue.ready, queue.delayed, queue.dead]
    }

    /// A trip in `queue` has paid, and waits for a hotel in `parts` that has begun. Both tasks have handlers.
    async fn begin_trip(&mut self, queue: &str, parts: &str) {
        let of = |task: &str| {
            vec![NewItem { headers: [("task".into(), task.into())].into(), ..Default::default() }]
        };
        for (queue, task) in [(queue, "trip"), (parts, "hotel")] {
            let (queue, on_failure) = (queue.into(), [(task.into(), true)].into());
            let request = SetQueueRequest { queue, on_failure, ..Default::default() };
            self.0.set_queue(request).await.unwrap();
        }
        let push = PushRequest { queue: queue.into(), items: of("trip"), ..Default::default() };
        self.0.push(push).await.unwrap();
        let children =
            vec![Batch { queue: parts.into(), items: of("hotel"), ..Default::default() }];
        let (lease, checkpoint) = (self.take(queue).await.lease, Some(b"paid".to_vec()));
        let save = SaveRequest {
            lease,
            version: 1,
            checkpoint,
            children,
            wait: Some(0),
            ..Default::default()
        };
        self.0.save(save).await.unwrap();
        let (leases, delay) = (vec![self.take(parts).await.lease], Some(Default::default()));
        self.0.release(ReleaseRequest { leases, delay, ..Default::default() }).await.unwrap();
    }

    async fn change_flow(
        &mut self,
        queue: &str,
        action: Action,
    ) -> Result<ChangeFlowResponse, Status> {
        let (queue, by, action) = (queue.into(), Some(By::Id(1)), action.into());
        let request = ChangeFlowRequest { queue, by, action, ..Default::default() };
        self.0.change_flow(request).await.map(Response::into_inner)
    }

    async fn change_items(
        &mut self,
        queue: &str,
        action: change_items_request::Action,
        mode: RetryMode,
    ) -> Result<u32, Status> {
        let (queue, action, mode) = (queue.into(), action.into(), mode.into());
        let request =
            ChangeItemsRequest { queue, action, ids: vec![1], mode, ..Default::default() };
        self.0.change_items(request).await.map(|it| it.into_inner().changed)
    }

    async fn cancel(&mut self, queue: &str) {
        let action = change_items_request::Action::Cancel;
        assert_eq!(self.change_items(queue, action, RetryMode::Unspecified).await.unwrap(), 1);
    }

    async fn set_undoes(&mut self, queue: &str) -> Result<(), Status> {
        let (queue, undoes) = (queue.into(), [("trip".into(), true)].into());
        self.0.set_queue(SetQueueRequest { queue, undoes, ..Default::default() }).await.map(drop)
    }
}

#[tokio::test]
async fn while_it_is_held_flows_keep_the_old_rules_and_the_new_options_are_refused() {
    let cluster = Cluster::start_with(1, &[HOLD]).await;
    let mut api = Api::of(&cluster).await;
    api.begin_trip("alone", "orphans").await;
    api.cancel("alone").await;
    assert_eq!(api.counts("orphans").await, [1, 0, 0], "its child goes on");

    api.begin_trip("trips", "hotels").await;
    let cancelled = api.change_flow("trips", Action::Cancel).await.unwrap();
    assert_eq!((cancelled.jobs, cancelled.descendants), (1, 1));
    assert_eq!(api.counts("hotels").await, [0, 0, 1], "only the top gets a handler");
    let handler = api.take("trips").await;
    api.ack(&handler).await;

    let retry = change_items_request::Action::Retry;
    let (queue, mode) = ("trips".into(), RetryMode::Restart.into());
    let back = MoveItemsByIdRequest { queue, ids: vec![1], mode, ..Default::default() };
    for refusal in [
        api.set_undoes("trips").await.err(),
        api.change_items("trips", retry, RetryMode::Resume).await.err(),
        api.change_items("trips", retry, RetryMode::Restart).await.err(),
        api.0.move_items_by_id(back).await.err(),
    ] {
        assert_eq!(refusal.as_ref().map(reason).as_deref(), Some("UPGRADE_UNDER_WAY"));
    }
    // It resumes, whatever the handler has undone.
    let retried = api.change_flow("trips", Action::Retry).await.unwrap();
    assert_eq!((retried.jobs, retried.descendants), (1, 1));
    let hotel = api.take("hotels").await;
    api.ack(&hotel).await;
    assert_eq!(api.take("trips").await.saved.unwrap().checkpoint, b"paid");
}

#[tokio::test]
async fn its_end_in_the_middle_of_flows_loses_no_handler_and_guesses_nothing() {
    let mut cluster = Cluster::start_with(1, &[HOLD]).await;
    let mut api = Api::of(&cluster).await;
    api.begin_trip("live", "hotels").await;
    api.begin_trip("dead", "orphans").await;
    api.cancel("dead").await;
    restart(&mut cluster, 0, &[]).await;
    until_upgrade(&cluster, Value::is_null);
    let mut api = Api::of(&cluster).await;

    // The child of a parent that was dead before goes on, and that parent gets its one handler.
    let orphan = api.take("orphans").await;
    assert_eq!((orphan.id, &orphan.failure), (1, &None));
    api.ack(&orphan).await;
    let owed = api.take("dead").await;
    assert_eq!(owed.failure.as_ref().unwrap().id, 1);
    api.ack(&owed).await;
    assert_eq!(api.counts("dead").await, [0, 0, 1]);

    api.cancel("live").await;
    let of_child = api.take("hotels").await;
    assert_eq!(of_child.failure.as_ref().unwrap().cause(), item_filter::Cause::Cancelled);
    assert_eq!(api.counts("live").await[0], 0, "the child's handler comes first");
    api.ack(&of_child).await;
    let of_parent = api.take("live").await;
    assert_eq!(of_parent.failure.as_ref().unwrap().checkpoint, b"paid");
    api.ack(&of_parent).await;

    for queue in ["dead", "live"] {
        let refused = api.change_flow(queue, Action::Retry).await.unwrap();
        let reasons = Vec::from_iter(refused.left_dead.iter().map(LeftDead::reason));
        assert_eq!((refused.jobs, reasons), (0, vec![left_dead::Reason::UndoesNotSet]), "{queue}");
        api.set_undoes(queue).await.unwrap();
        assert_eq!(api.change_flow(queue, Action::Retry).await.unwrap().jobs, 1, "{queue}");
        let again = api.take(queue).await;
        assert_eq!(
            (again.id, again.saved.unwrap_or_default().checkpoint),
            (1, Vec::new()),
            "{queue}"
        );
    }
}

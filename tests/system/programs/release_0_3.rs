//! What release 0.3.0 added to the public interface.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::{Duration, SystemTime};

use ftqueue::{
    Answered, CallError, Client, Commit, Item, ItemState, Job, NewItem, NewJob, NewSchedule, Page,
    Policy, Queue, QueueInfo, QueueSettings, QueueUpdate, Receive, ReceiveOptions, Received,
    Release, RequestName, Schedule, Worker,
};

const TIME: Duration = Duration::from_secs(1);

fn traits() {
    fn value<T: Clone + Debug + Send + Sync + Unpin + PartialEq>() {}
    fn default<T: Default>() {}
    value::<(NewJob, Job, ReceiveOptions, Received, Commit, QueueUpdate, Policy, QueueInfo)>();
    value::<(NewSchedule, Schedule)>();
    default::<(ReceiveOptions, Commit, QueueUpdate)>();
}

fn new_job() -> NewJob {
    let _: [NewJob; 3] = ["text".into(), vec![0_u8].into(), NewItem::new("body").into()];
    let job = NewJob::new("body").header("key", String::new()).priority(-1_i32);
    job.delay(TIME).due_time(SystemTime::UNIX_EPOCH).ttl(TIME).group("group").key("key")
}

fn read_job(job: Job) -> Item {
    let _: (&Item, bool, i32) = (&job, job.is_body_lost(), job.priority());
    let _: [Option<&str>; 3] = [job.group(), job.key(), job.worker()];
    let _: [Option<SystemTime>; 2] = [job.due_time(), job.expire_time()];
    job.into()
}

fn update() -> QueueUpdate {
    let update = QueueUpdate::from(QueueSettings::default()).paused(true).lease(TIME);
    let update = update.max_attempts(1_u32).max_items(1_u64).max_bytes(1_u64).max_leased(1_u32);
    let update = update.max_per_hour(1_u32).max_leased_per_group(1_u32).retry_jitter(true);
    update.retry_delay(TIME).max_retry_delay(TIME).keep_keys(TIME).keep_dead(TIME)
}

fn read_queue(info: QueueInfo) -> Option<Queue> {
    let _: (&Queue, Option<u64>) = (&info, info.bytes());
    let policy: Policy = info.policy()?;
    let _: ([u64; 2], bool) = ([policy.max_items, policy.max_bytes], policy.retry_jitter);
    let _: [u32; 3] = [policy.max_leased, policy.max_per_hour, policy.max_leased_per_group];
    let _: [Duration; 4] =
        [policy.retry_delay, policy.max_retry_delay, policy.keep_keys, policy.keep_dead];
    Some(info.into())
}

fn read_schedule(schedule: Schedule) {
    let _: [String; 4] = [schedule.queue, schedule.name, schedule.cron, schedule.time_zone];
    let _: [Option<SystemTime>; 2] = [schedule.next_time, schedule.last_time];
    let _: (Vec<u8>, BTreeMap<String, String>) = (schedule.body, schedule.headers);
    let _: [Option<String>; 2] = [schedule.group, schedule.key];
    let _: (i32, Option<Duration>) = (schedule.priority, schedule.ttl);
}

fn spawnable(client: Client, name: RequestName) -> (impl Future + Send, impl Future + Send) {
    (calls(client.clone(), name), work(client))
}

async fn calls(client: Client, name: RequestName) -> Result<(), CallError> {
    let _: Answered<Vec<u64>> = client.send_jobs("q", [new_job()]).await?;
    let _: Answered<Vec<u64>> = client.named(name.clone()).send_jobs("q", ["text"]).await?;
    let commit = Commit::default().ack(1_u64).send("q", [new_job()]).send("q", ["text"]);
    let _: Answered<Vec<u64>> = client.commit(commit.clone()).await?;
    let _: Answered<Vec<u64>> = client.named(name).commit(commit).await?;

    let options = ReceiveOptions::from(Receive::default()).max_items(1_u32).lease(TIME).wait(TIME);
    let options = options.acks([1_u64]).worker("name");
    let Received { jobs, lost, was_repeated, .. } =
        client.receive_jobs(&["q"], options).await?.answer;
    let _: (Vec<Job>, Vec<u64>, bool) = (jobs, lost, was_repeated);

    let _: Answered<QueueInfo> = client.update_queue("q", update()).await?;
    let _: Answered<Page<QueueInfo>> = client.describe_queues("", 1_u32, Some("after")).await?;
    let state = Some(ItemState::Dead);
    let _: Answered<Page<Job>> = client.list_jobs("q", state, 1_u32, Some("1")).await?;
    let _: Answered<Job> = client.get_job("q", 1_u64).await?;
    let _: Answered<Job> = client.get_job_by_key("q", "key").await?;
    let _: Answered<u32> = client.remove_by_key("q", "key").await?;

    let schedule = NewSchedule::new("* * * * *", new_job()).time_zone("UTC");
    let _: Answered<Schedule> = client.set_schedule("q", "name", schedule).await?;
    let _: Answered<()> = client.delete_schedule("q", "name").await?;
    let _: Answered<Page<Schedule>> = client.list_schedules("q", 1_u32, Some("after")).await?;
    Ok(())
}

async fn work(client: Client) -> Result<(), CallError> {
    let worker = Worker::new(client, ["q"]).name("name").time_limit(TIME);
    let worker = worker.max_backoff(TIME).stop_unrenewed(true);
    worker.run_jobs(|_: Job| async { Err(Release::failed("why")) }, async {}).await?;
    worker
        .run_stage(|_: Job| async { Ok(Commit::default().send("next", ["text"])) }, async {})
        .await
}

//! What release 0.2.0 added to the public interface.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, SystemTime};

use ftqueue::{
    Answered, CallError, Client, ClientOptions, Item, ItemState, NewItem, Page, Queue,
    QueueSettings, Receive, Release, Remove, RequestName, Trouble, Worker,
};

const TIME: Duration = Duration::from_secs(1);

fn traits() {
    fn shared<T: Clone + Debug + Send + Sync + Unpin>() {}
    fn value<T: Clone + Debug + Send + Sync + Unpin + Eq>() {}
    fn copied<T: Copy>() {}
    fn default<T: Default>() {}
    shared::<(Worker, Trouble<'_>)>();
    value::<(Item, ItemState, NewItem, Page<Queue>, QueueSettings, Receive, Release, Remove<'_>)>();
    copied::<(ItemState, QueueSettings, Receive, Remove<'_>, Trouble<'_>)>();
    default::<(NewItem, QueueSettings, Receive, Release)>();
}

fn connect(file: &Path) -> Client {
    let options = ClientOptions::default().tls_ca(file).tls_name("name").tls_cert(file, "key");
    Client::new([], options.token_file(file).token("token")).on_unreached(|_: &str| {})
}

fn literals(body: Vec<u8>, headers: BTreeMap<String, String>, count: u64) -> (Item, Page<Queue>) {
    let NewItem { body, headers } = NewItem { body, headers };
    let item = Item {
        id: 1_u64,
        lease: 1_u64,
        queue: String::new(),
        body,
        headers,
        attempts: 1_u32,
        last_error: String::new(),
        time_left: TIME,
        push_time: Some(SystemTime::UNIX_EPOCH),
        state: ItemState::Ready,
    };
    let queue = Queue {
        name: String::new(),
        id: 1_i64,
        paused: false,
        lease: TIME,
        max_attempts: 1_u32,
        ready: count,
        leased: count,
        delayed: count,
        dead: count,
    };
    (item, Page { entries: vec![queue], next: Some(String::new()) })
}

fn enums(remove: Remove<'_>) -> (&'static str, String) {
    let _ = [ItemState::Leased, ItemState::Delayed, ItemState::Dead, ItemState::Unknown];
    match remove {
        Remove::Ids(ids) => ("ids", ids.iter().map(u64::to_string).collect()),
        Remove::State(state) => (state.name(), state.to_string()),
    }
}

/// A program's own type of item.
struct Mail;

impl From<Mail> for NewItem {
    fn from(_: Mail) -> Self {
        Self::new("body").header("key", String::new())
    }
}

fn spawnable(client: Client, name: RequestName) -> (impl Future + Send, impl Future + Send) {
    (calls(client.clone(), name), work(client))
}

async fn calls(client: Client, name: RequestName) -> Result<(), CallError> {
    let _: Answered<Vec<u64>> = client.send("q", ["text"]).await?;
    client.send("q", vec![vec![0_u8]]).await?;
    client.send::<Mail>("q", [Mail]).await?;
    let _: Answered<Vec<u64>> = client.named(name.clone()).send("q", [Mail]).await?;

    let receive = Receive { max_items: 1_u32, lease: Some(TIME), wait: TIME };
    let _: Answered<Vec<Item>> = client.receive(&["q"], receive).await?;
    client.receive(&["q"], Default::default()).await?;
    let _: Answered<Vec<u64>> = client.ack(&[1_u64]).await?;
    let _: Answered<Vec<u64>> = client.named(name).ack(&[1_u64]).await?;
    let _: Answered<Vec<u64>> = client.renew(&[1_u64], Some(TIME)).await?;
    let _: Answered<Vec<u64>> = client.release(&[1_u64], Release::untried().delay(TIME)).await?;

    let settings =
        QueueSettings { paused: Some(true), lease: Some(TIME), max_attempts: Some(1_u32) };
    let _: Answered<Queue> = client.set_queue("q", settings).await?;
    client.set_queue("q", Default::default()).await?;
    let _: Answered<Page<Queue>> = client.list_queues("", 1_u32, Some("after")).await?;
    let state = Some(ItemState::Dead);
    let _: Answered<Page<Item>> = client.list_items("q", state, 1_u32, Some("1")).await?;
    let _: Answered<u32> = client.remove_items("q", Remove::Ids(&[1])).await?;
    let _: Answered<u32> = client.retry_items("q", &[1_u64]).await?;
    let _: Answered<()> = client.delete_queue("q").await?;
    Ok(())
}

async fn work(client: Client) -> Result<(), CallError> {
    async fn job(item: Item) -> Result<(), Release> {
        Err(Release::failed(String::from_utf8(item.body)?).dead())
    }
    let worker = Worker::new(client, ["q"]).parallel(2_usize).lease(TIME);
    let worker = worker.on_trouble(|trouble| match trouble {
        Trouble::Failed(error) => {
            let _: (bool, Option<SocketAddr>) = (error.is_temporary(), error.address());
        }
        Trouble::Lost(item) => drop::<Item>(item.clone()),
        _ => {}
    });
    worker.run(job, async {}).await?;
    // The type of `item` is inferred.
    worker.run(|item| async move { Err(Release::failed(item.last_error)) }, async {}).await
}

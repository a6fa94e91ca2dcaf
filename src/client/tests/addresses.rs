//! Names that have several addresses, or others than before.

use std::io;
use std::net::SocketAddr;
use std::sync::Mutex;

use tokio::net::TcpListener;

use super::*;

/// What a name's servers say: its addresses, or nothing while they are down.
#[derive(Clone)]
struct Book(Arc<Mutex<Option<Vec<SocketAddr>>>>);

impl Book {
    fn new(addresses: &[SocketAddr]) -> Self {
        Self(Arc::new(Mutex::new(Some(addresses.to_vec()))))
    }

    fn set(&self, addresses: Option<&[SocketAddr]>) {
        *self.0.lock().unwrap() = addresses.map(<[_]>::to_vec);
    }

    /// A client of the replicas behind the name.
    fn client(&self, timeout: Duration) -> Client {
        let book = self.0.clone();
        let resolve = move |endpoint: &Endpoint| {
            assert_eq!(endpoint.as_str(), "queue:7001");
            book.lock().unwrap().clone().ok_or_else(|| io::Error::other("no such name"))
        };
        let options = ClientOptions::default().without_release_check().timeout(timeout);
        Client::resolving([name()], options, Arc::new(resolve))
    }
}

fn name() -> Endpoint {
    "queue:7001".parse().unwrap()
}

fn address(replica: &TestReplica) -> SocketAddr {
    replica.endpoint.as_str().parse().unwrap()
}

#[tokio::test]
async fn each_address_of_a_name_is_a_replica_of_its_own() {
    let queues = one_queue().await;
    let hanging = TestReplica::start(&queues, Behaviour::Hang).await;
    let nobody = Nobody::new().endpoint.as_str().parse().unwrap();
    let serving = TestReplica::start(&queues, Behaviour::Serve).await;
    let client =
        Book::new(&[address(&hanging), nobody, address(&serving)]).client(Duration::from_secs(3));
    for _ in 0..2 {
        let called = client.call(PUSH).await;
        assert_eq!(called.result.unwrap().answer, Answer::Pushed);
        let location = Location { endpoint: name(), address: Some(address(&serving)) };
        assert_eq!(called.location, location);
    }
    // The second push did not try the others again.
    assert_eq!(numbers(&queues, &client.name()), [1, 1, 2]);
    let error = client.size(9).await.unwrap_err();
    assert_eq!((error.endpoint(), error.address()), (&name(), Some(address(&serving))));
    assert!(error.to_string().contains("queue:7001 at 127.0.0.1; "), "{error}");
}

#[tokio::test]
async fn a_name_whose_replicas_moved_is_resolved_again() {
    let queues = one_queue().await;
    let before = TestReplica::start(&queues, Behaviour::Serve).await;
    let address_before = address(&before);
    let book = Book::new(&[address_before]);
    let client = book.client(TIMEOUT);
    client.push(1, 1).await.unwrap();
    assert_eq!(client.first(), name().into());
    drop(before);

    // The address is another cluster's now.
    let others = one_queue().await;
    let _stranger = TestReplica::start_at(&others, address_before).await;
    let after = TestReplica::start(&queues, Behaviour::Serve).await;
    book.set(Some(&[address(&after)]));
    client.push(1, 2).await.unwrap();
    assert_eq!((queues.items(), others.items()), (vec![1, 2], vec![]));
}

#[tokio::test]
async fn replicas_are_called_while_their_names_servers_are_down() {
    let queues = one_queue().await;
    let [first, second] = [
        TestReplica::start(&queues, Behaviour::Serve).await,
        TestReplica::start(&queues, Behaviour::Serve).await,
    ];
    let book = Book::new(&[address(&first), address(&second)]);
    let client = book.client(TIMEOUT);
    client.push(1, 1).await.unwrap();
    book.set(None);
    drop(first);
    client.push(1, 2).await.unwrap();
    assert_eq!(queues.items(), [1, 2]);

    let unnamed = failure(&book.client(Duration::from_millis(50)), PUSH).await;
    assert_eq!(unnamed.outcome, Outcome::NotExecuted);
    assert_eq!(unnamed.message, "no replica answers at queue:7001 (no such name)");
    let nobodies = [Nobody::new(), Nobody::new()];
    let [first, second] = nobodies.each_ref().map(|one| one.endpoint.as_str());
    book.set(Some(&[first, second].map(|address| address.parse().unwrap())));
    let unreached = failure(&book.client(Duration::from_millis(50)), PUSH).await;
    let expected = format!("no replica answers at {first}, {second} (Connection refused)");
    assert_eq!(unreached.message, expected);
}

#[tokio::test]
async fn an_address_that_leads_nowhere_is_passed_over() {
    let queues = one_queue().await;
    let replica = TestReplica::start(&queues, Behaviour::Serve).await;
    // As localhost has them, where a replica listens to IPv4 alone.
    let loopback = SocketAddr::from(([0, 0, 0, 0, 0, 0, 0, 1], address(&replica).port()));
    let client = Book::new(&[loopback, address(&replica)]).client(TIMEOUT);
    assert_eq!(answer(&client, SIZE).await, Answer::Size(0));
}

#[tokio::test]
async fn a_call_goes_to_an_address_and_names_the_name() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Book::new(&[listener.local_addr().unwrap()]).client(Duration::from_millis(300));
    let asked = async {
        let caller = listener.accept().await.unwrap().0;
        let mut connection = h2::server::handshake(caller).await.unwrap();
        let (request, _) = connection.accept().await.unwrap().unwrap();
        request.uri().clone()
    };
    let (uri, _) = tokio::join!(asked, client.size(1));
    assert_eq!(uri, "http://queue:7001/ftqueue.v1.FTQueue/QSize");
}

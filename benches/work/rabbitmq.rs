//! The load of [`jobs`] on RabbitMQ's quorum queues.
//!
//! RabbitMQ gets what suits it: each client uses the queue whose leader is on its node, the broker sends items without being
//! asked, and nobody waits for an ack to be durable.

use amqprs::callbacks::ChannelCallback;
use amqprs::channel::{
    BasicAckArguments, BasicConsumeArguments, BasicPublishArguments, BasicQosArguments, Channel,
    ConfirmSelectArguments, ConsumerMessage, QueueDeclareArguments,
};
use amqprs::connection::{Connection, OpenConnectionArguments};
use amqprs::error::Error;
use amqprs::{Ack, BasicProperties, Cancel, CloseChannel, FieldTable, Nack, Return};
use tokio::sync::{mpsc, watch};

use crate::jobs::{self, BODY, CLIENTS};

pub(crate) async fn measure() {
    let ports = std::env::var("FTQ_RABBITMQ_PORTS").expect("run this by benches/rabbitmq.sh");
    let mut connections = Vec::new();
    for port in ports.split(',').cycle().take(12) {
        let node =
            OpenConnectionArguments::new("127.0.0.1", port.parse().unwrap(), "guest", "guest");
        connections.push((port, Connection::open(&node).await.unwrap()));
    }
    for batch in [1, 100] {
        let mut clients = Vec::new();
        for (port, connection) in connections.iter().cycle().take(CLIENTS) {
            clients.push(Client::open(connection, format!("jobs-{port}-{batch}"), batch).await);
        }
        println!("rabbitmq: {batch} at a time: {}", jobs::run(clients, batch.into()).await);
    }
}

struct Client {
    channel: Channel,
    queue: String,
    published: u64,
    confirmed: watch::Receiver<u64>,
    deliveries: mpsc::UnboundedReceiver<ConsumerMessage>,
}

impl Client {
    async fn open(connection: &Connection, queue: String, batch: u16) -> Self {
        let channel = connection.open_channel(None).await.unwrap();
        let (confirms, confirmed) = watch::channel(0);
        channel.register_callback(Confirms(confirms)).await.unwrap();
        channel.confirm_select(ConfirmSelectArguments::default()).await.unwrap();
        let mut quorum = FieldTable::new();
        quorum.insert("x-queue-type".try_into().unwrap(), "quorum".into());
        let declare =
            QueueDeclareArguments::durable_client_named(&queue).arguments(quorum).finish();
        channel.queue_declare(declare).await.unwrap();
        channel.basic_qos(BasicQosArguments::new(0, batch, false)).await.unwrap();
        let consume = BasicConsumeArguments::new(&queue, "");
        let (_, deliveries) = channel.basic_consume_rx(consume).await.unwrap();
        Self { channel, queue, published: 0, confirmed, deliveries }
    }
}

impl jobs::Client for Client {
    async fn round(&mut self, items: usize) {
        for _ in 0..items {
            let durable = BasicProperties::default().with_persistence(true).finish();
            let to = BasicPublishArguments::new("", &self.queue);
            self.channel.basic_publish(durable, vec![b'x'; BODY], to).await.unwrap();
            self.published += 1;
        }
        self.confirmed.wait_for(|confirmed| *confirmed >= self.published).await.unwrap();
        let mut last = 0;
        for _ in 0..items {
            last = self.deliveries.recv().await.unwrap().deliver.unwrap().delivery_tag();
        }
        self.channel.basic_ack(BasicAckArguments::new(last, true)).await.unwrap();
    }
}

/// Tells a client how many of its items are durable.
struct Confirms(watch::Sender<u64>);

#[tonic::async_trait]
impl ChannelCallback for Confirms {
    async fn publish_ack(&mut self, _: &Channel, ack: Ack) {
        self.0.send_modify(|confirmed| *confirmed = ack.delivery_tag().max(*confirmed));
    }

    async fn publish_nack(&mut self, _: &Channel, _: Nack) {
        panic!("the broker refused an item");
    }

    async fn publish_return(&mut self, _: &Channel, _: Return, _: BasicProperties, _: Vec<u8>) {
        panic!("the broker returned an item");
    }

    async fn close(&mut self, _: &Channel, why: CloseChannel) -> Result<(), Error> {
        panic!("the broker closed a channel: {why}");
    }

    async fn cancel(&mut self, _: &Channel, _: Cancel) -> Result<(), Error> {
        panic!("the broker cancelled a consumer");
    }

    async fn flow(&mut self, _: &Channel, active: bool) -> Result<bool, Error> {
        Ok(active)
    }
}

//! RabbitMQ's producers and workers: pipelined confirms, prefetch, and one ack for many jobs.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use amqprs::callbacks::ChannelCallback;
use amqprs::channel::{
    BasicAckArguments, BasicConsumeArguments, BasicPublishArguments, BasicQosArguments, Channel,
    ConfirmSelectArguments, ConsumerMessage, QueueDeclareArguments, QueueDeleteArguments,
};
use amqprs::connection::Connection;
use amqprs::error::Error;
use amqprs::{Ack, BasicProperties, Cancel, CloseChannel, FieldTable, Nack, Return};
use tokio::sync::{Mutex, mpsc, watch};
use tokio::time::{Instant, timeout_at};

use crate::error::Result;
use crate::ledger::Ledger;
use crate::load::{BATCH, CONNECTIONS, Queue, unique_name};

/// How long a worker gathers jobs for one ack.
const GATHER: Duration = Duration::from_millis(10);

pub(crate) struct QuorumQueue {
    pub(super) name: String,
    control: Channel,
    publishers: Vec<Publisher>,
    consumers: Vec<(Channel, Mutex<mpsc::UnboundedReceiver<ConsumerMessage>>)>,
    /// They close when they are dropped.
    _connections: Vec<Connection>,
}

/// A channel that several producers share, so that the broker can confirm their jobs together.
struct Publisher {
    channel: Channel,
    published: Mutex<u64>,
    confirmed: watch::Receiver<u64>,
}

impl QuorumQueue {
    /// The node of `leader` becomes the queue's leader.
    pub(super) async fn declare(leader: &Connection, connections: Vec<Connection>) -> Result<Self> {
        let (name, control) = (unique_name(), connections[0].open_channel(None).await?);
        let mut quorum = FieldTable::new();
        quorum.insert("x-queue-type".try_into()?, "quorum".into());
        let declare = QueueDeclareArguments::durable_client_named(&name).arguments(quorum).finish();
        let first = leader.open_channel(None).await?;
        first.queue_declare(declare.clone()).await?;
        first.close().await?;
        let (mut publishers, mut consumers) = (Vec::new(), Vec::new());
        for connection in &connections {
            let channel = connection.open_channel(None).await?;
            let (through, confirmed) = watch::channel(0);
            channel.register_callback(Confirms { through, early: BTreeSet::new() }).await?;
            // A node that does not know the queue yet would confirm jobs and drop them.
            channel.queue_declare(declare.clone()).await?;
            if publishers.len() < CONNECTIONS {
                channel.confirm_select(ConfirmSelectArguments::default()).await?;
                publishers.push(Publisher { channel, published: Mutex::new(0), confirmed });
            } else {
                channel.basic_qos(BasicQosArguments::new(0, 2 * BATCH as u16, false)).await?;
                let (_, deliveries) =
                    channel.basic_consume_rx(BasicConsumeArguments::new(&name, "")).await?;
                consumers.push((channel, Mutex::new(deliveries)));
            }
        }
        Ok(Self { name, control, publishers, consumers, _connections: connections })
    }
}

impl Queue for QuorumQueue {
    type Producer = usize;

    fn producer(&self, number: usize) -> usize {
        number % CONNECTIONS
    }

    async fn push(&self, publisher: &mut usize, jobs: Range<usize>, ledger: &Ledger) -> Result {
        let publisher = &self.publishers[*publisher];
        let mut published = publisher.published.lock().await;
        for job in jobs {
            let durable = BasicProperties::default().with_persistence(true).finish();
            let to = BasicPublishArguments::new("", &self.name);
            publisher.channel.basic_publish(durable, ledger.body(job), to).await?;
            *published += 1;
        }
        let last = *published;
        drop(published);
        publisher.confirmed.clone().wait_for(|through| *through >= last).await?;
        Ok(())
    }

    async fn work(&self, worker: usize, ledger: &Ledger) -> Result {
        let (channel, deliveries) = &self.consumers[worker];
        let mut deliveries = deliveries.lock().await;
        loop {
            let mut next = Some(deliveries.recv().await.ok_or("RabbitMQ ended a consumer")?);
            let (until, mut jobs, mut last) = (Instant::now() + GATHER, Vec::new(), 0);
            while let Some(message) = next.take() {
                jobs.push(ledger.identify(&message.content.unwrap_or_default())?);
                last = message.deliver.ok_or("a delivery has no tag")?.delivery_tag();
                if jobs.len() < BATCH {
                    next = timeout_at(until, deliveries.recv()).await.ok().flatten();
                }
            }
            // AMQP has no answer to an ack, so these jobs count before the ack is durable.
            channel.basic_ack(BasicAckArguments::new(last, true)).await?;
            jobs.into_iter().try_for_each(|job| ledger.finish(job))?;
        }
    }

    async fn delete(&self) -> Result<usize> {
        // The broker counts only ready jobs, so those that it has sent to a consumer are counted here.
        let mut left = 0;
        for (_, deliveries) in &self.consumers {
            left += deliveries.lock().await.len();
        }
        let ready = self.control.queue_delete(QueueDeleteArguments::new(&self.name)).await?;
        Ok(left + ready.ok_or("RabbitMQ did not count the jobs")? as usize)
    }
}

/// Tells producers up to which tag all jobs are durable. After a refusal they wait, and the round fails.
struct Confirms {
    through: watch::Sender<u64>,
    /// Tags that were confirmed before a lower one.
    early: BTreeSet<u64>,
}

#[tonic::async_trait]
impl ChannelCallback for Confirms {
    async fn publish_ack(&mut self, _: &Channel, ack: Ack) {
        self.through.send_modify(|through| {
            if ack.mutiple() {
                *through = ack.delivery_tag().max(*through);
            } else {
                self.early.insert(ack.delivery_tag());
            }
            while self.early.remove(&(*through + 1)) {
                *through += 1;
            }
        });
    }

    async fn publish_nack(&mut self, _: &Channel, _: Nack) {
        eprintln!("RabbitMQ refused a job");
    }

    async fn publish_return(&mut self, _: &Channel, _: Return, _: BasicProperties, _: Vec<u8>) {
        eprintln!("RabbitMQ returned a job");
    }

    async fn close(&mut self, _: &Channel, why: CloseChannel) -> std::result::Result<(), Error> {
        eprintln!("RabbitMQ closed a channel: {why}");
        Ok(())
    }

    async fn cancel(&mut self, _: &Channel, _: Cancel) -> std::result::Result<(), Error> {
        Ok(())
    }

    async fn flow(&mut self, _: &Channel, active: bool) -> std::result::Result<bool, Error> {
        Ok(active)
    }
}

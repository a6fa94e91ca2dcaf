//! Small calls: each client pushes and pops an integer in turn, one call at a time.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use ftqueue::testing::proto::ft_queue_client::FtQueueClient;
use ftqueue::testing::proto::{QCreateRequest, QPopRequest, QPushRequest};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::cluster::Cluster;
use crate::error::Result;
use crate::figures::Figures;
use crate::load::CONNECTIONS;
use crate::network::NODES;

struct Answer {
    replica: usize,
    asked: Instant,
    came: Instant,
}

/// Clients that call until they are dropped.
pub(crate) struct Calls {
    answers: Rc<RefCell<Vec<Answer>>>,
    _clients: JoinSet<()>,
}

impl Calls {
    /// Starts clients at all replicas, and lets them warm up.
    pub(crate) async fn start(cluster: &Cluster<'_>, count: usize) -> Result<Self> {
        let mut services: Vec<_> =
            (0..CONNECTIONS).map(|it| FtQueueClient::new(cluster.connect(it % NODES))).collect();
        let queue_id = services[0].q_create(QCreateRequest::default()).await?.into_inner().queue_id;
        let (answers, mut clients) = (Rc::<RefCell<Vec<_>>>::default(), JoinSet::new());
        for client in 0..count {
            let (mut service, answers) = (services[client % CONNECTIONS].clone(), answers.clone());
            clients.spawn_local(async move {
                for item in 0.. {
                    let asked = Instant::now();
                    // A refused call is repeated, and its time includes that.
                    while match item % 2 {
                        0 => service
                            .q_push(QPushRequest { queue_id, item, request: None })
                            .await
                            .is_err(),
                        _ => service.q_pop(QPopRequest { queue_id, request: None }).await.is_err(),
                    } {
                        sleep(Duration::from_millis(2)).await;
                    }
                    answers.borrow_mut().push(Answer {
                        replica: client % NODES,
                        asked,
                        came: Instant::now(),
                    });
                }
            });
        }
        sleep(Duration::from_millis(100)).await;
        Ok(Self { answers, _clients: clients })
    }

    /// Watches for a time. Returns how long each call took, in ms.
    pub(crate) async fn latencies(&self, time: Duration) -> Figures {
        self.answers.take();
        sleep(time).await;
        Figures(
            self.answers.take().iter().map(|it| (it.came - it.asked).as_secs_f64() * 1e3).collect(),
        )
    }

    pub(crate) fn answered_since(&self, replica: usize, from: Instant) -> bool {
        let answers = self.answers.borrow();
        answers.iter().rev().take_while(|it| it.came > from).any(|it| it.replica == replica)
    }

    /// The longest time since `from` in which a replica gave no answer, in ms.
    pub(crate) fn longest_pause(&self, replica: usize, from: Instant) -> f64 {
        let (mut last, mut longest) = (from, Duration::ZERO);
        for answer in
            self.answers.borrow().iter().filter(|it| it.replica == replica && it.came > from)
        {
            (last, longest) = (answer.came, longest.max(answer.came - last));
        }
        longest.max(last.elapsed()).as_secs_f64() * 1e3
    }
}

//! Requests become operations, answers become responses. Nothing is decided here.

use tonic::{Request, Response, Status};

use crate::model::operation::{Answer, Executed, IntegerOp, Reply, RequestName};
use crate::net::proto::ft_queue_server::FtQueue;
use crate::net::proto::{
    QCreateRequest, QCreateResponse, QDestroyRequest, QDestroyResponse, QIdRequest, QIdResponse,
    QPopRequest, QPopResponse, QPushRequest, QPushResponse, QSizeRequest, QSizeResponse,
    QTopRequest, QTopResponse,
};
use crate::server::api::errors::Failure;
use crate::server::api::executor::{Call, Executor};
use crate::server::api::request::Check;

/// What `QId` answers if no queue has the label.
const NO_QUEUE: i64 = -1;

/// The gRPC service of one replica.
pub(in crate::server::api) struct Service {
    executor: Executor,
}

/// The result of an operation that was not rejected.
struct IntegerReply {
    answer: Answer,
    sequence: u64,
    duplicate: bool,
}

impl Service {
    /// A service that has its operations executed by `executor`.
    pub(in crate::server::api) fn new(executor: Executor) -> Self {
        Self { executor }
    }

    async fn execute(
        &self,
        mut call: Call,
        check: Check,
        action: IntegerOp,
        request: Option<RequestName>,
    ) -> Result<IntegerReply, Status> {
        check.finish().map_err(Failure::Invalid)?;
        call.request = request;
        let executed = self.executor.execute(call, action.into()).await?;
        let Executed { sequence, duplicate, result } = executed;
        match result {
            Ok(Reply::Integer(answer)) => Ok(IntegerReply { answer, sequence, duplicate }),
            Ok(reply) => panic!("{action:?} was answered {reply:?}"),
            Err(rejection) => Err(Failure::Rejected { rejection, sequence, duplicate }.into()),
        }
    }
}

#[tonic::async_trait]
impl FtQueue for Service {
    async fn q_create(
        &self,
        request: Request<QCreateRequest>,
    ) -> Result<Response<QCreateResponse>, Status> {
        let call = Call::of(&request);
        let QCreateRequest { label, request } = request.into_inner();
        let mut check = Check::default();
        let name = check.name(request);
        let action = IntegerOp::Create { label };
        match self.execute(call, check, action, name).await? {
            IntegerReply { answer: Answer::Queue(queue_id), sequence, duplicate } => {
                Ok(Response::new(QCreateResponse { queue_id, sequence, duplicate }))
            }
            done => unanswerable(action, done.answer),
        }
    }

    async fn q_destroy(
        &self,
        request: Request<QDestroyRequest>,
    ) -> Result<Response<QDestroyResponse>, Status> {
        let call = Call::of(&request);
        let QDestroyRequest { queue_id, request } = request.into_inner();
        let mut check = Check::default();
        let action = IntegerOp::Destroy { queue: check.queue(queue_id) };
        let name = check.name(request);
        match self.execute(call, check, action, name).await? {
            IntegerReply { answer: Answer::Destroyed, sequence, duplicate } => {
                Ok(Response::new(QDestroyResponse { sequence, duplicate }))
            }
            done => unanswerable(action, done.answer),
        }
    }

    async fn q_id(&self, request: Request<QIdRequest>) -> Result<Response<QIdResponse>, Status> {
        let call = Call::of(&request);
        let QIdRequest { label } = request.into_inner();
        let action = IntegerOp::Id { label };
        match self.execute(call, Check::default(), action, None).await? {
            IntegerReply { answer: Answer::Label(queue), sequence, .. } => {
                let queue_id = queue.unwrap_or(NO_QUEUE);
                Ok(Response::new(QIdResponse { queue_id, sequence }))
            }
            done => unanswerable(action, done.answer),
        }
    }

    async fn q_push(
        &self,
        request: Request<QPushRequest>,
    ) -> Result<Response<QPushResponse>, Status> {
        let call = Call::of(&request);
        let QPushRequest { queue_id, item, request } = request.into_inner();
        let mut check = Check::default();
        let action = IntegerOp::Push { queue: check.queue(queue_id), item };
        let name = check.name(request);
        match self.execute(call, check, action, name).await? {
            IntegerReply { answer: Answer::Pushed, sequence, duplicate } => {
                Ok(Response::new(QPushResponse { sequence, duplicate }))
            }
            done => unanswerable(action, done.answer),
        }
    }

    async fn q_pop(&self, request: Request<QPopRequest>) -> Result<Response<QPopResponse>, Status> {
        let call = Call::of(&request);
        let QPopRequest { queue_id, request } = request.into_inner();
        let mut check = Check::default();
        let action = IntegerOp::Pop { queue: check.queue(queue_id) };
        let name = check.name(request);
        match self.execute(call, check, action, name).await? {
            IntegerReply { answer: Answer::Item(item), sequence, duplicate } => {
                let empty = item.is_none();
                Ok(Response::new(QPopResponse { item, empty, sequence, duplicate }))
            }
            done => unanswerable(action, done.answer),
        }
    }

    async fn q_top(&self, request: Request<QTopRequest>) -> Result<Response<QTopResponse>, Status> {
        let call = Call::of(&request);
        let QTopRequest { queue_id } = request.into_inner();
        let mut check = Check::default();
        let action = IntegerOp::Top { queue: check.queue(queue_id) };
        match self.execute(call, check, action, None).await? {
            IntegerReply { answer: Answer::Item(item), sequence, .. } => {
                let empty = item.is_none();
                Ok(Response::new(QTopResponse { item, empty, sequence }))
            }
            done => unanswerable(action, done.answer),
        }
    }

    async fn q_size(
        &self,
        request: Request<QSizeRequest>,
    ) -> Result<Response<QSizeResponse>, Status> {
        let call = Call::of(&request);
        let QSizeRequest { queue_id } = request.into_inner();
        let mut check = Check::default();
        let action = IntegerOp::Size { queue: check.queue(queue_id) };
        match self.execute(call, check, action, None).await? {
            IntegerReply { answer: Answer::Size(size), sequence, .. } => {
                Ok(Response::new(QSizeResponse { size: Some(size), sequence }))
            }
            done => unanswerable(action, done.answer),
        }
    }
}

/// The state machine answers each action with its own kind of answer.
fn unanswerable(action: IntegerOp, answer: Answer) -> ! {
    panic!("{action:?} was answered {answer:?}")
}

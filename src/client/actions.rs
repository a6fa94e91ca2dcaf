//! The seven calls of `FTQueue`: actions become requests, and responses become answers.

use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;

use super::ask::{Ask, on_the_wire};
use super::failure::changes_state;
use super::link::{Link, decode};
use super::{Answered, Failure};
use crate::model::operation::{Answer, IntegerOp, QueueId, RequestName};
use crate::net::proto::{
    QCreateRequest, QCreateResponse, QDestroyRequest, QDestroyResponse, QIdRequest, QIdResponse,
    QPopRequest, QPopResponse, QPushRequest, QPushResponse, QSizeRequest, QSizeResponse,
    QTopRequest, QTopResponse,
};

impl Ask for IntegerOp {
    type Answer = Answer;

    fn is_named(&self) -> bool {
        changes_state(*self)
    }

    async fn send(
        &self,
        link: Link,
        name: Option<&RequestName>,
        timeout: Duration,
    ) -> Result<Answered, Failure> {
        let (path, request) = request(*self, name);
        answer(*self, link.unary(path, request, timeout).await?)
    }
}

/// The path and the bytes of a request. Reads have no name.
fn request(action: IntegerOp, name: Option<&RequestName>) -> (&'static str, Vec<u8>) {
    let request = name.map(on_the_wire);
    match action {
        IntegerOp::Create { label } => {
            ("/ftqueue.v1.FTQueue/QCreate", QCreateRequest { label, request }.encode_to_vec())
        }
        IntegerOp::Destroy { queue: queue_id } => {
            ("/ftqueue.v1.FTQueue/QDestroy", QDestroyRequest { queue_id, request }.encode_to_vec())
        }
        IntegerOp::Id { label } => {
            ("/ftqueue.v1.FTQueue/QId", QIdRequest { label }.encode_to_vec())
        }
        IntegerOp::Push { queue: queue_id, item } => {
            ("/ftqueue.v1.FTQueue/QPush", QPushRequest { queue_id, item, request }.encode_to_vec())
        }
        IntegerOp::Pop { queue: queue_id } => {
            ("/ftqueue.v1.FTQueue/QPop", QPopRequest { queue_id, request }.encode_to_vec())
        }
        IntegerOp::Top { queue: queue_id } => {
            ("/ftqueue.v1.FTQueue/QTop", QTopRequest { queue_id }.encode_to_vec())
        }
        IntegerOp::Size { queue: queue_id } => {
            ("/ftqueue.v1.FTQueue/QSize", QSizeRequest { queue_id }.encode_to_vec())
        }
    }
}

fn answer(action: IntegerOp, response: Bytes) -> Result<Answered, Failure> {
    let (answer, sequence, duplicate) = match action {
        IntegerOp::Create { .. } => {
            let QCreateResponse { queue_id, sequence, duplicate } = decode(response)?;
            (Answer::Queue(queue_id), sequence, duplicate)
        }
        IntegerOp::Destroy { .. } => {
            let QDestroyResponse { sequence, duplicate } = decode(response)?;
            (Answer::Destroyed, sequence, duplicate)
        }
        IntegerOp::Id { .. } => {
            let QIdResponse { queue_id, sequence } = decode(response)?;
            (Answer::Label(labelled(queue_id)), sequence, false)
        }
        IntegerOp::Push { .. } => {
            let QPushResponse { sequence, duplicate } = decode(response)?;
            (Answer::Pushed, sequence, duplicate)
        }
        IntegerOp::Pop { .. } => {
            let response: QPopResponse = decode(response)?;
            (item(response.item, response.empty)?, response.sequence, response.duplicate)
        }
        IntegerOp::Top { .. } => {
            let response: QTopResponse = decode(response)?;
            (item(response.item, response.empty)?, response.sequence, false)
        }
        IntegerOp::Size { .. } => {
            let response: QSizeResponse = decode(response)?;
            (size(response.size)?, response.sequence, false)
        }
    };
    sensible(Answered { answer, sequence, duplicate })
}

fn labelled(queue_id: i64) -> Option<QueueId> {
    (queue_id != -1).then_some(queue_id)
}

fn item(item: Option<i64>, empty: bool) -> Result<Answer, Failure> {
    if item.is_none() == empty {
        Ok(Answer::Item(item))
    } else {
        Err(Failure::bad_answer("the answer has an item and `empty`, or neither"))
    }
}

fn size(size: Option<u64>) -> Result<Answer, Failure> {
    size.map(Answer::Size).ok_or_else(|| Failure::bad_answer("the answer has no size"))
}

/// Returns the answer if it is plausible.
fn sensible(answered: Answered) -> Result<Answered, Failure> {
    let queue_is_good = match answered.answer {
        Answer::Queue(queue) | Answer::Label(Some(queue)) => queue > 0,
        _ => true,
    };
    if answered.sequence == 0 || !queue_is_good {
        return Err(Failure::bad_answer(&format!("the answer makes no sense: {answered:?}")));
    }
    Ok(answered)
}

//! Calls that the peer rejects unprocessed, with raw HTTP/2 frames: no gRPC server can be made to send them.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use super::*;
use crate::client::asking::Asking;
use crate::client::replica::Replica;

const SETTINGS: &[u8] = &[0, 0, 0, 4, 0, 0, 0, 0, 0];
const HEADERS: u8 = 1;
/// What a client sends before its first frame, in bytes.
const PREFACE: usize = 24;

/// RST_STREAM of the first call.
fn reset(code: u8) -> Vec<u8> {
    [&[0, 0, 4, 3, 0, 0, 0, 0, 1][..], &[0, 0, 0, code]].concat()
}

/// GOAWAY: the other end processed, or will, the streams up to `last`.
fn go_away(last: u8, code: u8) -> Vec<u8> {
    [&[0, 0, 8, 7, 0, 0, 0, 0, 0][..], &[0, 0, 0, last], &[0, 0, 0, code]].concat()
}

/// What becomes of a call that is answered by this frame, and the end of the connection.
async fn answered_by(frame: Vec<u8>) -> Failure {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let replica =
        Arc::new(Replica::new(Endpoint::from(address).into(), address, Default::default()));
    let answer = async {
        let mut caller = listener.accept().await.unwrap().0;
        caller.write_all(SETTINGS).await.unwrap();
        until_headers(&mut caller).await;
        caller.write_all(&frame).await.unwrap();
        caller.shutdown().await.unwrap();
        // Closing with unread data would reset the connection, and discard the frame.
        caller
    };
    let call = async {
        let connected = replica.connect().await.unwrap();
        connected.call(&Asking::new(PUSH), None, TIMEOUT).await.unwrap_err()
    };
    tokio::join!(call, answer).0
}

async fn until_headers(caller: &mut TcpStream) {
    caller.read_exact(&mut [0; PREFACE]).await.unwrap();
    loop {
        let mut head = [0; 9];
        caller.read_exact(&mut head).await.unwrap();
        let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        caller.read_exact(&mut vec![0; length as usize]).await.unwrap();
        if head[3] == HEADERS {
            return;
        }
    }
}

#[tokio::test]
async fn a_call_that_was_given_back_unprocessed_is_not_executed() {
    let (no_error, internal_error, refused_stream, enhance_your_calm) = (0, 2, 7, 11);
    for (frame, outcome) in [
        (reset(refused_stream), Outcome::NotExecuted),
        (reset(internal_error), Outcome::Unknown),
        (go_away(0, no_error), Outcome::NotExecuted),
        (go_away(0, enhance_your_calm), Outcome::NotExecuted),
        (go_away(1, no_error), Outcome::Unknown),
        (go_away(1, enhance_your_calm), Outcome::Unknown),
    ] {
        let failure = answered_by(frame.clone()).await;
        assert_eq!(failure.outcome, outcome, "{frame:?}: {failure:?}");
        assert!(failure.allows_retry(), "{frame:?}: {failure:?}");
    }
}

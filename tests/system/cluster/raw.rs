//! HTTP/2 by hand: frames that no library would send.

use std::net::SocketAddr;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::cluster::LIMIT;

pub(crate) const DATA: u8 = 0;
pub(crate) const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
pub(crate) const SETTINGS: u8 = 4;
pub(crate) const PING: u8 = 6;
const GOAWAY: u8 = 7;
pub(crate) const CONTINUATION: u8 = 9;

pub(crate) const END_STREAM: u8 = 1;
pub(crate) const END_HEADERS: u8 = 4;

/// The reason of a GOAWAY: the peer does too much of something.
const ENHANCE_YOUR_CALM: u32 = 11;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// A frame (RFC 9113, section 4.1).
pub(crate) fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    let mut frame = length[1..].to_vec();
    frame.extend([kind, flags]);
    frame.extend(stream.to_be_bytes());
    frame.extend(payload);
    frame
}

/// The whole frames at the beginning of these bytes: their kinds and payloads.
pub(crate) fn frames(mut bytes: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    std::iter::from_fn(move || {
        let (head, rest) = bytes.split_at_checked(9)?;
        let length = u32::from_be_bytes([0, head[0], head[1], head[2]]);
        let (payload, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
        bytes = rest;
        Some((head[3], payload))
    })
}

/// The header block of a call of `QId` (RFC 7541: the static table, and literals that are not indexed).
pub(crate) fn call_headers() -> Vec<u8> {
    const POST: u8 = 0x83;
    const HTTP: u8 = 0x86;
    let mut block = vec![POST, HTTP];
    // :path and :authority, whose names are 4 and 1 in the static table; content-type, which is 31.
    for (name, value) in [
        (&[0x04][..], "/ftqueue.v1.FTQueue/QId"),
        (&[0x01], "localhost"),
        (&[0x0f, 0x10], "application/grpc"),
    ] {
        block.extend(name);
        block.push(u8::try_from(value.len()).unwrap());
        block.extend(value.as_bytes());
    }
    block.extend(b"\x00\x02te\x08trailers");
    // As long as a call can last, so that one that is never finished keeps its place.
    block.extend(b"\x00\x0cgrpc-timeout\x021M");
    block
}

/// A message as gRPC frames it: whether it is compressed, the length that it claims, its bytes.
pub(crate) fn message(compressed: u8, length: u32, bytes: &[u8]) -> Vec<u8> {
    [&[compressed][..], &length.to_be_bytes(), bytes].concat()
}

/// The stream of a client's call, by its number from 0.
fn stream_of(call: u32) -> u32 {
    2 * call + 1
}

/// The headers of a call of `QId`, as a frame, and nothing more of it.
pub(crate) fn begin_call(number: u32) -> Vec<u8> {
    frame(HEADERS, END_HEADERS, stream_of(number), &call_headers())
}

/// A call with nothing in it, as frames.
pub(crate) fn empty_call(number: u32) -> Vec<u8> {
    let body = frame(DATA, END_STREAM, stream_of(number), &message(0, 0, &[]));
    [begin_call(number), body].concat()
}

/// The same, with its end in a frame of its own, as some clients send it.
pub(crate) fn call_in_pieces(number: u32) -> Vec<u8> {
    let message = frame(DATA, 0, stream_of(number), &message(0, 0, &[]));
    let end = frame(DATA, END_STREAM, stream_of(number), &[]);
    [begin_call(number), message, end].concat()
}

/// The frame by which a caller gives up a call.
pub(crate) fn cancel(number: u32) -> Vec<u8> {
    const CANCEL: u32 = 8;
    frame(RST_STREAM, 0, stream_of(number), &CANCEL.to_be_bytes())
}

/// Reads until the server has sent a frame like this; panics when it closes the connection before, or takes too long.
pub(crate) async fn read_until(stream: &mut TcpStream, wanted: impl Fn(u8, &[u8]) -> bool) {
    let mut said = Vec::new();
    while !frames(&said).any(|(kind, payload)| wanted(kind, payload)) {
        let read = tokio::time::timeout(LIMIT, stream.read_buf(&mut said)).await;
        assert!(read.expect("no answer").unwrap() > 0, "closed without an answer: {said:?}");
    }
}

/// Waits until the server has come to all that was sent, which it says by answering a ping.
pub(crate) async fn ping(stream: &mut TcpStream) {
    const PAYLOAD: &[u8; 8] = b"the last";
    stream.write_all(&frame(PING, 0, 0, PAYLOAD)).await.expect("the connection is closed");
    read_until(stream, |kind, payload| kind == PING && payload == PAYLOAD).await;
}

/// A connection that has begun: preface and settings are sent. A window of 0 lets the server answer nothing.
pub(crate) async fn begin(address: SocketAddr, window: Option<u32>) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let mut settings = Vec::new();
    if let Some(window) = window {
        settings.extend([0, 4]);
        settings.extend(window.to_be_bytes());
    }
    let beginning = [PREFACE, &frame(SETTINGS, 0, 0, &settings)].concat();
    stream.write_all(&beginning).await.unwrap();
    stream
}

/// Sends and reads until the server closes; panics when it never does, or says that it does for another reason than too
/// much of a thing (its last words may be lost on the way).
pub(crate) async fn until_closed(stream: TcpStream, bytes: impl Fn(u32) -> Vec<u8>) {
    let (mut reader, mut writer) = stream.into_split();
    let write = async {
        // A server that has closed makes the writing fail.
        for turn in 0.. {
            if writer.write_all(&bytes(turn)).await.is_err() {
                break;
            }
        }
    };
    let mut said = Vec::new();
    let both = async {
        let ended = tokio::select! {
            () = write => false,
            _ = reader.read_to_end(&mut said) => true,
        };
        if !ended {
            // What it said before is still there to be read; then comes the end, or that the connection was reset.
            drop(reader.read_to_end(&mut said).await);
        }
    };
    tokio::time::timeout(LIMIT, both).await.expect("the server never cuts this off");
    for (kind, payload) in frames(&said) {
        if kind == GOAWAY {
            assert_eq!(payload[4..8], ENHANCE_YOUR_CALM.to_be_bytes(), "{payload:?}");
        }
    }
}

//! A TCP transfer that competes with the ring for the link of node 0.

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

use crate::error::Result;
use crate::network::{Network, in_zone};

/// Sends from node 0 to node 1 for a time. Returns the MB a second that arrived.
pub(crate) async fn transfer(time: Duration) -> Result<f64> {
    let listener = in_zone(1, TcpSocket::new_v4)?;
    listener.bind((Network::Zones.address(1), 0).into())?;
    let listener = listener.listen(1)?;
    let connecting = in_zone(0, TcpSocket::new_v4)?.connect(listener.local_addr()?);
    let (mut sender, (mut receiver, _)) = tokio::try_join!(connecting, listener.accept())?;
    // What is unsent at the end must not disturb the next measurement.
    sender.set_zero_linger()?;
    let (zeros, mut buffer, mut arrived) = (vec![0; 1 << 16], vec![0; 1 << 16], 0);
    let mut end = std::pin::pin!(tokio::time::sleep(time));
    loop {
        tokio::select! {
            written = sender.write(&zeros) => written.map(drop)?,
            read = receiver.read(&mut buffer) => arrived += read?,
            () = &mut end => return Ok(arrived as f64 / 1e6 / time.as_secs_f64()),
        }
    }
}

//! Unary gRPC calls over one HTTP/2 connection.

use bytes::{BufMut, Bytes, BytesMut};
use h2::client::{self, SendRequest};
use http::Request;
use std::error::Error;
use std::net::SocketAddr;
use tokio::net::TcpStream;
use tokio::task::spawn_local;

/// Length of the prefix of a message: a compression flag and the message's length.
const PREFIX_BYTES: usize = 5;

/// A handle to a connection, which several clients can share.
#[derive(Clone)]
pub struct Channel {
    send: SendRequest<Bytes>,
    address: SocketAddr,
}

impl Channel {
    pub async fn open(address: SocketAddr) -> Result<Channel, Box<dyn Error>> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (send, connection) = client::handshake(stream).await?;
        // This task ends when all handles to the connection are dropped.
        spawn_local(connection);
        Ok(Channel { send, address })
    }

    /// Calls a method, such as `etcdserverpb.KV/Txn`, and returns its response.
    pub async fn call(&mut self, method: &str, message: &[u8]) -> Result<Bytes, Box<dyn Error>> {
        let request = Request::post(format!("http://{}/{method}", self.address))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?;
        let mut body = BytesMut::with_capacity(PREFIX_BYTES + message.len());
        body.put_u8(0);
        body.put_u32(u32::try_from(message.len())?);
        body.put_slice(message);
        std::future::poll_fn(|context| self.send.poll_ready(context)).await?;
        let (response, mut stream) = self.send.send_request(request, false)?;
        stream.send_data(body.freeze(), true)?;
        let mut answer = response.await?.into_body();
        let mut received = BytesMut::new();
        while let Some(data) = answer.data().await {
            let data = data?;
            answer.flow_control().release_capacity(data.len())?;
            received.extend_from_slice(&data);
        }
        let trailers = answer.trailers().await?.unwrap_or_default();
        if trailers.get("grpc-status").is_some_and(|status| status != "0")
            || received.len() < PREFIX_BYTES
        {
            return Err(format!("{method}: {trailers:?}").into());
        }
        Ok(received.split_off(PREFIX_BYTES).freeze())
    }
}

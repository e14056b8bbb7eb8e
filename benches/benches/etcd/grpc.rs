//! Unary gRPC calls, and the fields of etcd's v3 API that the benchmark uses.

use crate::Result;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use h2::RecvStream;
use h2::client::SendRequest;
use http::{HeaderMap, Request};
use prost::Message;
use std::net::SocketAddr;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

pub(crate) const CONTENT_TYPE: &str = "application/grpc";
/// The number of distinct keys.
const KEYS: usize = 1024;
const VALUE: &[u8] = &[7; 256];
/// A message is preceded by a compression flag and its length.
const PREFIX_LEN: usize = 5;

#[derive(Message)]
pub(crate) struct PutRequest {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) key: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) value: Bytes,
}

#[derive(Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}

#[derive(Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

/// Encodes the body of a request or response.
pub(crate) fn encode(message: &impl Message) -> Result<Bytes> {
    let mut body = BytesMut::with_capacity(PREFIX_LEN + message.encoded_len());
    body.put_u8(0);
    body.put_u32(message.encoded_len().try_into()?);
    message.encode(&mut body)?;
    Ok(body.freeze())
}

/// Decodes the body of a request or response.
pub(crate) fn decode<M: Message + Default>(mut body: Bytes) -> Result<M> {
    if body.len() < PREFIX_LEN || body.get_u8() != 0 || body.get_u32() as usize != body.len() {
        return Err("expected one uncompressed gRPC message".into());
    }
    Ok(M::decode(body)?)
}

pub(crate) async fn read_body(stream: &mut RecvStream) -> Result<Bytes> {
    let mut body = BytesMut::new();
    while let Some(chunk) = stream.data().await.transpose()? {
        stream.flow_control().release_capacity(chunk.len())?;
        body.put(chunk);
    }
    Ok(body.freeze())
}

fn check_status(headers: &HeaderMap) -> Result<()> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or("none");
    match text("grpc-status") {
        "0" => Ok(()),
        status => Err(format!("gRPC status {status}, message: {}", text("grpc-message")).into()),
    }
}

/// A connection to one member. Clones share it.
#[derive(Clone)]
pub(crate) struct Client {
    address: SocketAddr,
    sender: SendRequest<Bytes>,
}

impl Client {
    pub(crate) async fn connect(address: SocketAddr, tls: &TlsConnector) -> Result<Client> {
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        let (sender, connection) = h2::client::handshake(tls.connect(address.ip().into(), socket).await?).await?;
        // If the connection fails, its calls report the error.
        tokio::spawn(connection);
        Ok(Client { address, sender })
    }

    /// Writes the key that `number` selects, and waits for the acknowledgement.
    pub(crate) async fn put(&self, number: usize) -> Result<()> {
        let request = PutRequest { key: format!("{:08}", number % KEYS).into(), value: Bytes::from_static(VALUE) };
        self.call("KV/Put", &request).await
    }

    /// Asks an etcd member whether it is the leader.
    pub(crate) async fn is_leader(&self) -> Result<bool> {
        let status: StatusResponse = self.call("Maintenance/Status", &()).await?;
        Ok(status.header.is_some_and(|header| header.member_id == status.leader))
    }

    async fn call<M: Message + Default>(&self, method: &str, message: &impl Message) -> Result<M> {
        let request = Request::post(format!("https://{}/etcdserverpb.{method}", self.address))
            .header("content-type", CONTENT_TYPE)
            .header("te", "trailers")
            .body(())?;
        let (response, mut outgoing) = self.sender.clone().ready().await?.send_request(request, false)?;
        outgoing.send_data(encode(message)?, true)?;
        let (head, mut incoming) = response.await?.into_parts();
        let body = read_body(&mut incoming).await?;
        // A response without a body may have its status in the headers.
        check_status(&incoming.trailers().await?.unwrap_or(head.headers))?;
        decode(body)
    }
}

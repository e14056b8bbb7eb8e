//! The process of a fleet member. It serves etcd's `Put` call from a replicated map.

use crate::cluster::NAMES;
use crate::grpc::{self, PutRequest};
use crate::{Result, tls};
use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use harness_fleet::{Config, ExactlyOne, Fleet, Map};
use http::{HeaderMap, HeaderValue, Response};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::UNIX_EPOCH;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

/// Lines of the log, followed by the microseconds since the epoch.
pub(crate) const LEASE_HELD: &str = "lease held at";
pub(crate) const LEASE_LOST: &str = "lease lost at";

const STATUS_OK: HeaderValue = HeaderValue::from_static("0");
const STATUS_UNAVAILABLE: HeaderValue = HeaderValue::from_static("14");

#[derive(clap::Args)]
#[group(skip)]
pub(crate) struct Options {
    name: String,
    /// The cluster's directory.
    directory: PathBuf,
    /// The address for clients.
    listen: SocketAddr,
    /// The addresses of all members.
    peers: Vec<SocketAddr>,
    /// Hold a lease, and log when it begins and ends.
    #[arg(long)]
    lease: bool,
}

/// Runs until the process is killed.
pub(crate) async fn run(options: Options) -> Result<()> {
    let listener = TcpListener::bind(options.listen).await?;
    let acceptor = tls::acceptor(&options.directory)?;
    let config = Config::new(&options.name)
        .members(NAMES.into_iter().zip(options.peers))
        .secret(std::fs::read(options.directory.join(tls::KEY))?)
        .state_dir(options.directory.join(&options.name))
        .log(|line| eprintln!("{line}"));
    let fleet = Fleet::join(config).await?;
    let map = fleet.map("bench");
    if options.lease {
        tokio::spawn(hold_lease(fleet.exactly_one("bench")));
    }
    loop {
        let (socket, _) = listener.accept().await?;
        // An error closes the connection or resets the stream, which the client reports.
        tokio::spawn(serve(socket, acceptor.clone(), map.clone()));
    }
}

async fn hold_lease(mut election: ExactlyOne) {
    let log = |what: &str| eprintln!("{what} {}", UNIX_EPOCH.elapsed().unwrap_or_default().as_micros());
    while let Some(turn) = election.turn().await {
        log(LEASE_HELD);
        turn.until_lost().await;
        log(LEASE_LOST);
    }
}

async fn serve(socket: TcpStream, acceptor: TlsAcceptor, map: Map) -> Result<()> {
    socket.set_nodelay(true)?;
    let mut connection = h2::server::handshake(acceptor.accept(socket).await?).await?;
    while let Some((request, responder)) = connection.accept().await.transpose()? {
        tokio::spawn(put(request.into_body(), responder, map.clone()));
    }
    Ok(())
}

async fn put(mut incoming: RecvStream, mut responder: SendResponse<Bytes>, map: Map) -> Result<()> {
    let request: PutRequest = grpc::decode(grpc::read_body(&mut incoming).await?)?;
    let outcome = map.put(request.key, request.value).await;
    let response = Response::builder().header("content-type", grpc::CONTENT_TYPE).body(())?;
    let mut outgoing = responder.send_response(response, false)?;
    let mut trailers = HeaderMap::new();
    if let Err(error) = outcome {
        trailers.insert("grpc-status", STATUS_UNAVAILABLE);
        trailers.insert("grpc-message", error.to_string().try_into()?);
    } else {
        outgoing.send_data(grpc::encode(&())?, false)?;
        trailers.insert("grpc-status", STATUS_OK);
    }
    Ok(outgoing.send_trailers(trailers)?)
}

//! The peer: `openraft` with everything in memory. Its members talk over TCP, and the leader pipelines its appends, as
//! its documentation recommends for throughput.

use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendResult, VoteRequest, VoteResponse,
};
use openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::type_config::alias::{EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf};
use openraft::{
    BasicNode, Config, EntryPayload, LogState, RaftLogReader, RaftSnapshotBuilder, SnapshotMeta, StoredMembership,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::RangeBounds;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::{fmt, io};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// What is to be replicated.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Command(pub(crate) Bytes);

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

openraft::declare_raft_types!(
    /// Commands are bytes, answers are the number of commands so far.
    pub(crate) Types: D = Command, R = u64
);

type Raft = openraft::Raft<Types, Machine>;
type Snapshot = SnapshotOf<Types, Vec<u8>>;

// The log.

#[derive(Default)]
struct Kept {
    entries: BTreeMap<u64, EntryOf<Types>>,
    purged: Option<LogIdOf<Types>>,
    vote: Option<VoteOf<Types>>,
}

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Kept>>);

impl Log {
    fn look<T>(&self, look: impl FnOnce(&mut Kept) -> T) -> T {
        look(&mut self.0.lock().expect("nobody panics here"))
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<RB: RangeBounds<u64>>(&mut self, range: RB) -> io::Result<Vec<EntryOf<Types>>> {
        Ok(self.look(|kept| kept.entries.range(range).map(|(_, entry)| entry.clone()).collect()))
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.look(|kept| kept.vote))
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Log;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(self.look(|kept| {
            let last = kept.entries.last_key_value().map(|(_, entry)| entry.log_id).or(kept.purged);
            LogState { last_purged_log_id: kept.purged, last_log_id: last }
        }))
    }

    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.look(|kept| kept.vote = Some(*vote));
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, written: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>>,
    {
        self.look(|kept| kept.entries.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry))));
        written.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.look(|kept| drop(kept.entries.split_off(&last.map_or(0, |last| last.index + 1))));
        Ok(())
    }

    async fn purge(&mut self, to: LogIdOf<Types>) -> io::Result<()> {
        self.look(|kept| {
            kept.purged = Some(to);
            kept.entries = kept.entries.split_off(&(to.index + 1));
        });
        Ok(())
    }
}

// The state machine.

/// Counts commands, and keeps the last one.
#[derive(Clone, Default)]
pub(crate) struct Machine {
    applied: Option<LogIdOf<Types>>,
    membership: StoredMembershipOf<Types>,
    count: u64,
    last: Bytes,
}

impl Machine {
    fn snapshot(&self) -> Snapshot {
        let meta = SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() };
        Snapshot { meta, snapshot: postcard::to_vec(&(self.count, &self.last)).expect("plain data") }
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        Ok(self.snapshot())
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Machine;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            self.applied = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(command) => (self.count, self.last) = (self.count + 1, command.0),
                EntryPayload::Membership(members) => {
                    self.membership = StoredMembership::new(Some(entry.log_id), members);
                }
            }
            if let Some(responder) = responder {
                responder.send(self.count);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Machine {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, snapshot: Vec<u8>) -> io::Result<()> {
        (self.count, self.last) = postcard::from_bytes(&snapshot).expect("made above");
        (self.applied, self.membership) = (meta.last_log_id, meta.last_membership.clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.applied.is_some().then(|| self.snapshot()))
    }
}

// The network.

/// The first frame on a connection.
#[derive(Serialize, Deserialize)]
enum Question {
    /// Any number of append requests follow, and are answered in order.
    Append,
    Vote(VoteRequest<Types>),
    Install(VoteOf<Types>, SnapshotMetaOf<Types>, Vec<u8>),
}

type Reader = BufReader<OwnedReadHalf>;
type Connection = (Reader, OwnedWriteHalf);

fn split(stream: TcpStream) -> io::Result<Connection> {
    stream.set_nodelay(true)?;
    let (reader, writer) = stream.into_split();
    Ok((BufReader::with_capacity(1 << 16, reader), writer))
}

async fn write(writer: &mut OwnedWriteHalf, value: &impl Serialize) -> io::Result<()> {
    // The length and the content go in one packet.
    let mut frame = vec![0; 4];
    postcard::to_extend(value, &mut frame).map_err(io::Error::other)?;
    let length = u32::try_from(frame.len() - 4).map_err(io::Error::other)?;
    frame[..4].copy_from_slice(&length.to_le_bytes());
    writer.write_all(&frame).await
}

async fn read<T: DeserializeOwned>(reader: &mut Reader) -> io::Result<T> {
    let length = reader.read_u32_le().await?;
    let mut frame = vec![0; length as usize];
    reader.read_exact(&mut frame).await?;
    postcard::from_bytes(&frame).map_err(io::Error::other)
}

/// Serves one connection. An error closes it, so the caller finds this member unreachable.
async fn answer(raft: Raft, stream: TcpStream) -> io::Result<()> {
    let (mut reader, mut writer) = split(stream)?;
    match read(&mut reader).await? {
        Question::Append => {
            let requests = stream::unfold(reader, |mut reader| async { Some((read(&mut reader).await.ok()?, reader)) });
            let mut results = pin!(raft.stream_append(requests));
            while let Some(result) = results.try_next().await.map_err(io::Error::other)? {
                let result: StreamAppendResult<Types> = result.map_err(Into::into);
                write(&mut writer, &result).await?;
            }
            Ok(())
        }
        Question::Vote(request) => write(&mut writer, &raft.vote(request).await.map_err(io::Error::other)?).await,
        Question::Install(vote, meta, snapshot) => {
            let response = raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await;
            write(&mut writer, &response.map_err(io::Error::other)?).await
        }
    }
}

struct Network;

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, _: u64, node: &BasicNode) -> Peer {
        Peer { address: node.addr.clone(), idle: None }
    }
}

/// A client of one member. It has no timeouts, because no member fails in this benchmark.
struct Peer {
    address: String,
    /// The connection for appends, while no stream uses it.
    idle: Option<Connection>,
}

type Asked<T> = Result<T, RPCError<Types>>;

fn failed(error: io::Error) -> RPCError<Types> {
    Unreachable::new(&error).into()
}

impl Peer {
    async fn connect(&self, question: Question) -> io::Result<Connection> {
        let (reader, mut writer) = split(TcpStream::connect(&self.address).await?)?;
        write(&mut writer, &question).await?;
        Ok((reader, writer))
    }

    async fn ask<T: DeserializeOwned>(&self, question: Question) -> Asked<T> {
        let (mut reader, _writer) = self.connect(question).await.map_err(failed)?;
        read(&mut reader).await.map_err(failed)
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = Vec<u8>;

    async fn append_entries(&mut self, _: AppendEntriesRequest<Types>, _: RPCOption) -> Asked<AppendResult<Types>> {
        unreachable!("only the default `stream_append` calls this")
    }

    fn stream_append<'s, S>(
        &'s mut self,
        mut requests: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Asked<BoxStream<'s, Asked<AppendResult<Types>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        Box::pin(async move {
            let (reader, mut writer) = match self.idle.take() {
                Some(connection) => connection,
                None => self.connect(Question::Append).await.map_err(failed)?,
            };
            // A task sends the requests without waiting for answers. Dropping the set aborts it.
            let (sent, unanswered) = mpsc::unbounded_channel();
            let mut sender = JoinSet::new();
            sender.spawn(async move {
                while let Some(request) = requests.next().await {
                    write(&mut writer, &request).await?;
                    sent.send(()).map_err(io::Error::other)?;
                }
                io::Result::Ok(writer)
            });
            let state = (self, reader, unanswered, sender);
            let results = stream::try_unfold(state, |(peer, mut reader, mut unanswered, mut sender)| async move {
                if unanswered.recv().await.is_none() {
                    // Every request is answered, so the next stream can use the connection.
                    peer.idle = Some((reader, sender.join_next().await.expect("spawned above")??));
                    return Ok(None);
                }
                let result: StreamAppendResult<Types> = read(&mut reader).await?;
                Ok(Some((result.map_err(Into::into), (peer, reader, unanswered, sender))))
            });
            Ok(results.map_err(failed).boxed())
        })
    }

    async fn vote(&mut self, request: VoteRequest<Types>, _: RPCOption) -> Asked<VoteResponse<Types>> {
        self.ask(Question::Vote(request)).await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: Snapshot,
        _: impl Future<Output = ReplicationClosed>,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        Ok(self.ask(Question::Install(vote, snapshot.meta, snapshot.snapshot)).await?)
    }
}

// The cluster.

/// Three members on loopback, the leader first.
pub(crate) async fn three() -> Vec<Raft> {
    // Its defaults, but with the fleet's timeouts, so that a busy machine does not cause an election.
    let config =
        Config { heartbeat_interval: 100, election_timeout_min: 500, election_timeout_max: 1000, ..Config::default() };
    let config = Arc::new(config.validate().expect("valid"));
    let (mut members, mut nodes) = (Vec::new(), BTreeMap::new());
    for id in 1..=3 {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        nodes.insert(id, BasicNode::new(listener.local_addr().expect("bound").to_string()));
        let raft = Raft::new(id, config.clone(), Network, Log::default(), Machine::default()).await.expect("starts");
        members.push(raft.clone());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(answer(raft.clone(), stream));
            }
        });
    }
    members[0].initialize(nodes).await.expect("a new cluster");
    let wait = members[0].wait(None);
    let found = wait.metrics(|metrics| metrics.current_leader.is_some(), "a leader").await;
    let leader = found.expect("is found").current_leader;
    members.sort_by_key(|member| Some(*member.node_id()) != leader);
    // A new leader refuses writes until a majority has acknowledged it.
    let wait = members[0].wait(None);
    wait.metrics(|metrics| metrics.last_quorum_acked.is_some(), "a lease").await.expect("is granted");
    members
}

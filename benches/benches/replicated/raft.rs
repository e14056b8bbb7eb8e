//! The peer: `openraft` with everything in memory, its members joined by one TCP connection each way, as its users run
//! it.

use bytes::Bytes;
use openraft::error::{InstallSnapshotError, RPCError, RaftError, Unreachable};
use openraft::network::{RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
    VoteResponse,
};
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine, Snapshot};
use openraft::{
    BasicNode, Config, Entry, EntryPayload, LogId, LogState, OptionalSend, Raft, RaftLogReader, RaftSnapshotBuilder,
    SnapshotMeta, StorageError, StoredMembership, Vote,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::{self, Cursor};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// What is to be replicated.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Command(pub(crate) Bytes);

openraft::declare_raft_types!(
    /// Commands are bytes, answers are the number of commands so far.
    pub(crate) Types: D = Command, R = u64
);

type Stored<T> = Result<T, StorageError<u64>>;

// ----
// log ---------------------------------------------------------------------------------------------------------------

#[derive(Default)]
struct Kept {
    entries: BTreeMap<u64, Entry<Types>>,
    purged: Option<LogId<u64>>,
    vote: Option<Vote<u64>>,
}

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Kept>>);

impl Log {
    fn look<T>(&self, look: impl FnOnce(&mut Kept) -> T) -> T {
        look(&mut self.0.lock().expect("nobody panics here"))
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Stored<Vec<Entry<Types>>> {
        Ok(self.look(|kept| kept.entries.range(range).map(|(_, entry)| entry.clone()).collect()))
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Log;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        Ok(self.look(|kept| {
            let last = kept.entries.last_key_value().map(|(_, entry)| entry.log_id).or(kept.purged);
            LogState { last_purged_log_id: kept.purged, last_log_id: last }
        }))
    }

    async fn get_log_reader(&mut self) -> Log {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        self.look(|kept| kept.vote = Some(*vote));
        Ok(())
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(self.look(|kept| kept.vote))
    }

    async fn append<I>(&mut self, entries: I, written: LogFlushed<Types>) -> Stored<()>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.look(|kept| kept.entries.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry))));
        written.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId<u64>) -> Stored<()> {
        self.look(|kept| drop(kept.entries.split_off(&from.index)));
        Ok(())
    }

    async fn purge(&mut self, to: LogId<u64>) -> Stored<()> {
        self.look(|kept| {
            kept.purged = Some(to);
            kept.entries = kept.entries.split_off(&(to.index + 1));
        });
        Ok(())
    }
}

// ----
// state -------------------------------------------------------------------------------------------------------------

/// Counts commands, and keeps the last one.
#[derive(Clone, Default)]
struct Machine {
    applied: Option<LogId<u64>>,
    membership: StoredMembership<u64, BasicNode>,
    count: u64,
    last: Bytes,
}

impl Machine {
    fn snapshot(&self) -> Snapshot<Types> {
        let meta = SnapshotMeta {
            last_log_id: self.applied,
            last_membership: self.membership.clone(),
            snapshot_id: self.count.to_string(),
        };
        let bytes = postcard::to_vec(&(self.count, &self.last)).expect("plain data");
        Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) }
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        Ok(self.snapshot())
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotBuilder = Machine;

    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, StoredMembership<u64, BasicNode>)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Stored<Vec<u64>>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let apply = |entry: Entry<Types>| {
            self.applied = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(command) => (self.count, self.last) = (self.count + 1, command.0),
                EntryPayload::Membership(members) => {
                    self.membership = StoredMembership::new(Some(entry.log_id), members);
                }
            }
            self.count
        };
        Ok(entries.into_iter().map(apply).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Machine {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u64, BasicNode>,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Stored<()> {
        (self.count, self.last) = postcard::from_bytes(snapshot.get_ref()).expect("made above");
        (self.applied, self.membership) = (meta.last_log_id, meta.last_membership.clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        Ok(self.applied.is_some().then(|| self.snapshot()))
    }
}

// ----
// network -----------------------------------------------------------------------------------------------------------

#[derive(Serialize, Deserialize)]
enum Question {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    Install(InstallSnapshotRequest<Types>),
}

async fn write(stream: &mut TcpStream, value: &impl Serialize) -> io::Result<()> {
    // length and content in one packet
    let mut frame = vec![0; 4];
    postcard::to_extend(value, &mut frame).map_err(io::Error::other)?;
    let length = u32::try_from(frame.len() - 4).map_err(io::Error::other)?;
    frame[..4].copy_from_slice(&length.to_le_bytes());
    stream.write_all(&frame).await
}

async fn read<T: DeserializeOwned>(stream: &mut BufReader<TcpStream>) -> io::Result<T> {
    let length = stream.read_u32_le().await?;
    let mut frame = vec![0; length as usize];
    stream.read_exact(&mut frame).await?;
    postcard::from_bytes(&frame).map_err(io::Error::other)
}

async fn answer(raft: Raft<Types>, stream: TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut stream = BufReader::with_capacity(1 << 16, stream);
    loop {
        match read(&mut stream).await? {
            Question::Append(question) => {
                let answer = raft.append_entries(question).await;
                write(stream.get_mut(), &answer).await?;
            }
            Question::Vote(question) => {
                let answer = raft.vote(question).await;
                write(stream.get_mut(), &answer).await?;
            }
            Question::Install(question) => {
                let answer = raft.install_snapshot(question).await;
                write(stream.get_mut(), &answer).await?;
            }
        }
    }
}

struct Network;

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, _: u64, node: &BasicNode) -> Peer {
        Peer { address: node.addr.clone(), stream: None }
    }
}

struct Peer {
    address: String,
    stream: Option<BufReader<TcpStream>>,
}

type Asked<T, E = openraft::error::Infallible> = Result<T, RPCError<u64, BasicNode, RaftError<u64, E>>>;

impl Peer {
    async fn exchange<T: DeserializeOwned>(&mut self, question: &Question) -> io::Result<T> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => {
                let stream = TcpStream::connect(&self.address).await?;
                stream.set_nodelay(true)?;
                BufReader::with_capacity(1 << 16, stream)
            }
        };
        write(stream.get_mut(), question).await?;
        let answer = read(&mut stream).await?;
        self.stream = Some(stream);
        Ok(answer)
    }

    async fn ask<T: DeserializeOwned, E>(&mut self, question: Question) -> Asked<T, E>
    where
        E: std::error::Error + DeserializeOwned + 'static,
    {
        let answer = self.exchange::<Result<T, RaftError<u64, E>>>(&question).await;
        let answer = answer.map_err(|error| RPCError::Unreachable(Unreachable::new(&error)))?;
        answer.map_err(|error| RPCError::RemoteError(openraft::error::RemoteError::new(0, error)))
    }
}

impl RaftNetwork<Types> for Peer {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Asked<AppendEntriesResponse<u64>> {
        self.ask(Question::Append(rpc)).await
    }

    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Asked<InstallSnapshotResponse<u64>, InstallSnapshotError> {
        self.ask(Question::Install(rpc)).await
    }

    async fn vote(&mut self, rpc: VoteRequest<u64>, _: RPCOption) -> Asked<VoteResponse<u64>> {
        self.ask(Question::Vote(rpc)).await
    }
}

// ---- the
// cluster -------------------------------------------------------------------------------------------------------

/// Three members on loopback, the leader first.
pub(crate) async fn three() -> Vec<Raft<Types>> {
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
    members.sort_by_key(|member| Some(member.metrics().borrow().id) != leader);
    members
}

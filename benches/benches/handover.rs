//! Measures how long it takes until another member holds the lease: after the holder resigns, after `kill -9` of its
//! process, and after a network partition. There are three processes on loopback with the default timers. For the
//! partition, their datagrams go through this process.
//!
//! `cargo bench -p benches --features fleet --bench handover` takes criterion's options. With `-- --rounds 5` it prints
//! a table of where the time goes.

use criterion::{Criterion, SamplingMode};
use harness_fleet::{Config, Fleet};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, UdpSocket};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const NAMES: [&str; 3] = ["n1", "n2", "n3"];
const EVENTS: [&str; 3] = ["resign", "kill -9", "cut"];

fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("later than 1970")
}

// ---- a
// member ----------------------------------------------------------------------------------------------------------

/// Prints its events with their times, and resigns when it reads a line.
async fn member(name: &str, addresses: &[String]) {
    let members = NAMES.into_iter().zip(addresses);
    let fleet = Fleet::join(Config::new(name).members(members).in_memory()).await.expect("joins");
    let mut views = fleet.views();
    tokio::spawn(async move {
        while let Some(view) = views.next().await {
            println!("view {} {}", now().as_nanos(), view.members.join(","));
        }
    });
    let (tell, mut requests) = tokio::sync::mpsc::unbounded_channel();
    thread::spawn(move || std::io::stdin().lines().map_while(Result::ok).try_for_each(|_| tell.send(())));
    let mut seat = fleet.exactly_one("bench");
    while let Some(turn) = seat.turn().await {
        println!("begins {} {}", now().as_nanos(), turn.token());
        let asked = turn.run(requests.recv()).await;
        println!("ends {} -", now().as_nanos());
        match asked {
            Some(Some(())) => turn.hand_over().await,
            Some(None) => return,
            // Cut off.
            None => {}
        }
    }
}

// ---- the network between
// them ------------------------------------------------------------------------------------------

/// The network between the members: direct, or through this process, which forwards their datagrams until a member is
/// cut off.
struct Network {
    /// For each member, the addresses of all members.
    addresses: [[SocketAddr; 3]; 3],
    cut: [Arc<AtomicBool>; 3],
}

impl Network {
    fn new(carried: bool) -> Network {
        let socket = || UdpSocket::bind("127.0.0.1:0").expect("a port");
        let address = |socket: &UdpSocket| socket.local_addr().expect("bound");
        // The members' own ports are free when these are dropped.
        let own = [socket(), socket(), socket()].map(|socket| address(&socket));
        let cut = [(); 3].map(|()| Arc::new(AtomicBool::new(false)));
        let mut addresses = [own; 3];
        let pairs = [(0, 1), (0, 2), (1, 2)];
        for (a, b) in pairs.into_iter().filter(|_| carried) {
            // Datagrams from one to the other arrive at this socket, and leave from that one.
            let (at_a, at_b) = (Arc::new(socket()), Arc::new(socket()));
            (addresses[a][b], addresses[b][a]) = (address(&at_a), address(&at_b));
            for (from, to, target) in [(at_a.clone(), at_b.clone(), own[b]), (at_b, at_a, own[a])] {
                let cut = [cut[a].clone(), cut[b].clone()];
                thread::spawn(move || {
                    let mut datagram = vec![0; 1 << 16];
                    loop {
                        // A member that has ended causes errors here, which are ignored.
                        let Ok(length) = from.recv(&mut datagram) else { continue };
                        if !cut.iter().any(|cut| cut.load(Ordering::Relaxed)) {
                            let _ = to.send_to(&datagram[..length], target);
                        }
                    }
                });
            }
        }
        Network { addresses, cut }
    }
}

// ---- the three of
// them -------------------------------------------------------------------------------------------------

/// A line of a member: member, event, time, and further text.
type Report = (usize, String, Duration, String);

struct Members {
    network: Network,
    processes: BTreeMap<usize, Child>,
    say: Sender<Report>,
    said: Receiver<Report>,
    /// Which members see all three, and which one works.
    whole: [bool; 3],
    holder: Option<usize>,
}

impl Members {
    fn new(network: Network) -> Members {
        let (say, said) = channel();
        let mut members = Members { network, processes: BTreeMap::new(), say, said, whole: [false; 3], holder: None };
        (0..3).for_each(|who| members.start(who));
        members
    }

    fn start(&mut self, who: usize) {
        let program = std::env::current_exe().expect("this one");
        let addresses = self.network.addresses[who].map(|address| address.to_string());
        let mut command = Command::new(program);
        command.args(["member", NAMES[who]]).args(addresses).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().expect("starts");
        let lines = BufReader::new(process.stdout.take().expect("piped")).lines();
        let say = self.say.clone();
        thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                let mut words = line.splitn(3, ' ').map(str::to_owned);
                let (Some(what), Some(at), Some(more)) = (words.next(), words.next(), words.next()) else { continue };
                let at = Duration::from_nanos(at.parse().expect("a time"));
                let _ = say.send((who, what, at, more));
            }
        });
        self.processes.insert(who, process);
    }

    fn next(&mut self) -> Report {
        let said = self.said.recv_timeout(Duration::from_secs(60)).expect("something happens within a minute");
        let (who, what, _, more) = &said;
        match what.as_str() {
            "view" => self.whole[*who] = *more == NAMES.join(","),
            "begins" => self.holder = Some(*who),
            _ => self.holder = self.holder.filter(|holder| holder != who),
        }
        said
    }

    /// Waits until all see each other and one works, and returns that one.
    fn settle(&mut self) -> usize {
        loop {
            if let Some(holder) = self.holder.filter(|_| self.whole == [true; 3]) {
                thread::sleep(Duration::from_millis(200));
                return holder;
            }
            self.next();
        }
    }

    /// Takes the work away from the member that has it, and measures what follows.
    fn hand_over(&mut self, event: &str) -> Took {
        let holder = self.settle();
        let at = now();
        match event {
            "resign" => {
                let input = self.processes.get_mut(&holder).and_then(|process| process.stdin.as_mut());
                input.expect("piped").write_all(b"resign\n").expect("reads");
            }
            "kill -9" => {
                let mut process = self.processes.remove(&holder).expect("runs");
                process.kill().expect("ends");
                process.wait().expect("is gone");
                self.whole[holder] = false;
            }
            _ => self.network.cut[holder].store(true, Ordering::Relaxed),
        }
        let (mut known, mut stopped, mut begun) = (None, None, None);
        while begun.is_none() || stopped.is_none() && event != "kill -9" {
            let (who, what, when, more) = self.next();
            let after = when.saturating_sub(at);
            match what.as_str() {
                "view" if who != holder && !more.contains(NAMES[holder]) => known = known.or(Some(after)),
                "ends" if who == holder => stopped = Some(after),
                "begins" if who != holder => begun = begun.or(Some(after)),
                _ => {}
            }
        }
        self.network.cut[holder].store(false, Ordering::Relaxed);
        if event == "kill -9" {
            self.start(holder);
        }
        Took { known, begun: begun.unwrap_or_default(), stopped }
    }
}

impl Drop for Members {
    fn drop(&mut self) {
        for process in self.processes.values_mut() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// The times from the event until the others knew, the next one began, and the old one stopped.
struct Took {
    known: Option<Duration>,
    begun: Duration,
    stopped: Option<Duration>,
}

fn median(times: impl Iterator<Item = Option<Duration>>) -> String {
    let mut times: Vec<Duration> = times.flatten().collect();
    times.sort_unstable();
    times.get(times.len() / 2).map_or_else(|| "-".to_owned(), |time| format!("{:.1} ms", time.as_secs_f64() * 1e3))
}

fn main() {
    let arguments: Vec<String> = std::env::args().collect();
    if let [_, word, name, addresses @ ..] = &arguments[..]
        && word == "member"
    {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        return runtime.block_on(member(name, addresses));
    }
    let rounds = arguments.iter().position(|a| a == "--rounds").and_then(|at| arguments.get(at + 1));
    match rounds {
        Some(rounds) => table(rounds.parse().expect("a number of rounds")),
        None => with_criterion(),
    }
}

/// The time until the next one begins.
fn with_criterion() {
    let mut criterion = Criterion::default().sample_size(10).configure_from_args();
    let mut group = criterion.benchmark_group("handover");
    group.sampling_mode(SamplingMode::Flat);
    for event in EVENTS {
        let mut members = None;
        group.bench_function(event, |b| {
            let members = members.get_or_insert_with(|| Members::new(Network::new(event == "cut")));
            b.iter_custom(|rounds| (0..rounds).map(|_| members.hand_over(event).begun).sum());
        });
    }
}

fn table(rounds: usize) {
    println!("median of {rounds}   the others know   and then wait   the next one begins   the old one had stopped");
    for event in EVENTS {
        let mut members = Members::new(Network::new(event == "cut"));
        let all: Vec<Took> = (0..rounds).map(|_| members.hand_over(event)).collect();
        println!(
            "{event:<12} {:>15} {:>15} {:>21} {:>25}",
            median(all.iter().map(|took| took.known)),
            median(all.iter().map(|took| took.known.map(|known| took.begun.saturating_sub(known)))),
            median(all.iter().map(|took| Some(took.begun))),
            median(all.iter().map(|took| took.stopped)),
        );
    }
}

//! A whole node with a real socket and real files, an agent that belongs to the test, and tools at its control socket.

use cib_core::cib::{Operation, Request as CibRequest};
use cib_core::xml::Document;
use harness::drive::cluster::{Answer as ClusterAnswer, Request as Ask};
use harness::drive::control::{Answer, Client, Event, MapName, Request, TypedValue};
use harness::drive::control_handler::ControlHandler;
use harness::drive::node::{Adapters, Clock, Disk, DriveError, Listener, OnReset, drive};
use harness::drive::transport::{Transport, host_called};
use harness::node::{Node, NodeConfig, empty_cib};
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use totem_core::config::{Config, Mode};

/// An agent whose state is a file.
const AGENT: &str = "#!/bin/sh\nfile=$OCF_RESKEY_file\n\
    case $1 in\n start) touch \"$file\";;\n stop) rm -f \"$file\";;\n monitor) [ -e \"$file\" ] || exit 7;;\n *) exit \
    3;;\nesac\n";

struct Running {
    folder: PathBuf,
    thread: JoinHandle<Result<(), DriveError>>,
}

impl Running {
    /// Starts the node that lives in a folder.
    fn start(folder: &Path) -> Running {
        let provider = folder.join("ocf/resource.d/demo");
        std::fs::create_dir_all(&provider).unwrap();
        std::fs::write(provider.join("Thing"), AGENT).unwrap();
        std::fs::set_permissions(provider.join("Thing"), PermissionsExt::from_mode(0o755)).unwrap();
        let place = folder.to_owned();
        let thread = thread::spawn(move || run(&place));
        let running = Running { folder: folder.to_owned(), thread };
        wait("the socket", || running.socket().exists());
        running
    }

    fn socket(&self) -> PathBuf {
        self.folder.join("socket")
    }

    fn client(&self) -> Client {
        let mut client = Client::connect(&self.socket()).unwrap();
        client.set_timeout(Duration::from_secs(30)).unwrap();
        client
    }

    fn ask(&self, ask: Ask) -> ClusterAnswer {
        match self.client().ask(Request::Cluster(ask)).unwrap() {
            Answer::Cluster(said) => said,
            other => panic!("{other:?}"),
        }
    }

    fn cib(&self, request: CibRequest) -> (i32, Option<Document>) {
        match self.ask(Ask::Cib { command: request.to_message().write() }) {
            ClusterAnswer::Cib { code, output } => (code, output.map(|text| Document::parse(&text).unwrap())),
            other => panic!("{other:?}"),
        }
    }

    /// Merges XML into a section of the configuration.
    fn merge(&self, section: &str, xml: &str) -> i32 {
        let request = CibRequest::new(Operation::Modify)
            .section(section)
            .options(cib_core::cib::CallOptions::MAY_CREATE)
            .input(Document::parse(xml).unwrap());
        self.cib(request).0
    }

    fn status(&self) -> harness::drive::cluster::NodeReport {
        match self.ask(Ask::Status) {
            ClusterAnswer::Status(report) => report,
            other => panic!("{other:?}"),
        }
    }

    fn leave(self) -> Result<(), DriveError> {
        assert_eq!(self.ask(Ask::Leave), ClusterAnswer::Accepted);
        self.thread.join().unwrap()
    }
}

fn run(folder: &Path) -> Result<(), DriveError> {
    let port = std::net::UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let conf = format!(
        "totem {{\n version: 2\n transport: udpu\n interface {{\n  linknumber: 0\n  mcastport: {port}\n }}\n\
         }}\nquorum {{\n provider: corosync_votequorum\n\
         }}\nnodelist {{\n node {{\n  ring0_addr: 127.0.0.1\n  name: only\n  nodeid: 1\n }}\n\
         }}\n"
    );
    let host = host_called("only");
    let config = Config::read(&conf, Mode::default(), &host).unwrap();
    let mut cib = empty_cib();
    cib_core::crmsh::configure(&mut cib, "property stonith-enabled=false dc-deadtime=1s\n").unwrap();
    let mut disk = Disk::open(folder.join("state")).unwrap();
    let (transport, links) = Transport::open(&config).unwrap();
    let clock = Clock::default();
    let incarnation = disk.next_incarnation().unwrap();
    let node_config = NodeConfig {
        life: incarnation,
        seed: incarnation.into(),
        initial_cib: Some(cib.write()),
        links,
        ..NodeConfig::of(config.clone(), "only", clock.epoch())
    };
    let node = Node::new(node_config, disk.stored().unwrap(), clock.now()).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let places = agents::process::Places { ocf_path: vec![folder.join("ocf/resource.d")], ..Default::default() };
    runtime.block_on(drive(
        node,
        Adapters {
            clock,
            transport,
            disk,
            places,
            control_handler: ControlHandler::new(config),
            control: Some(Listener::open(folder.join("socket")).unwrap()),
            remote_key: None,
            log: Box::new(|line| println!("{line}")),
            reread: Box::new(|| Err("there is only one".to_owned())),
            stop: Box::pin(std::future::pending()),
            on_reset: OnReset::End,
        },
    ))
}

fn wait(what: &str, mut done: impl FnMut() -> bool) {
    let end = Instant::now() + Duration::from_secs(60);
    while !done() {
        assert!(Instant::now() < end, "{what}: not within a minute");
        thread::sleep(Duration::from_millis(20));
    }
}

#[test]
fn a_node_runs_resources_answers_tools_remembers_and_leaves_in_order() {
    let folder = tempfile::tempdir().unwrap();
    let thing = folder.path().join("thing");
    let running = Running::start(folder.path());
    wait("a ring with a CIB", || running.status().synchronized);

    // the ring's tools
    let Answer::Quorum(report) = running.client().ask(Request::Quorum).unwrap() else { panic!("no report") };
    assert!(report.quorate);
    let mut watcher = running.client();
    assert_eq!(watcher.ask(Request::Watch).unwrap(), Answer::Ok);
    let value = TypedValue { kind: "str".into(), value: "here".into() };
    let set = Request::Set { key: "my.key".into(), value: value.clone() };
    assert_eq!(running.client().ask(set).unwrap(), Answer::Ok);
    loop {
        match watcher.next_answer().unwrap() {
            Answer::Event(Event::Key { key, new, .. }) if key == "my.key" => break assert_eq!(new, Some(value)),
            Answer::Event(_) => {}
            other => panic!("{other:?}"),
        }
    }
    let get = Request::Get { map: MapName::Icmap, keys: vec!["my.key".into()] };
    std::assert_matches!(running.client().ask(get).unwrap(), Answer::Keys(keys) if keys.len() == 1);

    // a change is on disk before it is answered
    let xml = format!(
        "<resources><primitive id='t' class='ocf' provider='demo' type='Thing'><instance_attributes id='t-i'><nvpair \
         id='t-f' name='file' value='{}'/></instance_attributes></primitive></resources>",
        thing.display()
    );
    assert_eq!(running.merge("resources", &xml), 0);
    assert!(std::fs::read_to_string(folder.path().join("state/cib.xml")).unwrap().contains("demo"));
    wait("the agent's start", || thing.exists());

    // refusals
    assert_ne!(running.merge("resources", "<resources><nonsense id='x'/></resources>"), 0);
    std::assert_matches!(running.ask(Ask::Cib { command: "no xml".into() }), ClusterAnswer::Refused { .. });
    std::assert_matches!(running.ask(Ask::Standby { node: "who".into(), on: true }), ClusterAnswer::Refused { .. });
    std::assert_matches!(
        running.ask(Ask::Fence { target: "only".into(), action: "dance".into() }),
        ClusterAnswer::Refused { .. }
    );
    let mut rude = UnixStream::connect(running.socket()).unwrap();
    rude.write_all(b"{\"version\":\n").unwrap();
    let mut said = String::new();
    BufReader::new(&rude).read_line(&mut said).unwrap();
    assert!(said.contains("the request is not understood"), "{said}");
    assert!(running.status().quorate, "and the node goes on");

    // attributes, standby
    let attribute = |value: Option<&str>| Ask::SetAttribute {
        node: None,
        name: "colour".into(),
        value: value.map(str::to_owned),
        delay_ms: None,
        permanent: false,
    };
    assert_eq!(running.ask(attribute(Some("red"))), ClusterAnswer::Accepted);
    wait("the attribute", || match running.ask(Ask::Attributes { name: Some("colour".into()), node: None }) {
        ClusterAnswer::Attributes(rows) => {
            rows.iter().any(|row| row.node == "only" && row.value.as_deref() == Some("red"))
        }
        other => panic!("{other:?}"),
    });
    assert_eq!(running.ask(Ask::Standby { node: "only".into(), on: true }), ClusterAnswer::Accepted);
    wait("the agent's stop", || !thing.exists());
    assert_eq!(running.ask(Ask::Standby { node: "only".into(), on: false }), ClusterAnswer::Accepted);
    wait("the agent's start", || thing.exists());
    wait("rest", || running.status().idle);
    assert_eq!(running.status().dc.as_deref(), Some("only"));

    // leaving, and coming back with the same configuration
    running.leave().unwrap();
    assert!(!thing.exists(), "resources stop before the node leaves");
    assert!(!folder.path().join("socket").exists());
    let running = Running::start(folder.path());
    wait("the agent's start after a restart", || thing.exists());
    running.leave().unwrap();
}

/// Sends requests as the user `nobody`. The credentials at the time of the connection count.
fn as_nobody(socket: &Path, asks: Vec<Request>) -> Vec<Answer> {
    use rustix::process::{Gid, Uid};
    let socket = socket.to_owned();
    let ask = move || {
        let (uid, gid) = (Uid::from_raw(65_534), Gid::from_raw(65_534));
        rustix::thread::set_thread_res_gid(gid, gid, gid).unwrap();
        rustix::thread::set_thread_res_uid(uid, uid, uid).unwrap();
        let mut client = Client::connect(&socket).unwrap();
        client.set_timeout(Duration::from_secs(30)).unwrap();
        asks.into_iter().map(|ask| client.ask(ask).unwrap()).collect()
    };
    // Only this thread changes its user, and it ends afterwards.
    thread::spawn(ask).join().unwrap()
}

const ACCESS: &str = "property enable-acl=true
role watcher read xpath:/cib write xpath:\"//nvpair[@name='colour']\"
acl_target nobody watcher
primitive t ocf:demo:Thing params file=/nowhere meta target-role=Stopped
";

/// [CT-6.7], [CT-6.8]: a user other than root has the rights from the configuration, even if the request names somebody
/// else.
#[test]
#[ignore = "needs root"]
fn a_node_authenticates_its_caller() {
    let folder = tempfile::tempdir().unwrap();
    let running = Running::start(folder.path());
    wait("rest", || running.status().idle);
    let (_, cib) = running.cib(CibRequest::new(Operation::Query));
    let mut cib = cib.unwrap();
    cib_core::crmsh::configure(&mut cib, ACCESS).unwrap();
    assert_eq!(running.cib(CibRequest::new(Operation::Replace).input(cib)).0, 0);
    wait("rest", || running.status().idle);
    for (place, mode) in [(folder.path().to_owned(), 0o711), (running.socket(), 0o666)] {
        std::fs::set_permissions(place, PermissionsExt::from_mode(mode)).unwrap();
    }

    let cib = |request: CibRequest| Ask::Cib { command: request.to_message().write() };
    let options = "<crm_config><cluster_property_set id='x'><nvpair id='x-n' name='n' \
        value='1'/></cluster_property_set></crm_config>";
    let options = Document::parse(options).unwrap();
    let change = CibRequest::new(Operation::Modify).section("crm_config").input(options);
    let change = change.options(cib_core::cib::CallOptions::MAY_CREATE);
    let set = |name: &str, permanent| {
        let (name, value) = (name.to_owned(), Some("1".to_owned()));
        Ask::SetAttribute { node: None, name, value, delay_ms: None, permanent }
    };
    let (only, t) = (|| "only".to_owned(), || "t".to_owned());
    let denied = ClusterAnswer::Refused { reason: "Permission denied".into() };
    let cases = [
        (set("colour", false), ClusterAnswer::Accepted),
        (set("shutdown", false), denied.clone()),
        (set("size", true), denied.clone()),
        (cib(change.clone()), ClusterAnswer::Cib { code: -13, output: None }),
        (cib(change.user("root")), ClusterAnswer::Cib { code: -13, output: None }),
        (Ask::Standby { node: only(), on: true }, denied.clone()),
        (Ask::CleanUp { resource: Some(t()), node: None }, denied.clone()),
        (Ask::Fence { target: only(), action: "off".into() }, denied.clone()),
        (Ask::ConfirmDown { target: "another".into() }, denied.clone()),
        (Ask::ForgetFencing { target: None }, denied.clone()),
        (Ask::Leave, denied),
        (
            Ask::Fail { resource: t(), node: only() },
            ClusterAnswer::Refused { reason: "Unprivileged user cannot fail resources".into() },
        ),
    ];
    let (mut asks, mut expected): (Vec<_>, Vec<_>) =
        cases.into_iter().map(|(ask, said)| (Request::Cluster(ask), Answer::Cluster(said))).unzip();
    asks.extend([Request::Quorum, Request::Watch]);
    expected.extend([Answer::Error(11), Answer::Error(11)]);
    for ((said, expected), ask) in as_nobody(&running.socket(), asks.clone()).into_iter().zip(expected).zip(asks) {
        assert_eq!(said, expected, "{ask:?}");
    }
    assert_eq!(running.ask(Ask::Fail { resource: t(), node: only() }), ClusterAnswer::Accepted, "root may");
    running.leave().unwrap();
}

#[test]
fn a_node_that_cannot_write_goes_on_and_acknowledges_a_change_when_it_is_stored() {
    let folder = tempfile::tempdir().unwrap();
    let running = Running::start(folder.path());
    wait("a ring with a CIB", || running.status().synchronized);
    // Blocks the next document, because a directory cannot be opened for writing by any user.
    let obstacle = folder.path().join("state/cib.new");
    wait("the first documents", || std::fs::create_dir(&obstacle).is_ok());
    let xml = "<crm_config><cluster_property_set id='s'><nvpair id='s-v' name='v' \
        value='1'/></cluster_property_set></crm_config>";
    let request = CibRequest::new(Operation::Modify)
        .section("crm_config")
        .options(cib_core::cib::CallOptions::MAY_CREATE)
        .input(Document::parse(xml).unwrap());
    let command = request.to_message().write();
    let mut client = running.client();
    let asked = thread::spawn(move || client.ask(Request::Cluster(Ask::Cib { command })));
    thread::sleep(Duration::from_millis(500));
    assert!(!asked.is_finished(), "acknowledged: {:?}", asked.join());
    assert!(running.status().quorate, "the node goes on");
    std::fs::remove_dir(&obstacle).unwrap();
    let answer = asked.join().unwrap();
    std::assert_matches!(answer, Ok(Answer::Cluster(ClusterAnswer::Cib { code: 0, .. })));
    assert!(std::fs::read_to_string(folder.path().join("state/cib.xml")).unwrap().contains("s-v"));
    running.leave().unwrap();
}

#[test]
#[cfg(feature = "shell")]
fn crm_warns_of_a_watchdog_timeout_without_effect() {
    let folder = tempfile::tempdir().unwrap();
    let running = Running::start(folder.path());
    wait("a cluster at rest", || running.status().idle);
    // This node has no file of its own.
    let conf = folder.path().join("corosync.conf");
    std::fs::write(&conf, crate::nodes::conf(&["only", "other"], "", "two_node: 1")).unwrap();
    for (line, warns) in [
        ("configure verify", false),
        ("configure property stonith-watchdog-timeout=10s", true),
        ("configure property cluster-delay=50s", false),
        ("configure verify", true),
        ("configure property stonith-watchdog-timeout=0", false),
        ("-c other.xml configure property stonith-watchdog-timeout=10s", false),
        ("cib new draft", false),
        ("-c draft configure property stonith-watchdog-timeout=10s", false),
        ("cib commit draft", true),
    ] {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_metronome"));
        command.arg("crm").args(line.split(' ')).current_dir(folder.path()).env_clear();
        command.env("METRONOME_SOCKET", running.socket()).env("COROSYNC_MAIN_CONFIG_FILE", &conf);
        let output = command.env("CIB_shadow_dir", folder.path()).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        let printed = String::from_utf8(output.stdout).unwrap();
        assert_eq!(printed.matches("has no effect: with two_node").count(), usize::from(warns), "{line}: {printed}");
    }
    running.leave().unwrap();
}

#[test]
#[cfg(feature = "shell")]
fn what_tools_accept_for_attributes_takes_effect() {
    let folder = tempfile::tempdir().unwrap();
    let running = Running::start(folder.path());
    wait("a cluster at rest", || running.status().idle);
    let tool = |line: &str| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_metronome"));
        let output =
            command.args(line.split(' ')).env_clear().env("METRONOME_SOCKET", running.socket()).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let has = |text: &str| tool("cibadmin -Q -o status").contains(text);

    for (name, change) in [("a", "-Y -d 0"), ("b", "-B 2 -d 0"), ("c", "-R")] {
        tool(&format!("attrd_updater -n {name} -U 1 -d 1h --set own --wait=cluster"));
        tool(&format!("attrd_updater -n {name} {change}"));
        wait(change, || has(&format!("\"own-{name}\"")));
    }
    for line in ["crm node standby only", "crm_standby -v true"] {
        tool("crm_standby -l reboot -v off");
        wait("standby until reboot", || has("standby"));
        tool(line);
        // The attribute manager has forgotten it, too, and does not write it again.
        let ask = Ask::Attributes { name: Some("standby".into()), node: None };
        wait(line, || match running.ask(ask.clone()) {
            ClusterAnswer::Attributes(rows) => rows.iter().all(|row| row.value.is_none()),
            _ => false,
        });
        assert!(tool("crm_mon -1").contains("only: standby"));
    }
    running.leave().unwrap();
}

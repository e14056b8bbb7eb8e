//! A tool's access to a running node, over its control socket.

use crate::clock::{self, Timer};
use cib_core::cib::{Code, Operation, Request as CibRequest, settings};
use cib_core::patch::{Ordered, diff_without_version};
use cib_core::xml::{Document, Limits};
use harness_drive::cluster::{Answer, AttributeRow, NodeReport, Request};
use harness_drive::control::{self, Client, Question, Reply, Unanswered, socket_path};
use harness_drive::users::groups_of;
use policy_core::coordinator::attributes::{Request as Change, SyncPoint, Update};
use policy_core::display::report::DISK_FAILURE;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

/// How long a tool waits for an answer. This is longer than any election and fencing that a change may have to wait
/// for.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a tool waits until a transient attribute shows in the CIB.
const SETTLING: Duration = Duration::from_secs(1);

const UNCERTAIN: &str = "The change may have been made anyway: check before you repeat it.";
const UNSTORED: &str = "The change is in effect, but too few nodes have stored it, so it may be lost. Repair the disks \
    and start the nodes that `crm status` names, then repeat the command.";
const NO_QUORUM: &str = "Without quorum the configuration cannot be changed. Start the missing nodes. If they are \
    switched off and stay off, lower the expected votes first: `corosync-quorumtool -e VOTES`.";

/// A client of a node on this machine. Each request opens a new connection to the control socket.
#[derive(Clone, Debug)]
pub struct NodeClient {
    socket: PathBuf,
    /// The user whose rights count for the CIB. Only root can name another user.
    user: Option<String>,
    timeout: Duration,
}

/// Why a request has failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClientError {
    /// No node listens.
    #[error("no node listens at {}: {error}", socket.display())]
    NotRunning {
        /// The control socket.
        socket: PathBuf,
        /// Why connecting failed.
        error: io::Error,
    },
    /// This user may not use the control socket.
    #[error("permission denied for {}: run this as root, for example with sudo", socket.display())]
    #[non_exhaustive]
    Denied {
        /// The control socket.
        socket: PathBuf,
    },
    /// The connection ended, or the answer did not come in time.
    #[error("no answer from the node{}", in_words(.0))]
    Connection(io::Error),
    /// The request was not carried out, or the reply cannot be used.
    #[error("{0}")]
    Refused(String),
}

fn in_words(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::WouldBlock => " in time".to_owned(),
        _ => format!(": {error}"),
    }
}

impl ClientError {
    /// The reply is not of the kind that the request expects.
    pub fn unexpected_reply() -> ClientError {
        ClientError::Refused("unexpected reply".to_owned())
    }

    fn broken(error: io::Error) -> ClientError {
        match error.kind() {
            // The request was too long to be sent.
            io::ErrorKind::FileTooLarge => ClientError::Refused(error.to_string()),
            _ => ClientError::Connection(error),
        }
    }

    /// The error code for tools of the CIB.
    pub fn code(&self) -> Code {
        match self {
            ClientError::NotRunning { .. } | ClientError::Denied { .. } => Code::Enotconn,
            ClientError::Connection(error) if error.kind() == io::ErrorKind::WouldBlock => Code::Etime,
            ClientError::Connection(_) => Code::Ecomm,
            ClientError::Refused(reason) if reason.starts_with(Code::Eacces.text()) => Code::Eacces,
            ClientError::Refused(_) => Code::Eopnotsupp,
        }
    }
}

/// The result of a request to the CIB.
#[derive(Debug)]
#[non_exhaustive]
pub struct CibResponse {
    /// Whether the request succeeded.
    pub result: Result<(), Code>,
    /// The document that it returned, if any.
    pub output: Option<Document>,
}

impl CibResponse {
    /// A response with this result and output.
    pub fn new(result: Result<(), Code>, output: Option<Document>) -> CibResponse {
        CibResponse { result, output }
    }
}

impl NodeClient {
    /// The node at this socket, else at the one in `$METRONOME_SOCKET`, else at the usual one.
    pub fn at(socket: Option<&str>) -> NodeClient {
        NodeClient { socket: socket.map_or_else(socket_path, PathBuf::from), user: None, timeout: REQUEST_TIMEOUT }
    }

    /// Accesses the CIB with the permissions of this user.
    #[must_use]
    pub fn with_rights_of(self, user: Option<&str>) -> NodeClient {
        NodeClient { user: user.map(str::to_owned), ..self }
    }

    /// Sets how long [`ask`](Self::ask) waits for a reply.
    pub fn with_timeout(self, timeout: Duration) -> NodeClient {
        NodeClient { timeout, ..self }
    }

    /// Sends a request that every release knows.
    pub fn ask(&self, request: Request) -> Result<Answer, ClientError> {
        match self.client()?.ask(control::Request::Cluster(request)).map_err(ClientError::broken)? {
            control::Answer::Cluster(Answer::Refused { reason }) => Err(ClientError::Refused(reason)),
            control::Answer::Cluster(answer) => Ok(answer),
            control::Answer::Error(5..=9) => Err(ClientError::Refused("the node is busy: try again".to_owned())),
            _ => Err(ClientError::Refused("only a ring member runs there, not a full node".to_owned())),
        }
    }

    /// Sends a question that only later releases know. If the node has to be upgraded first, the error names it.
    pub fn inquire(&self, question: Question) -> Result<Reply, ClientError> {
        self.inquire_for(REQUEST_TIMEOUT, question)
    }

    /// Like [`inquire`](Self::inquire), with a timeout.
    pub fn inquire_for(&self, timeout: Duration, question: Question) -> Result<Reply, ClientError> {
        let mut client = self.clone().with_timeout(timeout).client()?;
        client.inquire(question).map_err(|error| match error {
            Unanswered::Connection(error) => ClientError::broken(error),
            refusal => ClientError::Refused(refusal.to_string()),
        })
    }

    fn client(&self) -> Result<Client, ClientError> {
        let nobody = |error: io::Error| match error.kind() {
            io::ErrorKind::PermissionDenied => ClientError::Denied { socket: self.socket.clone() },
            _ => ClientError::NotRunning { socket: self.socket.clone(), error },
        };
        let mut client = Client::reach(&self.socket).map_err(nobody)?;
        // A simulation has its own timeout, in virtual time.
        if clock::calendar().is_none() {
            client.set_timeout(self.timeout).map_err(ClientError::Connection)?;
        }
        Ok(client)
    }

    /// Sends a request whose only answer is that it was accepted.
    pub fn submit(&self, request: Request) -> Result<(), ClientError> {
        self.ask(request).map(|_| ())
    }

    /// Sends several such requests. Histories are forgotten first and together: a plan made in between would start a
    /// resource before its probe, or restart the members of a cloned group that follow a forgotten one.
    pub fn submit_all(&self, requests: Vec<Request>) -> Result<(), ClientError> {
        let (mut histories, mut others) = (Vec::new(), Vec::new());
        for request in requests {
            match request {
                Request::CleanUp { resource, node } => histories.push((resource, node)),
                other => others.push(other),
            }
        }
        for some in histories.chunks(Question::HISTORIES) {
            self.inquire(Question::CleanUp { histories: some.to_vec() })?;
        }
        others.into_iter().try_for_each(|request| self.submit(request))
    }

    /// The node's name. This is much cheaper than [`status`](Self::status).
    pub fn name(&self) -> Option<String> {
        self.client().ok()?.about().ok()?.node
    }

    /// The node's name and state, and how it sees the cluster.
    pub fn status(&self) -> Result<NodeReport, ClientError> {
        match self.ask(Request::Status)? {
            Answer::Status(report) => Ok(report),
            _ => Err(ClientError::unexpected_reply()),
        }
    }

    /// Queries or changes its CIB. A change that succeeds is stored. One that fails with [`Code::CibSave`] is in
    /// effect, but may be lost.
    pub fn perform(&self, request: &CibRequest) -> Result<CibResponse, ClientError> {
        let response = self.send(request);
        if request.operation.modifies() {
            warn(&response);
        }
        response
    }

    /// For a command that has found nothing to change: fails with [`Code::CibSave`] if too few nodes have stored the
    /// configuration. The command needs neither quorum nor the right to write.
    pub fn confirm_stored(&self, client: &str) -> Result<Result<(), Code>, ClientError> {
        let nothing = CibRequest::new(Operation::Modify).section("crm_config").input(Document::new("crm_config"));
        let response = self.send(&CibRequest { client: Some(client.to_owned()), ..nothing })?;
        if response.result != Err(Code::CibSave) {
            return Ok(Ok(()));
        }
        eprintln!("{UNSTORED}");
        Ok(response.result)
    }

    fn send(&self, request: &CibRequest) -> Result<CibResponse, ClientError> {
        let mut request = request.clone();
        if let (None, Some(user)) = (&request.user, &self.user) {
            request.groups = groups_of(user);
            request.user = Some(user.clone());
        }
        if request.operation.modifies() && clock::calendar().is_none() {
            request.written = Some(jiff::ZonedDateTime::now().strftime("%a %b %e %H:%M:%S %Y").to_string());
        }
        if let Some(client) = request.client.as_mut().filter(|name| !name.contains('/') && is_run_by_agent()) {
            client.push_str(harness_node::agent_writes::SUFFIX);
        }
        match self.ask(Request::Cib { command: request.to_message().write() })? {
            Answer::Cib { code, output } => {
                let output = output.map(|text| Document::parse_with(&text, &Limits::file())).transpose();
                let output = output.map_err(|error| ClientError::Refused(error.to_string()))?;
                Ok(CibResponse { result: Code::from_legacy(code).map_or(Ok(()), Err), output })
            }
            _ => Err(ClientError::unexpected_reply()),
        }
    }

    /// The transient attributes of all nodes, or only those with this name.
    #[doc(hidden)]
    pub fn attributes(&self, name: Option<&str>) -> Result<Vec<AttributeRow>, ClientError> {
        match self.ask(Request::Attributes { name: name.map(str::to_owned), node: None })? {
            Answer::Attributes(rows) => Ok(rows),
            _ => Err(ClientError::unexpected_reply()),
        }
    }

    /// The nodes that say that they cannot store changes.
    pub fn failing_disks(&self) -> Vec<String> {
        let rows = self.attributes(Some(DISK_FAILURE)).unwrap_or_default();
        rows.into_iter().filter(|row| row.value.is_some()).map(|row| row.node).collect()
    }

    /// The nodes that others have excluded because of network faults.
    pub fn excluded_nodes(&self) -> Vec<String> {
        let rows = self.attributes(None).unwrap_or_default();
        let set = rows.iter().filter(|row| row.value.is_some());
        set.filter_map(|row| row.name.strip_prefix(policy_core::display::report::EXCLUDED)).map(str::to_owned).collect()
    }

    /// The node's whole CIB.
    pub fn read(&self) -> Result<Document, ClientError> {
        let ended = self.perform(&CibRequest::new(Operation::Query))?;
        match (ended.result, ended.output) {
            (Ok(()), Some(document)) => Ok(document),
            (result, _) => Err(ClientError::Refused(result.err().unwrap_or(Code::Error).text().to_owned())),
        }
    }

    /// Changes the CIB from `before` to `after`. Only the differences are sent, so that changes by others in the
    /// meantime stay.
    pub fn write(&self, before: &Document, after: &Document, client: &str) -> Result<Result<(), Code>, ClientError> {
        self.check_resources(before, after)?;
        let send = |before: &Document| {
            let Some(patch) = diff_without_version(before, after, Ordered::No) else {
                return self.confirm_stored(client);
            };
            let mut request = CibRequest::new(Operation::Patch).input(patch.document().clone());
            request.client = Some(client.to_owned());
            self.perform(&request).map(|ended| ended.result)
        };
        let mut result = send(before)?;
        // The first coordinator of a cluster may have created the set meanwhile, so that the patch repeats its id.
        if result == Err(Code::SchemaValidation)
            && let Some(before) = with_new_option_set(before, after)
        {
            result = send(&before)?.or_else(|code| if code == Code::CibSave { Err(code) } else { result });
        }
        for (node, name) in
            settings::removed(before, after).into_iter().filter(|_| matches!(result, Ok(()) | Err(Code::CibSave)))
        {
            self.update(Update::new(name, None, &node), None)?;
        }
        Ok(result)
    }

    /// Sets a transient attribute.
    pub fn update(&self, update: Update, until: Option<SyncPoint>) -> Result<(), ClientError> {
        if until.is_some() || update.set_delay || update.utilization || update.set.is_some() {
            return self.inquire(Question::ChangeAttributes { request: Change::Update(vec![update]), until }).map(drop);
        }
        let Update { node, name, value, delay_ms, private, .. } = update;
        if private {
            return self.inquire(Question::SetPrivateAttribute { node, name, value }).map(drop);
        }
        self.submit(Request::SetAttribute { node, name, value, delay_ms, permanent: false })
    }

    /// Waits a moment until the CIB shows this value of a transient attribute, so that the next command finds it. One
    /// with a delay takes longer.
    pub fn await_transient(&self, node: &str, name: &str, value: Option<&str>) -> Result<(), ClientError> {
        let (node, name) = (xpath_literal(node), xpath_literal(name));
        let xpath = format!("/cib/status/node_state[@uname={node}]/transient_attributes/*/nvpair[@name={name}]");
        let mut timer = Timer::start();
        while timer.elapsed() < SETTLING {
            let pair = self.perform(&CibRequest::new(Operation::Query).xpath(&xpath))?.output;
            if pair.as_ref().and_then(|pair| pair.attr(pair.root(), "value")) == value {
                break;
            }
            timer.sleep(Duration::from_millis(20));
        }
        Ok(())
    }
}

/// Warns on standard error if the outcome of a change is unknown, if it lacks quorum, or if it is not durable.
fn warn(response: &Result<CibResponse, ClientError>) {
    match response.as_ref().map(|response| response.result) {
        // The request may have been applied before the connection broke, so it is never resent automatically.
        Err(ClientError::Connection(_)) | Ok(Err(Code::Ecomm)) => eprintln!("{UNCERTAIN}"),
        Ok(Err(Code::NoQuorum)) => eprintln!("{NO_QUORUM}"),
        Ok(Err(Code::CibSave)) => eprintln!("{UNSTORED}"),
        _ => {}
    }
}

/// Whether a resource agent or an alert agent has started this process.
fn is_run_by_agent() -> bool {
    ["OCF_RESOURCE_INSTANCE", "CRM_alert_kind"]
        .iter()
        .any(|name| std::env::var_os(name).is_some_and(|it| !it.is_empty()))
}

/// `before` with an empty set of cluster options, if only `after` has that set.
fn with_new_option_set(before: &Document, after: &Document) -> Option<Document> {
    const ID: &str = "cib-bootstrap-options";
    let has_set = |cib: &Document| cib.find_id(cib.root(), ID).is_some();
    let mut cib = (has_set(after) && !has_set(before)).then(|| before.clone())?;
    let options = cib.path(cib.root(), &["configuration", "crm_config"])?;
    cib.append_with(options, "cluster_property_set", &[("id", ID)]);
    Some(cib)
}

/// Quotes a text for XPath, which has no escapes.
pub fn xpath_literal(text: &str) -> String {
    let quote = if text.contains('\'') { '"' } else { '\'' };
    format!("{quote}{}{quote}", text.replace(quote, ""))
}

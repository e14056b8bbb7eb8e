//! Requests [CB-6.1], and their form as messages [CB-14.1].

use crate::xml::{Document, XmlNode};

use super::Code;

macro_rules! operations {
    ($(
        $(#[$doc:meta])*
        $variant:ident = $wire:literal, $modifies:literal, $privileged:literal, $through:literal, $transaction:literal;
    )*) => {
        /// The operation of a request.
        #[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
        #[non_exhaustive]
        #[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
        pub enum Operation { $($(#[$doc])* $variant,)* }

        impl Operation {
            /// Every operation.
            pub const ALL: &'static [Operation] = &[$(Operation::$variant),*];

            /// The name in messages.
            pub fn wire_name(self) -> &'static str {
                match self { $(Operation::$variant => $wire,)* }
            }

            /// The operation with a name in messages.
            pub fn from_wire_name(name: &str) -> Option<Operation> {
                match name { $($wire => Some(Operation::$variant),)* _ => None }
            }

            /// Whether the operation changes the document.
            pub fn modifies(self) -> bool {
                match self { $(Operation::$variant => $modifies,)* }
            }

            /// Whether it is refused on read-only connections.
            pub fn is_privileged(self) -> bool {
                match self { $(Operation::$variant => $privileged,)* }
            }

            /// Whether the document is stored even if the configuration did not change.
            pub fn writes_through(self) -> bool {
                match self { $(Operation::$variant => $through,)* }
            }

            /// Whether it may be a member of a transaction.
            pub fn in_transactions(self) -> bool {
                match self { $(Operation::$variant => $transaction,)* }
            }
        }
    };
}

operations! {
    /// Show a part of the document.
    Query = "cib_query", false, false, false, false;
    /// Append new objects.
    Create = "cib_create", true, true, false, true;
    /// Merge into what exists.
    Modify = "cib_modify", true, true, false, true;
    /// Remove what matches.
    Delete = "cib_delete", true, true, false, true;
    /// Raise the epoch.
    Bump = "cib_bump", true, true, false, true;
    /// Apply a patch set.
    Patch = "cib_apply_diff", true, true, false, true;
    /// Empty the document.
    Erase = "cib_erase", true, true, false, true;
    /// Replace existing objects.
    Replace = "cib_replace", true, true, true, true;
    /// Raise the schema.
    Upgrade = "cib_upgrade", true, true, true, true;
    /// Execute several operations as one.
    Commit = "cib_commit_transact", true, true, true, false;
    /// Send the whole document to the others.
    Sync = "cib_sync", false, true, false, false;
    /// Ask whether a member is primary.
    IsPrimary = "cib_ismaster", false, true, false, false;
    /// Announce a shutdown.
    ShutdownRequest = "cib_shutdown_req", false, true, false, false;
    /// Become primary.
    Primary = "cib_master", true, true, false, false;
    /// Become secondary.
    Secondary = "cib_slave", false, true, false, false;
    /// Ask for a digest.
    Ping = "ping", false, false, false, false;
    /// Nothing.
    Noop = "noop", false, false, false, false;
    /// List schemas.
    Schemas = "cib_schemas", false, false, false, false;
    /// A former form of deletion; always fails.
    AbsoluteDelete = "cib_delete_alt", true, true, false, false;
}

/// Call options of a request: a set of flags.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct CallOptions(u32);

impl CallOptions {
    /// No option.
    pub const NONE: CallOptions = CallOptions(0);
    /// The section is an XPath.
    pub const XPATH: CallOptions = CallOptions(2);
    /// All matches, not only the first.
    pub const MULTIPLE: CallOptions = CallOptions(4);
    /// What does not exist may be created.
    pub const MAY_CREATE: CallOptions = CallOptions(8);
    /// Elements without their children.
    pub const NO_CHILDREN: CallOptions = CallOptions(32);
    /// Paths instead of elements.
    pub const PATHS: CallOptions = CallOptions(64);
    /// Only test the operation, and change nothing.
    pub const DRY_RUN: CallOptions = CallOptions(512);
    /// Part of a transaction.
    pub const TRANSACTION: CallOptions = CallOptions(1024);
    /// `name++` and `name+=value` in attribute values are expanded.
    pub const SCORE: CallOptions = CallOptions(2048);
    /// The caller waits.
    pub const SYNC: CallOptions = CallOptions(4096);
    /// Do not record the user and time of the change.
    pub const NO_TRACKING: CallOptions = CallOptions(8192);
    /// A query of the whole document may leave out probes that found a resource stopped. The result shows the same
    /// state of the cluster, but is no input for a plan. Pacemaker has no such option.
    pub const BRIEF: CallOptions = CallOptions(1 << 30);

    /// Both sets together.
    #[must_use]
    pub const fn and(self, other: CallOptions) -> CallOptions {
        CallOptions(self.0 | other.0)
    }

    /// Whether all of `other` are in this set.
    pub const fn has(self, other: CallOptions) -> bool {
        self.0 & other.0 == other.0
    }

    /// The bit sum, as in messages.
    pub const fn bits(self) -> u32 {
        self.0
    }

    /// The set of a bit sum.
    pub const fn from_bits(bits: u32) -> CallOptions {
        CallOptions(bits)
    }
}

/// One request.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Request {
    /// What to do.
    pub operation: Operation,
    /// A scope name, or an XPath if the options say so; `None` for the whole document.
    pub section: Option<String>,
    /// The element to create, to change or to replace with.
    pub input: Option<Document>,
    /// Flags that modify the operation.
    pub options: CallOptions,
    /// The user who requests it; `None` for the cluster itself.
    pub user: Option<String>,
    /// The name of the client program.
    pub client: Option<String>,
    /// The cluster node that the request comes from.
    pub origin: Option<String>,
    /// The cluster node that is to process it; `None` for all.
    pub host: Option<String>,
    /// For replacements: the versioned digest that the input must have.
    pub digest: Option<String>,
    /// The input's versions are final: no version management.
    pub final_versions: bool,
    /// For upgrades: the highest schema.
    pub schema_max: Option<String>,
    /// The client's number of the call.
    pub call_id: i32,
    /// The groups of the user, as the cluster node that the request comes from knows them.
    pub groups: Vec<String>,
    /// Calendar time of the request as text, for `cib-last-written`.
    pub written: Option<String>,
}

impl Request {
    /// A request for the whole document, by the cluster itself, without options.
    pub fn new(operation: Operation) -> Request {
        Request {
            operation,
            section: None,
            input: None,
            options: CallOptions::NONE,
            user: None,
            client: None,
            origin: None,
            host: None,
            digest: None,
            final_versions: false,
            schema_max: None,
            call_id: 0,
            groups: Vec::new(),
            written: None,
        }
    }

    /// Limits the request to a section.
    #[must_use]
    pub fn section(self, section: impl Into<String>) -> Request {
        Request { section: Some(section.into()), ..self }
    }

    /// Limits it to what an XPath matches.
    #[must_use]
    pub fn xpath(self, xpath: impl Into<String>) -> Request {
        Request { section: Some(xpath.into()), options: self.options.and(CallOptions::XPATH), ..self }
    }

    /// Sets the request's input element.
    #[must_use]
    pub fn input(self, input: Document) -> Request {
        Request { input: Some(input), ..self }
    }

    /// Adds options.
    #[must_use]
    pub fn options(self, options: CallOptions) -> Request {
        Request { options: self.options.and(options), ..self }
    }

    /// Makes it the request of a user, whose rights count.
    #[must_use]
    pub fn user(self, user: impl Into<String>) -> Request {
        Request { user: Some(user.into()), ..self }
    }

    /// Notes the cluster node and the client that it comes from.
    #[must_use]
    pub fn from(self, origin: impl Into<String>, client: impl Into<String>) -> Request {
        Request { origin: Some(origin.into()), client: Some(client.into()), ..self }
    }

    /// The request as element `cib_command`.
    pub fn to_message(&self) -> Document {
        let mut doc = Document::with_element_capacity("cib_command", 12);
        let root = doc.root();
        doc.set_attr(root, "t", "cib");
        doc.set_attr(root, "cib_op", self.operation.wire_name());
        let texts = [
            ("cib_host", &self.host),
            ("cib_section", &self.section),
            ("cib_user", &self.user),
            ("cib_clientname", &self.client),
            ("cib_delegated_from", &self.origin),
            ("digest", &self.digest),
            ("cib_schema_max", &self.schema_max),
            ("cib-last-written", &self.written),
        ];
        for (name, value) in texts {
            if let Some(value) = value {
                doc.set_attr(root, name, value);
            }
        }
        doc.set_attr(root, "cib_callid", &self.call_id.to_string());
        doc.set_attr(root, "cib_callopt", &self.options.bits().to_string());
        if !self.groups.is_empty() {
            doc.set_attr(root, "cib_groups", &self.groups.join(" "));
        }
        if self.final_versions {
            doc.set_attr(root, "cib_update", "true");
        }
        if let Some(input) = &self.input {
            let data = doc.append(root, "cib_calldata");
            doc.copy(data, input, input.root());
        }
        doc
    }

    /// Reads a message whose root is an element `cib_command`.
    pub(crate) fn from_document(doc: Document) -> Result<Request, Code> {
        let (request, input) = Request::read(&doc, doc.root())?;
        Ok(Request { input: input.map(|input| doc.into_fragment(input)), ..request })
    }

    /// Reads an element `cib_command`.
    pub fn from_message(doc: &Document, n: XmlNode) -> Result<Request, Code> {
        let (request, input) = Request::read(doc, n)?;
        Ok(Request { input: input.map(|input| doc.fragment(input)), ..request })
    }

    /// Everything but the input, and the element of the input.
    fn read(doc: &Document, n: XmlNode) -> Result<(Request, Option<XmlNode>), Code> {
        let operation = doc.attr(n, "cib_op").and_then(Operation::from_wire_name).ok_or(Code::Eopnotsupp)?;
        let text = |name| doc.attr(n, name).filter(|v| !v.is_empty()).map(str::to_owned);
        let number = |name| doc.attr(n, name).and_then(super::parse_int).unwrap_or(0);
        let input = doc.child(n, "cib_calldata").and_then(|data| doc.children(data).next());
        let request = Request {
            operation,
            section: text("cib_section"),
            input: None,
            options: CallOptions(number("cib_callopt") as u32),
            user: text("cib_user"),
            client: text("cib_clientname"),
            origin: text("cib_delegated_from"),
            host: text("cib_host"),
            digest: text("digest"),
            final_versions: doc.attr(n, "cib_update") == Some("true"),
            schema_max: text("cib_schema_max"),
            call_id: number("cib_callid"),
            groups: doc.attr(n, "cib_groups").unwrap_or_default().split_whitespace().map(str::to_owned).collect(),
            written: text("cib-last-written"),
        };
        Ok((request, input))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_round_trip() {
        let input = Document::parse(r#"<primitive id="A"/>"#).unwrap();
        let mut request = Request::new(Operation::Create).section("resources").input(input).user("fred");
        request.options = CallOptions::SYNC.and(CallOptions::SCORE);
        request = request.from("node1", "crm");
        let message = request.to_message();
        let again = Request::from_message(&message, message.root()).unwrap();
        assert_eq!(again.to_message().write(), message.write());
        assert_eq!(again.options.bits(), 4096 + 2048);
        let bad = Document::parse("<cib_command cib_op='nothing'/>").unwrap();
        assert_eq!(Request::from_message(&bad, bad.root()).unwrap_err(), Code::Eopnotsupp);
    }
}

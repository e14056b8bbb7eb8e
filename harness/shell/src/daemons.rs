//! What other programs ask the daemons of Pacemaker: `pacemaker-fenced metadata`, `pacemakerd --features` and the like
//! [TD-7.7].
//!
//! pcs, crmsh and hawk learn from the answers which options there are. No daemon is started here: a node is one
//! process.

use crate::attributes::option_list::{Row, rows_of};
use crate::cib_tools::tool::Finished;
use crate::command_line::USAGE;
use crate::resources::fencing_options;
use cib_core::cib::FEATURE_SET;
use cib_core::options::{CLUSTER_OPTIONS, Reader};
use cib_core::xml::{Document, XmlNode};

/// The Pacemaker version that the tools report.
const LIKE: &str = "2.1.5";
/// What this program has of the features that Pacemaker can be built with.
pub(crate) const FEATURES: &str = "acls cibsecrets remote systemd";
const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// A daemon with options.
struct Daemon {
    name: &'static str,
    /// Its name before Pacemaker 2.
    older_name: &'static str,
    about: &'static str,
    parameters: fn() -> Vec<Row>,
}

const DAEMONS: [Daemon; 4] = [
    Daemon {
        name: "pacemaker-based",
        older_name: "cib",
        about: "Cluster options about the CIB",
        parameters: || read_by(&[Reader::Cib, Reader::Nobody]),
    },
    Daemon {
        name: "pacemaker-controld",
        older_name: "crmd",
        about: "Cluster options about membership, and how decisions are carried out",
        parameters: || read_by(&[Reader::Controller]),
    },
    Daemon {
        name: "pacemaker-schedulerd",
        older_name: "pengine",
        about: "Cluster options that decide where resources run",
        parameters: || read_by(&[Reader::Scheduler]),
    },
    Daemon {
        name: "pacemaker-fenced",
        older_name: "stonithd",
        about: "Parameters of all fence devices",
        parameters: fencing_options,
    },
];

/// The cluster options of these readers, each under all its names.
fn read_by(readers: &[Reader]) -> Vec<Row> {
    CLUSTER_OPTIONS.iter().filter(|option| readers.contains(&option.reader)).flat_map(rows_of).collect()
}

/// The type as Pacemaker 2.1.5 calls it. pcs checks values by it, and knows no others.
fn older_type(kind: &str) -> &str {
    match kind {
        "duration" | "timeout" => "time",
        "score" | "nonnegative_integer" => "integer",
        "version" => "string",
        kind => kind,
    }
}

impl Daemon {
    /// Its options in the form of an agent's meta-data.
    fn metadata(&self) -> String {
        let mut doc = Document::new("resource-agent");
        let agent = doc.root();
        doc.set_attr(agent, "name", self.name);
        doc.set_attr(agent, "version", LIKE);
        let version = doc.append(agent, "version");
        doc.append_text(version, "1.1");
        describe(&mut doc, agent, self.about, self.about);
        let parameters = doc.append(agent, "parameters");
        // pcs recognises the options for experts by the mark in their short description.
        let mark = if self.name == "pacemaker-fenced" { "Advanced use only:" } else { "*** Advanced Use Only ***" };
        for Row { name, kind, choices, default, about, advanced, successor, .. } in (self.parameters)() {
            let long = successor.map_or_else(|| about.clone(), |name| format!("{about}. The same as {name}"));
            let short = if advanced { format!("{mark} {about}") } else { about };
            let default = default.unwrap_or_default();
            let parameter = doc.append_with(parameters, "parameter", &[("name", &name)]);
            describe(&mut doc, parameter, &long, &short);
            let content = doc.append_with(parameter, "content", &[("type", older_type(kind)), ("default", &default)]);
            for choice in choices {
                doc.append_with(content, "option", &[("value", choice)]);
            }
        }
        format!("<?xml version=\"1.0\"?>\n{}", doc.write())
    }
}

pub(crate) fn describe(doc: &mut Document, parent: XmlNode, long: &str, short: &str) {
    for (name, text) in [("longdesc", long), ("shortdesc", short)] {
        let element = doc.append_with(parent, name, &[("lang", "en")]);
        doc.append_text(element, text);
    }
}

/// The meta-data of the daemon with this present or older name, if there is one.
pub(crate) fn metadata(name: &str) -> Option<String> {
    DAEMONS.iter().find(|daemon| [daemon.name, daemon.older_name].contains(&name)).map(Daemon::metadata)
}

/// What the daemon `name` answers to these arguments; `None` if no daemon has that name.
pub fn answer(name: &str, args: &[String]) -> Option<Finished> {
    let daemon = DAEMONS.iter().find(|daemon| daemon.name == name);
    if daemon.is_none() && name != "pacemakerd" {
        return None;
    }
    let questions = if daemon.is_some() { "metadata|version" } else { "--version|--features" };
    let usage = format!(
        "Usage: {name} {questions}\n\nThis only answers other programs. `metronome node` does the daemon's work.\n\
         Start and stop it with `systemctl`.\n"
    );
    let stdout = match (daemon, &args.iter().map(String::as_str).collect::<Vec<_>>()[..]) {
        (Some(daemon), ["metadata"]) => daemon.metadata(),
        (Some(_), ["version"]) => format!("CRM Version: {LIKE} (metronome-{RELEASE})\n"),
        (_, ["--version" | "-$"]) => format!("Pacemaker {LIKE}\nMetronome {RELEASE} takes its place\n"),
        (None, ["--features" | "-F"]) => {
            format!("Pacemaker {LIKE} (Build: metronome-{RELEASE})\n Supporting v{FEATURE_SET}: {FEATURES}\n")
        }
        (_, ["--help" | "--help-all" | "-h" | "-?"]) => usage,
        _ => return Some(Finished { stderr: usage, code: USAGE, ..Finished::default() }),
    };
    Some(Finished { stdout, ..Finished::default() })
}

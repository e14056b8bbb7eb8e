//! The two fence agents that come with Pacemaker, and what they share: their input and their metadata.

pub mod legacy;
pub mod watchdog;

use crate::daemons::describe;
use cib_core::xml::Document;
use std::io::{self, Read};
use std::process::{ExitCode, ExitStatus};

/// The maximum number of bytes of parameters that an agent reads.
const MAX_INPUT: u64 = 1 << 20;

/// Why an agent failed. Parameters of a device may be passwords, so none is quoted.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("cannot read the parameters: {0}")]
    Read(#[from] io::Error),
    #[error("the parameters are longer than {MAX_INPUT} bytes")]
    TooLong,
    #[error("line {0} is not NAME=VALUE")]
    Syntax(usize),
    #[error("the parameter '{0}' is missing")]
    Missing(&'static str),
    #[error("'{0}' is not a node name")]
    NodeName(String),
    // The fencer recognises these words [RA-6.5].
    #[error("unsupported action '{0}'")]
    Action(String),
    #[error("cannot run '{0}' (of the package cluster-glue): {1}")]
    Start(String, io::Error),
    #[error("the plugin failed ({0})")]
    Plugin(ExitStatus),
    #[error("only the cluster can fence by watchdog; this agent only describes the device")]
    OnlyMetadata,
}

fn exit(agent: &str, result: Result<(), Error>) -> ExitCode {
    let Err(error) = result else { return ExitCode::SUCCESS };
    eprintln!("{agent}: {error}");
    ExitCode::from(if matches!(error, Error::Syntax(_)) { 2 } else { 1 })
}

/// Reads the lines `name=value` that the fencer sends [RA-6.2].
fn read_parameters(input: impl Read) -> Result<Vec<(String, String)>, Error> {
    let mut text = String::new();
    if input.take(MAX_INPUT + 1).read_to_string(&mut text)? as u64 > MAX_INPUT {
        return Err(Error::TooLong);
    }
    text.lines()
        .map(str::trim_ascii)
        .zip(1..)
        .filter(|(line, _)| !line.is_empty() && !line.starts_with('#'))
        .map(|(line, number)| match line.split_once('=') {
            Some((name, value)) if !name.is_empty() => Ok((name.trim_ascii().into(), value.trim_ascii().into())),
            _ => Err(Error::Syntax(number)),
        })
        .collect()
}

/// The metadata of an agent. Its parameters are the options of its command that take a value.
fn metadata(command: &clap::Command, actions: &[&str]) -> String {
    let mut doc = Document::new("resource-agent");
    let agent = doc.root();
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    doc.set_attr(agent, "name", command.get_name());
    describe(&mut doc, agent, &about, &about);
    let parameters = doc.append(agent, "parameters");
    for option in command.get_arguments().filter(|option| option.get_action().takes_values()) {
        let parameter = doc.append(parameters, "parameter");
        let help = option.get_help().map(ToString::to_string).unwrap_or_default();
        doc.set_attr(parameter, "name", option.get_id().as_str());
        describe(&mut doc, parameter, &help, &help);
        doc.append_with(parameter, "content", &[("type", "string")]);
    }
    let list = doc.append(agent, "actions");
    for name in actions {
        doc.append_with(list, "action", &[("name", name)]);
    }
    format!("<?xml version=\"1.0\"?>\n{}", doc.write())
}

//! `fence_legacy`: calls a fencing plugin of cluster-glue through `stonith`(8) [RA-6.8].

use super::{Error, exit, metadata, read_parameters};
use clap::{CommandFactory, Parser};
use std::process::{Command, ExitCode, Stdio};

/// Fences with a plugin of cluster-glue, such as external/ipmi.
///
/// The cluster calls it for every such device. Without options it reads lines NAME=VALUE from standard input. Names
/// other than those of the options are the plugin's parameters, and are passed in the environment.
#[derive(Parser)]
#[command(name = "fence_legacy", version)]
pub struct Arguments {
    /// The plugin, as `stonith -L` lists it.
    #[arg(short = 't', long)]
    plugin: Option<String>,
    /// One of reboot, off, on, monitor, status, list and metadata.
    #[arg(short = 'o', long, default_value = "reboot")]
    action: String,
    /// The node to fence.
    #[arg(short, long, value_name = "NODE")]
    nodename: Option<String>,
    /// The program that runs plugins, with options of its own.
    #[arg(short, long, default_value = "stonith")]
    stonith: String,
    /// Do not report success.
    #[arg(short)]
    quiet: bool,
    #[arg(skip)]
    parameters: Vec<(String, String)>,
}

impl Arguments {
    fn set(&mut self, parameters: Vec<(String, String)>) {
        for (name, value) in parameters {
            match name.as_str() {
                "plugin" => self.plugin = Some(value),
                "action" | "option" => self.action = value,
                "nodename" => self.nodename = Some(value),
                "stonith" => self.stonith = value,
                "agent" => {}
                _ => self.parameters.push((name, value)),
            }
        }
    }

    fn target(&self) -> Result<&str, Error> {
        match self.nodename.as_deref() {
            None | Some("") => Err(Error::Missing("nodename")),
            // `stonith` would read it as an option, and could succeed without fencing anything.
            Some(name) if name.starts_with('-') => Err(Error::NodeName(name.to_owned())),
            Some(name) => Ok(name),
        }
    }

    /// The call of `stonith`. With `-E` it takes the parameters from its environment, which other users cannot read.
    fn call(&self) -> Result<Command, Error> {
        let mut words = self.stonith.split_whitespace();
        let mut call = Command::new(words.next().ok_or(Error::Missing("stonith"))?);
        call.args(words).args(["-t", self.plugin.as_deref().ok_or(Error::Missing("plugin"))?, "-E"]);
        match self.action.as_str() {
            "list" | "hostlist" => call.arg("-l"),
            "monitor" | "status" | "stat" => call.arg("-S"),
            "reboot" | "reset" => call.args(["-T", "reset", self.target()?]),
            "off" | "poweroff" => call.args(["-T", "off", self.target()?]),
            "on" | "poweron" => call.args(["-T", "on", self.target()?]),
            other => return Err(Error::Action(other.to_owned())),
        };
        call.envs(self.parameters.iter().cloned());
        call.envs(self.nodename.iter().map(|name| ("nodename", name)));
        Ok(call)
    }

    fn run(mut self, from_stdin: bool) -> Result<(), Error> {
        if from_stdin {
            self.set(read_parameters(std::io::stdin())?);
        }
        self.action.make_ascii_lowercase();
        if self.action == "metadata" {
            print!("{}", metadata(&Self::command(), &["reboot", "off", "on", "monitor", "status", "list", "metadata"]));
            return Ok(());
        }
        let status = self.call()?.stdin(Stdio::null()).status().map_err(|error| Error::Start(self.stonith, error))?;
        if !status.success() {
            return Err(Error::Plugin(status));
        }
        // The fencer takes every word of a list for a node.
        if !self.quiet && !matches!(self.action.as_str(), "list" | "hostlist") {
            println!("success: {} {}", self.action, self.nodename.unwrap_or_default());
        }
        Ok(())
    }
}

/// `fence_legacy`: exits with 0 only if the plugin has succeeded.
pub fn run(args: &[String]) -> ExitCode {
    match harness_tool::options::read::<Arguments>(args) {
        Ok(arguments) => exit("fence_legacy", arguments.run(args.is_empty())),
        Err(code) => code,
    }
}

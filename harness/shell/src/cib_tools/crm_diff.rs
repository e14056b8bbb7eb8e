//! `crm_diff`: compare two CIBs, or apply a patch.

use std::process::ExitCode;

use super::tool::{Arguments, Environment, Finished, Report, Unreadable};
use crate::command_line::{Group, Opt, Tool, flag, valued};
use cib_core::patch::{Ordered, Patch, diff, diff_without_version};
use cib_core::xml::Document;

const INPUT: &[Opt] = &[
    valued('o', "original", "FILE", "the first configuration"),
    valued('O', "original-string", "XML", "the first configuration, as a string"),
    valued('n', "new", "FILE", "the configuration to compare it with"),
    valued('N', "new-string", "XML", "the second configuration, as a string"),
    valued('p', "patch", "FILE", "a patch to apply to the first configuration"),
    flag('s', "stdin", "read the configuration to compare with from standard input"),
];

const MODIFIERS: &[Opt] = &[
    flag(
        'c',
        "cib",
        "compare as CIBs: ignore the order of attributes, and give the patch a digest so that it fits \
         only one version",
    ),
    flag('u', "no-version", "leave the versions out of the patch"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_diff",
    about: "Compares two configurations and prints a patch that turns one into the other, or applies such a patch",
    groups: &[Group { key: "", title: "Input", options: INPUT }, Group { key: "", title: "How", options: MODIFIERS }],
    examples: "\nExit status: 0 if there is no difference or the patch was applied, 1 if there is one\n",
    ..Tool::EMPTY
};

/// `crm_diff`: compare two CIBs, or apply a patch.
pub fn crm_diff(args: &[String]) -> ExitCode {
    run(args, &Environment::of_process()).exit()
}

/// Runs the tool in this environment.
pub(super) fn run(args: &[String], env: &Environment) -> Finished {
    TOOL.run(args, env, |args, output| work(args, env, Report::on(TOOL.name, output)))
}

/// Reads a document from a string or a file, whichever is given, or from standard input if that is allowed.
fn document(
    args: &Arguments,
    env: &Environment,
    report: &mut Report,
    [text, file]: [&str; 2],
) -> Option<Result<Document, ()>> {
    let (name, read) = if let Some(value) = args.value(text) {
        let read = Document::parse(value).map_err(Unreadable::Xml).map(|mut doc| {
            doc.drop_text();
            doc
        });
        (text, read)
    } else {
        let file = if args.has("stdin") { "-" } else { args.value(file)? };
        (file, env.document(file))
    };
    Some(read.map_err(|error| report.unreadable(name, &error)))
}

fn work(args: &Arguments, env: &Environment, mut report: Report) -> Finished {
    let (cib, no_version) = (args.has("cib"), args.has("no-version"));
    if cib && no_version {
        return report.refuse("-u/--no-version incompatible with -c/--cib", 64);
    }
    let Some(old) = document(args, env, &mut report, ["original-string", "original"]) else {
        return report.refuse("Either --original or --original-string must be specified", 64);
    };
    let patch = args.value("patch").filter(|_| args.value("new-string").is_none());
    if patch.is_none() && args.value("new").is_none() && args.value("new-string").is_none() && !args.has("stdin") {
        return report.refuse("Either --new, --new-string, or --patch must be specified", 64);
    }
    let Ok(old) = old else { return report.refuse("Failed to parse original XML", 65) };
    if let Some(file) = patch {
        let Ok(patch) = env.document(file).inspect_err(|error| report.unreadable(file, error)) else {
            return report.refuse("Failed to parse patch XML", 65);
        };
        if no_version {
            report.complaint("Warning: -u/--no-version ignored with -p/--patch");
        }
        return apply(report, old, &Patch::from_pacemaker(patch), cib);
    }
    let Some(Ok(new)) = document(args, env, &mut report, ["new-string", "new"]) else {
        return report.refuse("Failed to parse new XML", 65);
    };
    let patch = if no_version {
        diff_without_version(&old, &new, Ordered::Yes)
    } else if cib {
        diff(&old, &new, Ordered::No).map(|patch| patch.with_digest(&new))
    } else {
        diff(&old, &new, Ordered::Yes)
    };
    let Some(patch) = patch else { return report.finish(0) };
    report.document("patchset", &patch.write_for_pacemaker());
    report.finish(1)
}

fn apply(mut report: Report, mut doc: Document, patch: &Patch, checked: bool) -> Finished {
    let result = if checked { patch.apply_checked(&mut doc) } else { patch.apply(&mut doc) };
    match result {
        Ok(()) => {
            report.document("updated", &doc.write());
            report.finish(0)
        }
        Err(e) => report.failed("Could not apply patch", e.code()),
    }
}

//! `crm_error`: explains result codes of the cluster's programs [TR-15].

use super::codes::Numbers;
use super::command_line::{Group, Tool, flag};
use super::output::Output;
use crate::cib_tools::tool::{Arguments, Environment, Finished};
use std::process::ExitCode;

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_error",
    about: "Explains a result code from a message, or with -X the exit status of a tool",
    parameters: "[--] [CODE…]",
    groups: &[Group {
        key: "codes",
        title: "Codes",
        options: &[
            flag('X', "exit", "the codes are exit codes of tools"),
            flag('r', "rc", "the codes are standard return codes: negative, or system errors"),
            flag('n', "name", "show their names, too"),
            flag('l', "list", "list all codes"),
        ],
    }],
    examples: "\nExamples:\n\nExplain exit status 105:\n\n  crm_error -X 105\n",
    ..Tool::EMPTY
};

/// `crm_error`.
pub fn crm_error(args: &[String]) -> ExitCode {
    TOOL.run(args, &Environment::of_process(), tell).exit()
}

fn tell(args: &Arguments, mut output: Output) -> Finished {
    let numbers = match args.options.iter().rev().find(|(name, _)| matches!(*name, "exit" | "rc")) {
        Some(("exit", _)) => Numbers::Exit,
        Some(_) => Numbers::Internal,
        None => Numbers::Legacy,
    };
    let list = args.has("list") || args.rest.is_empty();
    let codes: Vec<i32> = if list {
        numbers.range().filter(|&code| numbers.describe(code).name.is_some()).collect()
    } else {
        // Words that are not numbers count as unknown codes.
        args.rest.iter().map(|word| word.parse().unwrap_or(i32::MIN)).collect()
    };
    let (named, columns) = (args.has("name"), list || args.has("verbose"));
    for code in codes {
        let described = numbers.describe(code);
        let unknown = if numbers == Numbers::Exit { "CRM_EX_UNKNOWN" } else { "Unknown" };
        let (name, text) = (described.name.as_deref().unwrap_or(unknown), described.text);
        output.line(&match (columns, named) {
            (true, true) => format!("{code:5}: {name:<26}  {text}"),
            (true, false) => format!("{code:5}: {text}"),
            (false, true) => format!("{name} - {text}"),
            (false, false) => text.clone(),
        });
        let code = code.to_string();
        let attributes = [("code", code.as_str()), ("name", name), ("description", &text)];
        let attributes: Vec<_> = attributes.into_iter().filter(|(name, _)| named || *name != "name").collect();
        output.element("result-code", &attributes);
    }
    output.finish(0)
}

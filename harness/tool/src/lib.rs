//! What all commands of Metronome share: arguments, and files of users.
//!
//! This crate is a part of the program `metronome`. To embed the engine, use `harness`.

#[doc(hidden)]
pub mod archive;
pub mod compression;
pub mod file;
#[doc(hidden)]
pub mod help;
pub mod options;
#[cfg(unix)]
pub mod program;
pub mod reading;

use std::io::Write;

/// Prints a text and flushes it. If that fails, the program ends, as with `print!`.
pub fn print(text: &str) {
    print!("{text}");
    if let Err(error) = std::io::stdout().flush() {
        panic!("failed printing to stdout: {error}");
    }
}

/// From here on the program ends, without a panic, when `println!` cannot print.
pub fn end_when_output_is_lost() {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |info| {
        let text = info.payload().downcast_ref::<String>().map_or("", String::as_str);
        match text.strip_prefix("failed printing to stdout: ") {
            Some(reason) => lost(reason),
            None => usual(info),
        }
    }));
}

/// Ends the program if its output cannot be written. As with other programs, a closed pipe (`| head`) is not an error;
/// a full disk is one.
fn lost(reason: &str) -> ! {
    const BROKEN_PIPE: &str = "(os error 32)";
    if reason.ends_with(BROKEN_PIPE) {
        std::process::exit(141);
    }
    eprintln!("metronome: the output is not complete: write error: {reason}");
    std::process::exit(74);
}

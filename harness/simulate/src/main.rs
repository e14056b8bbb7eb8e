//! `simulate SCENARIO`, `simulate sweep` and `simulate replay`: the same as these commands of `metronome`, in a program
//! that compiles quickly.

/// As in `metronome`: simulations allocate much, and this allocator is faster than that of the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    harness_tool::end_when_output_is_lost();
    match harness_tool::reading::arguments(std::env::args_os().skip(1)) {
        Ok(args) => match args.first().map(String::as_str) {
            Some("sweep") => simulate::sweep(&args[1..]),
            Some("replay") => simulate::replay(&args[1..]),
            _ => simulate::simulate(&args),
        },
        Err(text) => {
            eprintln!("simulate: {text}");
            std::process::ExitCode::from(2)
        }
    }
}

//! `metronome`: see `metronome --help`.

/// Documents and tables are made and dropped all the time. The system's allocator returns large ones to the kernel each
/// time, which costs page faults.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    harness_tool::end_when_output_is_lost();
    match harness::shell::arguments(std::env::args_os()) {
        Ok(args) => harness::shell::run(&args),
        Err(text) => {
            eprintln!("metronome: {text}");
            std::process::ExitCode::from(2)
        }
    }
}

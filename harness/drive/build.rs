//! Sets `cfg(portable)` where the sockets have to do without the system calls of Linux. `METRONOME_PORTABLE=1` sets it
//! on Linux too, to test that code. It is no feature, so that `--all-features` does not turn it on.

use std::env;

fn main() {
    println!("cargo::rustc-check-cfg=cfg(portable)");
    println!("cargo::rerun-if-env-changed=METRONOME_PORTABLE");
    let linux = matches!(env::var("CARGO_CFG_TARGET_OS").as_deref(), Ok("linux" | "android"));
    if !linux || env::var("METRONOME_PORTABLE").as_deref() == Ok("1") {
        println!("cargo::rustc-cfg=portable");
    }
}

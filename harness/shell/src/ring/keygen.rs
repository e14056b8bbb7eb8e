//! `corosync-keygen`: makes an authentication key [QG-13].

use std::io::{Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::process::ExitCode;

use crate::command_line::getopt::{self, Word};
use crate::command_line::{flag, valued};
use crate::texts::error_text;
use harness_client::playground::current;
use harness_drive::control::socket_path;

const TOOL: &str = "corosync-keygen";
/// The key of this machine's node.
const KEY: &str = "/etc/corosync/authkey";
const SIZES: std::ops::RangeInclusive<usize> = 128..=4096;
/// The tool's options and help.
pub const OPTIONS: getopt::Tool = getopt::Tool {
    name: TOOL,
    about: "Generates the key that all nodes of a cluster share. Copy the file to the other nodes",
    parameters: "",
    options: &[
        valued('k', "key-file", "FILE", "the file to write (/etc/corosync/authkey)"),
        valued('s', "size", "BYTES", "the key length, 128 to 4096 (256)"),
        valued('r', "random-file", "FILE", "the source of random bytes (/dev/urandom)"),
        // Corosync has it in its help and manual, but refuses it. Here it works as described there.
        valued('m', "", "FILE", "an alias of -r"),
        flag('l', "less-secure", ""),
        flag('R', "renew", "replace the key on all nodes of the running cluster"),
        flag('F', "force", "with --renew: even if some nodes do not run"),
        flag('h', "help", "show this help"),
    ],
    notes: "",
};

fn fail(status: u8, text: String) -> ExitCode {
    eprintln!("{TOOL}: {text}");
    ExitCode::from(status)
}

/// `corosync-keygen`: make an authentication key.
pub fn corosync_keygen(args: &[String]) -> ExitCode {
    let words = match getopt::words(&OPTIONS, args) {
        Ok(words) => words,
        Err(error) => {
            eprintln!("{error}");
            println!("Error parsing command line options.");
            return ExitCode::from(1);
        }
    };
    let (mut file, mut source, mut size) = (KEY.to_owned(), "/dev/urandom".to_owned(), 256);
    let (mut renew, mut force) = (false, false);
    for word in words {
        match word {
            Word::Option('R') => renew = true,
            Word::Option('F') => force = true,
            Word::Valued('k', text) => file = text,
            Word::Valued('r' | 'm', text) => source = text,
            Word::Valued('s', text) => match text.parse().ok().filter(|n| SIZES.contains(n)) {
                Some(bytes) => size = bytes,
                None => {
                    let (low, high) = (SIZES.start(), SIZES.end());
                    return fail(1, format!("Unsupported key size (supported <{low},{high}>)\n"));
                }
            },
            Word::Option('h') => return OPTIONS.help(),
            _ => {}
        }
    }
    if renew && file != KEY {
        return fail(1, "--renew replaces the file that corosync.conf names: leave out --key-file".to_owned());
    } else if renew {
        return renew_key(&source, size, force).unwrap_or_else(|(status, text)| fail(status, text));
    }
    if file == KEY
        && let Err(reason) = current::ensure_outside()
    {
        return fail(2, format!("Could not create {file}: {reason}"));
    }
    println!("Corosync Cluster Engine Authentication key generator.");
    println!("Gathering {} bits for key from {source}.", size * 8);
    if source == "/dev/random" {
        println!("Press keys on your keyboard to generate entropy.");
    }
    write_key(&file, &source, size).unwrap_or_else(|(status, text)| fail(status, text))
}

fn renew_key(source: &str, size: usize, force: bool) -> Result<ExitCode, (u8, String)> {
    let key = draw(source, size)?;
    let renewed = super::Members::reach(&socket_path()).and_then(|mut members| members.renew_key(key, force));
    println!("{}", renewed.map_err(|why| (1, why.to_string()))?);
    Ok(ExitCode::SUCCESS)
}

fn draw(source: &str, size: usize) -> Result<Vec<u8>, (u8, String)> {
    let mut random =
        std::fs::File::open(source).map_err(|e| (1, format!("Failed to open random source: {}", error_text(&e))))?;
    let mut key = vec![0; size];
    // Corosync never ends if the source has too few bytes.
    random.read_exact(&mut key).map_err(|e| (1, format!("Could not read {source}: {}", error_text(&e))))?;
    Ok(key)
}

fn write_key(file: &str, source: &str, size: usize) -> Result<ExitCode, (u8, String)> {
    let key = draw(source, size)?;
    let mut out = std::fs::OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(file)
        .map_err(|e| (2, format!("Could not create {file}: {}", error_text(&e))))?;
    println!("Writing corosync key to {file}.");
    out.set_permissions(std::fs::Permissions::from_mode(0o400))
        .map_err(|e| (3, format!("Failed to set key file permissions to 0400: {}", error_text(&e))))?;
    out.write_all(&key).map_err(|e| (4, format!("Could not write {file}: {}", error_text(&e))))?;
    out.sync_all().map_err(|e| (5, format!("Could not close {file}: {}", error_text(&e))))?;
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_its_size_and_is_for_its_owner_only() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key");
        assert_eq!(write_key(path.to_str().unwrap(), "/dev/urandom", 128), Ok(ExitCode::SUCCESS));
        let data = std::fs::metadata(&path).unwrap();
        assert_eq!((data.len(), data.permissions().mode() & 0o777), (128, 0o400));
        let missing = folder.path().join("no/key");
        let (status, text) = write_key(missing.to_str().unwrap(), "/dev/urandom", 128).unwrap_err();
        assert_eq!(status, 2);
        assert!(text.ends_with(": No such file or directory"), "{text}");
    }
}

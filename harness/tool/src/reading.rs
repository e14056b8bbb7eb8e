//! Reads files of users in every common encoding, compressed or not.

use std::borrow::Cow;
use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind, Read};
#[cfg(unix)]
use std::os::fd::IntoRawFd;
#[cfg(unix)]
use std::os::unix::ffi::OsStrExt;
#[cfg(unix)]
use std::os::unix::fs::MetadataExt;

use cib_core::encoding;

use crate::compression::Compression;

/// The largest size of a file after unpacking. Files of users and of the scheduler are smaller, but a compressed file
/// can hold a thousand times its size.
const LARGEST: u64 = 1 << 30;

/// The content of a file; `-` is standard input. Unpacks files that are compressed with `gzip`, `xz` or `bzip2`, like
/// the scheduler's inputs.
///
/// # Errors
/// It cannot be read, or is damaged.
pub fn bytes(name: impl AsRef<std::path::Path>) -> io::Result<Vec<u8>> {
    let name = name.as_ref();
    let bytes = if name.as_os_str() == "-" {
        let mut bytes = Vec::new();
        io::stdin().lock().read_to_end(&mut bytes)?;
        bytes
    } else {
        at_rest(name)?
    };
    unpacked(bytes)
}

/// Decompresses bytes that were read already, if they are compressed.
///
/// # Errors
/// They are compressed and damaged.
pub fn unpacked(bytes: Vec<u8>) -> io::Result<Vec<u8>> {
    match Compression::of_content(&bytes) {
        Some(compression) => whole(compression.unpack(&bytes[..])),
        None => Ok(bytes),
    }
}

/// Reads a file, and again if another tool has written to it meanwhile. A file that keeps changing, such as a log, is
/// taken as it is.
fn at_rest(name: &std::path::Path) -> io::Result<Vec<u8>> {
    const TRIES: usize = 3;
    let state = || {
        let file = std::fs::metadata(name).ok().filter(std::fs::Metadata::is_file)?;
        #[cfg(unix)]
        let changed = (file.ino(), file.ctime(), file.ctime_nsec());
        #[cfg(not(unix))]
        let changed = file.modified().ok();
        Some((file.len(), changed))
    };
    for _ in 0..TRIES {
        let (before, bytes) = (state(), std::fs::read(name)?);
        if state() == before {
            return Ok(bytes);
        }
    }
    std::fs::read(name)
}

fn whole(packed: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    match packed.take(LARGEST + 1).read_to_end(&mut bytes)? as u64 {
        0..=LARGEST => Ok(bytes),
        _ => Err(io::Error::new(ErrorKind::FileTooLarge, format!("more than {LARGEST} bytes were packed in it"))),
    }
}

/// The text of a file; see [`encoding::text`].
///
/// # Errors
/// It cannot be read, or has bytes that could mean several things.
pub fn text(name: impl AsRef<std::path::Path>) -> io::Result<String> {
    encoding::text(&bytes(name)?).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

/// A document as text; see [`encoding::xml`].
///
/// # Errors
/// It cannot be read, or is not in the encoding that it declares.
pub fn xml(name: impl AsRef<std::path::Path>) -> io::Result<String> {
    let bytes = bytes(name)?;
    let changed = match encoding::xml(&bytes).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))? {
        Cow::Borrowed(text) if text.len() == bytes.len() => None,
        text => Some(text.into_owned()),
    };
    match changed {
        Some(text) => Ok(text),
        // This is the usual case, and does not copy a large file.
        None => String::from_utf8(bytes).map_err(|error| io::Error::new(ErrorKind::InvalidData, error)),
    }
}

/// An environment variable that is not empty. If it is not UTF-8, no file is found, but the tool does not use the
/// running cluster instead.
pub fn variable(name: &str) -> Option<String> {
    std::env::var_os(name).map(|value| value.to_string_lossy().into_owned()).filter(|value| !value.is_empty())
}

/// The arguments of this process as text. The name of a file that is not UTF-8 is replaced by another path to the file.
///
/// # Errors
/// An argument that is not UTF-8 and no file. The message says which.
pub fn arguments(given: impl Iterator<Item = OsString>) -> Result<Vec<String>, String> {
    given
        .map(|argument| {
            argument.into_string().or_else(|argument| {
                leading_to(&argument).ok_or_else(|| {
                    format!("'{}' is not UTF-8, and no file has that name", argument.as_encoded_bytes().escape_ascii())
                })
            })
        })
        .collect()
}

/// Replaces the name of a file by `/dev/fd/N`, also after `--OPTION=`. The file stays open until the program ends.
#[cfg(unix)]
fn leading_to(argument: &OsStr) -> Option<String> {
    let bytes = argument.as_bytes();
    let value = match bytes.iter().position(|&b| b == b'=') {
        Some(at) if bytes.starts_with(b"--") => at + 1,
        _ => 0,
    };
    let option = std::str::from_utf8(&bytes[..value]).ok();
    let file = std::fs::File::open(OsStr::from_bytes(&bytes[value..])).ok();
    option.zip(file).map(|(option, file)| format!("{option}/dev/fd/{}", file.into_raw_fd()))
}

#[cfg(not(unix))]
fn leading_to(_: &OsStr) -> Option<String> {
    None
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;
    use std::os::unix::ffi::OsStringExt;

    #[test]
    fn a_file_is_found_whatever_its_name_is() {
        let folder = tempfile::tempdir().unwrap();
        let name = folder.path().join(OsStr::from_bytes(b"J\xf6rg.xml"));
        std::fs::write(&name, "<cib/>").unwrap();
        let mut option = OsString::from("--xml-file=");
        option.push(&name);
        let given = [OsString::from("crm_verify"), name.into_os_string(), option];
        let read = arguments(given.into_iter()).unwrap();
        assert_eq!(read[0], "crm_verify");
        assert_eq!(text(&read[1]).unwrap(), "<cib/>");
        assert_eq!(text(read[2].strip_prefix("--xml-file=").unwrap()).unwrap(), "<cib/>");
        let lost = arguments([OsString::from_vec(b"J\xf6rg".to_vec())].into_iter()).unwrap_err();
        assert_eq!(lost, r"'J\xf6rg' is not UTF-8, and no file has that name");
    }

    #[test]
    fn what_was_packed_is_read_like_what_was_not() {
        let plain = b"<cib/>".repeat(1000);
        let packed = [Compression::Gzip, Compression::Bzip2, Compression::Xz]
            .map(|compression| compression.pack(&plain).unwrap());
        for packed in packed.into_iter().chain([plain.clone()]) {
            assert_eq!(unpacked(packed.clone()).unwrap(), plain);
            assert!(packed == plain || unpacked(packed[..packed.len() / 2].to_vec()).is_err());
        }
    }
}

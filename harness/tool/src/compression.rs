//! Compressed files: `gzip`, `bzip2` and `xz`.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

/// The most memory that an `xz` file may ask for. `xz -9` needs 65 MiB, see xz(1).
const XZ_MEMORY_KIB: u32 = 256 << 10;

/// How a file is compressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Compression {
    /// `gzip`, RFC 1952.
    Gzip,
    /// `bzip2`.
    Bzip2,
    /// `xz`.
    Xz,
}

impl Compression {
    /// Recognises compressed content by its first six bytes.
    pub fn of_content(bytes: &[u8]) -> Option<Compression> {
        match bytes {
            [b'B', b'Z', b'h', b'1'..=b'9', ..] => Some(Compression::Bzip2),
            [0x1F, 0x8B, 8, ..] => Some(Compression::Gzip),
            [0xFD, b'7', b'z', b'X', b'Z', 0, ..] => Some(Compression::Xz),
            _ => None,
        }
    }

    /// How to write a file: compressed as it is, or else as the end of its name says.
    pub fn of_file(path: &Path) -> Option<Compression> {
        let mut first = [0; 6];
        let read = path.is_file() && File::open(path).and_then(|mut file| file.read_exact(&mut first)).is_ok();
        Compression::of_content(&first).filter(|_| read).or_else(|| match path.extension()?.to_str()? {
            "bz2" => Some(Compression::Bzip2),
            "gz" => Some(Compression::Gzip),
            "xz" => Some(Compression::Xz),
            _ => None,
        })
    }

    /// Reads the content of `packed`, which may be several compressed streams in a row.
    pub fn unpack<'a>(self, packed: impl Read + 'a) -> Box<dyn Read + 'a> {
        match self {
            Compression::Gzip => Box::new(flate2::read::MultiGzDecoder::new(packed)),
            Compression::Bzip2 => Box::new(bzip2::read::MultiBzDecoder::new(packed)),
            Compression::Xz => Box::new(lzma_rust2::XzReader::new_mem_limit(packed, true, XZ_MEMORY_KIB)),
        }
    }

    /// Compresses `content`.
    ///
    /// # Errors
    /// The compressor failed.
    pub fn pack(self, content: &[u8]) -> io::Result<Vec<u8>> {
        fn filled<W: Write>(mut packer: W, content: &[u8]) -> io::Result<W> {
            packer.write_all(content).map(|()| packer)
        }
        match self {
            Compression::Gzip => {
                filled(flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default()), content)?.finish()
            }
            Compression::Bzip2 => {
                filled(bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::best()), content)?.finish()
            }
            Compression::Xz => {
                filled(lzma_rust2::XzWriter::new(Vec::new(), lzma_rust2::XzOptions::with_preset(1))?, content)?.finish()
            }
        }
    }
}

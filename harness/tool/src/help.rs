//! Wraps the help texts of all commands.

use textwrap::core::display_width;
use textwrap::{Options, WordSeparator, WordSplitter};

/// The width of help texts, in columns.
const WIDTH: usize = 80;
/// The last column at which a description can be continued.
const MAX_INDENT: usize = 60;

/// Wraps long lines at blanks, so that option names and paths stay whole.
///
/// In a line of a table, the description continues in its own column. Other lines keep their indentation.
pub fn wrap(text: &str) -> String {
    text.split('\n').map(wrap_line).collect::<Vec<_>>().join("\n")
}

fn wrap_line(line: &str) -> String {
    if display_width(line) <= WIDTH {
        return line.to_owned();
    }
    let mut columns = line.rmatch_indices("  ").map(|(at, gap)| at + gap.len());
    let (label, text) = line.split_at(columns.find(|&at| display_width(&line[..at]) <= MAX_INDENT).unwrap_or(0));
    let indent = " ".repeat(display_width(label));
    let options = Options::new(WIDTH)
        .initial_indent(label)
        .subsequent_indent(&indent)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation)
        .break_words(false);
    textwrap::fill(text, options)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_continues_in_its_column() {
        let text = "x".repeat(62);
        for label in ["  --all   ", "  \u{1b}[1m--all\u{1b}[0m   ", "          "] {
            let wrapped = wrap(&format!("Options:\n{label}{text} --one-shot\n"));
            assert_eq!(wrapped, format!("Options:\n{label}{text}\n          --one-shot\n"));
        }
    }
}

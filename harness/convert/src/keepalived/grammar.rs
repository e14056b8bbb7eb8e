//! Reads the language of `keepalived.conf` [OS-8.1]: first directives that work on lines (included files, conditions,
//! definitions, repetitions), then statements with their blocks.

use std::collections::HashMap;

use super::super::error::{Error, KeepalivedError};
use super::super::model::DEPTH;

/// The maximum number of bytes in all lines, after repetitions and definitions.
const BYTES: usize = 64 << 20;
/// The maximum number of lines, more than any configuration has even after repetitions.
const LINES: usize = 1_000_000;

/// A statement: its words, and the statements in its braces.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Statement {
    pub(super) words: Vec<String>,
    pub(super) block: Vec<Statement>,
}

impl Statement {
    pub(super) fn name(&self) -> &str {
        self.words.first().map_or("", String::as_str)
    }

    /// The first word after the name.
    pub(super) fn value(&self) -> &str {
        self.words.get(1).map_or("", String::as_str)
    }

    /// All words after the name.
    pub(super) fn rest(&self) -> String {
        self.words.get(1..).unwrap_or_default().join(" ")
    }

    /// The statement with this name in the block. If there are several, the last one wins.
    pub(super) fn get(&self, name: &str) -> Option<&Statement> {
        self.block.iter().rev().find(|statement| statement.name() == name)
    }

    /// The statements in all blocks with this name.
    pub(super) fn entries(&self, name: &str) -> Vec<&Statement> {
        self.block.iter().filter(|statement| statement.name() == name).flat_map(|block| &block.block).collect()
    }

    /// The word after this one.
    pub(super) fn option(&self, name: &str) -> Option<&str> {
        self.words.iter().skip_while(|word| *word != name).nth(1).map(String::as_str)
    }

    /// The value of a statement in the block.
    pub(super) fn setting(&self, name: &str) -> Option<&str> {
        self.get(name).map(Statement::value).filter(|value| !value.is_empty())
    }
}

/// Finds the files for an `include`. Takes its pattern and the file that it is in, and returns names and texts.
pub(in super::super) type Include<'i> = dyn Fn(&str, &str) -> Result<Vec<(String, String)>, Error> + 'i;

/// A configuration for one node.
#[derive(Debug, Default)]
pub(super) struct Parsed {
    pub(super) statements: Vec<Statement>,
    /// Patterns of `include` that no file matches.
    pub(super) missing: Vec<String>,
}

/// Reads a file for a node.
///
/// # Errors
/// What is wrong, with file and line.
pub(super) fn read(file: &str, text: &str, node: &str, include: &Include<'_>) -> Result<Parsed, Error> {
    let definitions = HashMap::from([("_INSTANCE".to_owned(), node.to_owned())]);
    let mut lines = Lines { node, include, definitions, read: (0, 0), out: Vec::new(), missing: Vec::new() };
    lines.file(file, text, 0)?;
    Ok(Parsed { statements: statements(&lines.out)?, missing: lines.missing })
}

/// The position of a line: its file and number.
type Place = (String, usize);

struct Lines<'l> {
    node: &'l str,
    include: &'l Include<'l>,
    definitions: HashMap<String, String>,
    /// How many lines and bytes were read.
    read: (usize, usize),
    out: Vec<(Place, Vec<Token>)>,
    missing: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Token {
    Word(String),
    Open,
    Close,
}

impl Lines<'_> {
    fn file(&mut self, file: &str, text: &str, depth: usize) -> Result<(), Error> {
        if depth > DEPTH {
            return Err(Error::IncludeCycle(file.to_owned()));
        }
        let mut lines = text.lines().enumerate();
        while let Some((at, line)) = lines.next() {
            let mut line = line.to_owned();
            while let Some(more) = line.trim_end().strip_suffix('\\') {
                let joint = if more.trim_start().starts_with('$') { "\n" } else { " " };
                let next = lines.next().map_or("", |(_, next)| next);
                line = format!("{}{joint}{next}", more.trim_end());
            }
            self.line(file, at + 1, &line, depth).map_err(|error| error.at_line(file, at + 1))?;
        }
        Ok(())
    }

    fn line(&mut self, file: &str, number: usize, line: &str, depth: usize) -> Result<(), Error> {
        self.read = (self.read.0 + 1, self.read.1 + line.len());
        if self.read.0 > LINES || self.read.1 > BYTES {
            return Err(KeepalivedError::TooLarge { lines: LINES, bytes: BYTES }.into());
        }
        if depth > DEPTH {
            return Err(KeepalivedError::DefinitionCycle.into());
        }
        let mut line = line.trim();
        if let Some(condition) = line.strip_prefix('@') {
            let (id, rest) = condition.split_once(char::is_whitespace).unwrap_or((condition, ""));
            let short = self.node.split('.').next().unwrap_or_default();
            let holds = match id.strip_prefix('^') {
                Some(id) => id != self.node && id != short,
                None => id == self.node || id == short,
            };
            if !holds {
                return Ok(());
            }
            line = rest.trim();
        }
        if let Some((name, value)) = definition(line) {
            // Names in the value are replaced where it is used.
            self.definitions.insert(name.to_owned(), value.to_owned());
            return Ok(());
        }
        if let Some(rest) = line.strip_prefix("~SEQ(") {
            return self.repeat(file, number, rest, depth);
        }
        if let Some(rest) = line.strip_prefix("~LST(") {
            return self.list(file, number, rest, depth);
        }
        let expanded = self.expanded(line)?;
        if expanded != line || expanded.contains('\n') {
            return expanded.lines().try_for_each(|line| self.line(file, number, line, depth + 1));
        }
        let tokens = tokens(&expanded)?;
        match &tokens[..] {
            [Token::Word(word), second, ..] if word.starts_with("include") && word != "include_check" => {
                let pattern = match (second, tokens.len()) {
                    (Token::Word(pattern), 2) => pattern,
                    // Its braces begin no block.
                    _ => expanded.split_whitespace().nth(1).unwrap_or_default(),
                };
                let files = (self.include)(pattern, file)?;
                if files.is_empty() {
                    self.missing.push(pattern.to_owned());
                }
                files.iter().try_for_each(|(name, text)| self.file(name, text, depth + 1))
            }
            [] => Ok(()),
            _ => {
                self.out.push(((file.to_owned(), number), tokens));
                Ok(())
            }
        }
    }

    /// `~SEQ(NAME, FROM, STEP, TO) TEXT`; without FROM or STEP they are 1.
    fn repeat(&mut self, file: &str, number: usize, rest: &str, depth: usize) -> Result<(), Error> {
        let wrong = || KeepalivedError::MalformedSequence;
        let (head, text) = rest.split_once(')').ok_or_else(wrong)?;
        let head = (0..DEPTH).try_fold(head.to_owned(), |head, _| self.expanded(&head))?;
        let mut parts = head.split(',').map(str::trim);
        let name = parts.next().ok_or_else(wrong)?.to_owned();
        let numbers: Vec<i64> = parts.map(str::parse).collect::<Result<_, _>>().map_err(|_| wrong())?;
        let (from, step, to) = match numbers[..] {
            [to] => (1, 1, to),
            [from, to] => (from, if from <= to { 1 } else { -1 }, to),
            [from, step, to] if step != 0 => (from, step, to),
            _ => return Err(wrong().into()),
        };
        let mut value = from;
        while if step > 0 { value <= to } else { value >= to } {
            self.definitions.insert(name.clone(), value.to_string());
            self.line(file, number, text, depth + 1)?;
            value = value.checked_add(step).ok_or_else(wrong)?;
        }
        self.definitions.remove(&name);
        Ok(())
    }

    /// `~LST(NAME, VALUE...) TEXT` or `~LST({NAME...}, {VALUE...}...) TEXT`
    fn list(&mut self, file: &str, number: usize, rest: &str, depth: usize) -> Result<(), Error> {
        let (head, text) = rest.split_once(')').ok_or(KeepalivedError::MalformedList)?;
        let head = self.expanded(head.trim())?;
        let rows = head.split_terminator(if head.starts_with('{') { '}' } else { ',' });
        let mut rows = rows.map(|row| row.rsplit('{').next().unwrap_or(row).split(',').map(str::trim));
        let names: Vec<&str> = rows.next().into_iter().flatten().collect();
        for mut values in rows {
            for name in &names {
                self.definitions.insert((*name).to_owned(), values.next().unwrap_or_default().to_owned());
            }
            self.line(file, number, text, depth + 1)?;
        }
        self.definitions.retain(|name, _| !names.contains(&name.as_str()));
        Ok(())
    }

    /// Replaces names by their defined values.
    fn expanded(&self, text: &str) -> Result<String, KeepalivedError> {
        let mut out = String::new();
        let mut rest = text;
        while let Some(at) = rest.find('$') {
            out.push_str(&rest[..at]);
            rest = &rest[at + 1..];
            let (braced, inner) = rest.strip_prefix('{').map_or((false, rest), |inner| (true, inner));
            let end = inner.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(inner.len());
            let (name, after) = inner.split_at(end);
            match self.definitions.get(name) {
                Some(value) => {
                    out.push_str(value);
                    rest = if braced { after.strip_prefix('}').unwrap_or(after) } else { after };
                }
                // In quotes, it may be a variable of the shell that runs a script.
                None if braced && out.matches('"').count().is_multiple_of(2) && !out.contains(['#', '!']) => {
                    return Err(KeepalivedError::Undefined(name.to_owned()));
                }
                None => out.push('$'),
            }
            if out.len() > LINES {
                return Err(KeepalivedError::DefinitionTooLarge);
            }
        }
        Ok(out + rest)
    }
}

/// `$NAME=VALUE`
fn definition(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.strip_prefix('$')?.split_once('=')?;
    let is_name = !name.trim().is_empty() && name.trim().chars().all(|c| c.is_alphanumeric() || c == '_');
    is_name.then(|| (name.trim(), value.trim()))
}

/// Splits a line into words and braces. Comments begin with `#` or `!` outside of quotes.
fn tokens(line: &str) -> Result<Vec<Token>, KeepalivedError> {
    let mut tokens = Vec::new();
    let mut word: Option<String> = None;
    let mut characters = line.chars();
    while let Some(c) = characters.next() {
        match c {
            '#' | '!' => break,
            '{' | '}' => {
                tokens.extend(word.take().map(Token::Word));
                tokens.push(if c == '{' { Token::Open } else { Token::Close });
            }
            '"' => {
                let text = word.get_or_insert_default();
                loop {
                    match characters.next() {
                        Some('"') => break,
                        Some('\\') => text.extend(characters.next()),
                        Some(c) => text.push(c),
                        None => return Err(KeepalivedError::UnclosedQuote),
                    }
                }
            }
            c if c.is_whitespace() => tokens.extend(word.take().map(Token::Word)),
            c => word.get_or_insert_default().push(c),
        }
    }
    tokens.extend(word.map(Token::Word));
    Ok(tokens)
}

/// Makes a statement of the words so far.
fn finish(words: &mut Vec<String>, done: &mut [Vec<Statement>]) {
    if let (false, Some(level)) = (words.is_empty(), done.last_mut()) {
        level.push(Statement { words: std::mem::take(words), block: Vec::new() });
    }
}

/// Makes statements of lines. A brace may be on the line after its statement, and a block on a single line.
fn statements(lines: &[(Place, Vec<Token>)]) -> Result<Vec<Statement>, Error> {
    let mut open: Vec<(Statement, &Place)> = Vec::new();
    let mut done: Vec<Vec<Statement>> = vec![Vec::new()];
    for (place, tokens) in lines {
        let at = |error| Error::Keepalived(error).at_line(&place.0, place.1);
        let mut words: Vec<String> = Vec::new();
        for token in tokens {
            match token {
                Token::Word(word) => words.push(word.clone()),
                Token::Open if open.len() > DEPTH => {
                    return Err(at(KeepalivedError::TooDeep));
                }
                Token::Open => {
                    finish(&mut words, &mut done);
                    let head = done.last_mut().and_then(Vec::pop).ok_or_else(|| at(KeepalivedError::UnnamedBlock))?;
                    open.push((head, place));
                    done.push(Vec::new());
                }
                Token::Close => {
                    finish(&mut words, &mut done);
                    let (mut head, _) = open.pop().ok_or_else(|| at(KeepalivedError::UnmatchedBrace))?;
                    head.block.extend(done.pop().unwrap_or_default());
                    done.last_mut().into_iter().for_each(|level| level.push(std::mem::take(&mut head)));
                }
            }
        }
        finish(&mut words, &mut done);
    }
    match open.pop() {
        Some((head, (file, line))) => {
            Err(Error::from(KeepalivedError::UnclosedBlock(head.name().to_owned())).at_line(file, *line))
        }
        None => Ok(done.pop().unwrap_or_default()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str, node: &str) -> Result<Vec<Statement>, Error> {
        let include = |pattern: &str, _: &str| {
            Ok(match pattern {
                "one.conf" | "{one,two}.conf" => vec![("one.conf".to_owned(), "priority 7\n".to_owned())],
                "self.conf" => vec![("self.conf".to_owned(), "include self.conf\n".to_owned())],
                _ => Vec::new(),
            })
        };
        read("k.conf", text, node, &include).map(|parsed| parsed.statements)
    }

    fn shown(statements: &[Statement]) -> String {
        let one = |s: &Statement| match &s.block[..] {
            [] => s.words.join(" "),
            block => format!("{}{{{}}}", s.words.join(" "), shown(block)),
        };
        statements.iter().map(one).collect::<Vec<_>>().join(";")
    }

    #[test]
    fn blocks_in_every_form() {
        let text = "a b\n{\n  c \"d # e\" ! f\n}\ng { h }\ni {\n j { k\n l } m 1\n}\n";
        assert_eq!(shown(&parsed(text, "n").expect("statements")), "a b{c d # e};g{h};i{j{k;l};m 1}");
    }

    #[test]
    fn braces_in_an_include_belong_to_its_pattern() {
        assert_eq!(shown(&parsed("include {one,two}.conf # both\n", "n").expect("statements")), "priority 7");
    }

    #[test]
    fn lines_are_for_a_node_defined_and_repeated() {
        let text = "$NIC=eth5\n@lb1 priority 101\n\
            @lb2 priority 100\n@^lb1 x\ninterface ${NIC}\n\
            ~SEQ(i, 1, 2, 5) 10.0.0.$i\ninclude one.conf\n\
            include none*.conf\n$TWO=a 1 \\\n\
            b 2\n$TWO\n";
        let lb1 = shown(&parsed(text, "lb1.example.org").expect("statements"));
        assert_eq!(lb1, "priority 101;interface eth5;10.0.0.1;10.0.0.3;10.0.0.5;priority 7;a 1;b 2");
        assert!(shown(&parsed(text, "lb2").expect("statements")).starts_with("priority 100;x;"));
    }

    #[test]
    fn errors_have_a_position() {
        let error = |text: &str| parsed(text, "n").unwrap_err().to_string();
        assert_eq!(error("a {\n b\n"), "k.conf:1: the block of a is not closed");
        assert_eq!(error("a\n}\n"), "k.conf:2: unmatched '}'");
        assert_eq!(error("x \"y\n"), "k.conf:1: a quote is not closed");
        assert_eq!(
            error("\npriority ${PRIO}\n"),
            "k.conf:2: ${PRIO} has no value: this is a template, fill it in first"
        );
        assert!(error("include self.conf\n").contains("cycle"));
    }

    #[test]
    fn expansion_is_lazy_and_bounded() {
        let text = "$ONE=a ${N}\n~LST(N, 1, 2) $ONE\n~LST({A, B}, {x, y}, {z}) $A $B\n";
        assert_eq!(shown(&parsed(text, "n").expect("statements")), "a 1;a 2;x y;z");
        for endless in ["$A=x $A\n$A\n", "~SEQ(i, 999999999999)\n", &"a {\n".repeat(99)] {
            let error = parsed(endless, "n").unwrap_err().to_string();
            assert!(error.contains("cycle") || error.contains("more than"));
        }
    }
}

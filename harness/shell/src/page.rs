//! Makes a web page of the status display.

use crate::cib_tools::tool::escape;
use std::iter::Peekable;

/// A line of the display: its indentation, and its text.
type Line<'t> = (usize, &'t str);

/// What comes before the text.
#[derive(Debug, Default)]
pub(super) struct Head {
    /// Whether the page is the answer of a CGI program (RFC 3875, section 6).
    pub(super) cgi: bool,
    pub(super) title: Option<String>,
    pub(super) stylesheet: Option<String>,
}

const DOCTYPE: &str = "<!DOCTYPE html>";

/// Whether an output is a page that a web server sends as it is.
pub(super) fn is_page(output: &str) -> bool {
    output.starts_with(DOCTYPE)
}

/// The page. Lists in the text become lists of the page.
pub(super) fn page(head: &Head, text: &str) -> String {
    let lines = text.lines().filter(|line| !line.trim().is_empty()).map(|line| {
        let inner = line.trim_start();
        inner.strip_prefix("* ").map_or((0, inner), |item| ((line.len() - inner.len()) / 2, item))
    });
    let mut lines = lines.peekable();
    let header = if head.cgi { "Content-Type: text/html\n\n" } else { "" };
    let title = escape(head.title.as_deref().unwrap_or("Cluster Status"));
    let style = head
        .stylesheet
        .as_ref()
        .map_or_else(String::new, |uri| format!("<link rel=\"stylesheet\" href=\"{}\">\n", escape(uri)));
    let mut page = format!(
        "{header}{DOCTYPE}\n<html lang=\"en\">\n\
         <head>\n<meta charset=\"utf-8\">\n\
         <title>{title}</title>\n{style}</head>\n\
         <body>\n",
    );
    while let Some((_, line)) = lines.next() {
        let element = if lines.peek().is_some_and(|next| next.0 > 0) { "h2" } else { "p" };
        page.push_str(&format!("<{element}>{}</{element}>\n", escape(line.trim_end_matches(':'))));
        list(&mut lines, 0, &mut page);
    }
    page.push_str("</body>\n</html>\n");
    page
}

/// Writes a list of the lines that are indented more than `above`.
fn list<'t>(lines: &mut Peekable<impl Iterator<Item = Line<'t>>>, above: usize, page: &mut String) {
    if lines.peek().is_none_or(|next| next.0 <= above) {
        return;
    }
    page.push_str("<ul>\n");
    while let Some((depth, line)) = lines.next_if(|next| next.0 > above) {
        page.push_str(&format!("<li>{}\n", escape(line.trim_end())));
        list(lines, depth, page);
        page.push_str("</li>\n");
    }
    page.push_str("</ul>\n");
}

#[cfg(test)]
mod tests {
    #[test]
    fn lists_in_lists() {
        let text = "Node List:\n  * Node a:\n    * x < y\n  * Online: [ b ]\n\n  Nothing is done\n";
        let page = super::page(&super::Head::default(), text);
        let body = page.split_once("<body>\n").expect("a body").1;
        let lists = "<ul>\n<li>Node a:\n<ul>\n<li>x &lt; y\n</li>\n</ul>\n</li>\n<li>Online: [ b ]\n</li>\n</ul>\n";
        assert_eq!(body, format!("<h2>Node List</h2>\n{lists}<p>Nothing is done</p>\n</body>\n</html>\n"));
    }
}

//! Two people edit one document. Their changes are merged, and a copy elsewhere is brought up to date and back.

use cib_core::{Choice, Conflict, Diff, Document, diff, merge};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let base: Document = "<site><motd>hello</motd><db port='5432'/></site>".parse()?;
    let ours: Document = "<site><motd>welcome</motd><db port='5433'/></site>".parse()?;
    let theirs: Document = "<site><motd>hi</motd><db port='6432'/></site>".parse()?;
    let choose = |it: &Conflict| if it.path == "/site/db/@port" { Choice::Theirs } else { Choice::Ours };
    let merged = merge(&base, &ours, &theirs).or_else(|conflicts| conflicts.resolve(choose))?;

    let (message, mut copy) = (diff(&base, &merged).to_string(), base.clone());
    let received: Diff = message.parse()?;
    for edit in received.edits() {
        println!("{edit}: {:?} to {:?}", edit.old, edit.new); // modify /site/motd/text(): Some("hello") to ...
    }
    received.apply(&mut copy)?; // gives `merged` or an error, never anything else
    assert_eq!(copy, "<site><motd>welcome</motd><db port='6432'/></site>".parse()?);
    received.invert()?.apply(&mut copy)?;
    assert_eq!(copy, base);
    Ok(())
}

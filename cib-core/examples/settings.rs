//! Two people edit one document. Their changes are merged, and a copy elsewhere is brought up to date.

use cib_core::{Diff, Document, diff, merge};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let base: Document = "<site><motd>hello</motd><db port='5432'/></site>".parse()?;
    let ours: Document = "<site><motd>welcome</motd><db port='5432'/></site>".parse()?;
    let theirs: Document = "<site><motd>hello</motd><db port='6432'/></site>".parse()?;
    let merged = merge(&base, &ours, &theirs)?; // or an error that names what both changed

    let message = diff(&base, &merged).to_string();
    let mut copy = base.clone();
    message.parse::<Diff>()?.apply(&mut copy)?; // gives `merged` or an error, never anything else
    assert_eq!(copy, merged);
    println!("{copy}");
    Ok(())
}

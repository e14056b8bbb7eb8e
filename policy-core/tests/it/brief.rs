//! A brief query of the CIB leaves out only what no display of the cluster's state shows.

use cib_core::cib::{CallOptions, Cib, Holder, Operation, Request};
use cib_core::xml::{Document, Limits};
use policy_core::display::report::{Display, Monitor, Report, monitor};
use policy_core::scheduler::model::Model;
use policy_core::{Options, prepare};

/// All output of `crm_mon`, as text and as XML.
fn shown(cib: Document) -> Option<Vec<String>> {
    let cib = prepare(cib).ok()?;
    let all = Monitor { display: Display { inactive: true, detail: true, ..Display::default() }, ..Monitor::whole() };
    let counts = Monitor { operations: false, display: Display { by_node: true, ..all.display }, ..Monitor::whole() };
    let show = |(what, mut report): (&Monitor, Report)| {
        monitor(&mut Model::read(&cib, &Options::default()).ok()?, &cib, what, 0, &mut report);
        Some(report.elements().map_or_else(|| report.merged(), Document::write))
    };
    [(&all, Report::new()), (&counts, Report::new()), (&all, Report::of_elements("all"))]
        .into_iter()
        .map(show)
        .collect()
}

#[test]
#[ignore = "needs corpus:scheduler"]
fn every_cluster_of_the_corpus_looks_the_same() {
    let files = std::fs::read_dir(testkit::corpus("scheduler/xml")).unwrap();
    let request = Request { options: CallOptions::BRIEF, ..Request::new(Operation::Query) };
    let mut shortened = 0;
    for file in files.flatten().map(|file| file.path()) {
        let Ok(whole) = Document::parse_bytes(&std::fs::read(&file).unwrap(), &Limits::file()) else { continue };
        let brief = Cib::from_document(whole.clone()).perform(&request, Holder::File).output.unwrap();
        if brief.write() != whole.write() {
            shortened += 1;
            assert_eq!(shown(brief), shown(whole), "{}", file.display());
        }
    }
    println!("{shortened} documents were shortened");
    assert!(shortened > 100);
}

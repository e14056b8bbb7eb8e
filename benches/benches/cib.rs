//! The document of a large cluster: 10,000 resources with their status, about 17 MB.
//!
//! What reads the whole document is counted in bytes, what touches one element in elements. Whatever changes a document
//! gets a fresh one in each round.

use benches::large_cib::{document, pair};
use cib_core::cib::{Cib, Holder, Operation, Request};
use cib_core::patch::{self, Ordered, digest};
use cib_core::schema;
use cib_core::xml::{Document, Limits};
use criterion::BatchSize::PerIteration;
use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use std::hint::black_box;
use std::sync::LazyLock;

const RESOURCES: usize = 10_000;

static TEXT: LazyLock<String> = LazyLock::new(|| document(RESOURCES));
/// The document, and a copy with one change.
static PAIR: LazyLock<(Document, Document)> = LazyLock::new(|| pair(&TEXT, RESOURCES));

fn whole(c: &mut Criterion) {
    let (doc, changed) = &*PAIR;
    let mut group = c.benchmark_group("cib-10000");
    group.throughput(Throughput::Bytes(TEXT.len() as u64));
    group.bench_function("parse", |b| b.iter(|| Document::parse_with(black_box(&TEXT), &Limits::file())));
    group.bench_function("write", |b| b.iter(|| black_box(doc).write()));
    group.bench_function("digest", |b| b.iter(|| digest::versioned(black_box(doc))));
    group.bench_function("clone", |b| b.iter(|| black_box(doc).clone()));
    group.bench_function("diff one change", |b| b.iter(|| patch::diff(black_box(doc), changed, Ordered::Yes)));
    group.bench_function("exact diff one change", |b| b.iter(|| cib_core::diff(black_box(doc), changed)));
    group.bench_function("merge two changes", |b| {
        let mut theirs = doc.clone();
        theirs.set_attr(doc.find_id(doc.root(), "rsc0-ma-p").expect("the first"), "value", "98");
        b.iter(|| cib_core::merge(black_box(doc), changed, &theirs).expect("no conflict"));
    });

    // The status, which is most of the text, has no schema.
    group.throughput(Throughput::Elements(RESOURCES as u64));
    group.bench_function("validate", |b| b.iter(|| schema::validate(black_box(doc)).expect("valid")));

    group.throughput(Throughput::Elements(1));
    group.bench_function("xpath by id", |b| b.iter(|| doc.select_or_empty(black_box("//primitive[@id='rsc5000']"))));
    group.bench_function("apply one change", |b| {
        let patch = patch::diff(doc, changed, Ordered::Yes).expect("one change");
        b.iter_batched_ref(|| doc.clone(), |doc| patch.apply(doc).expect("it fits"), PerIteration);
    });
}

fn operations(c: &mut Criterion) {
    let modify = |section, xml: &str| {
        Request::new(Operation::Modify).section(section).input(Document::parse(xml).expect("well-formed"))
    };
    // Like a member's copy, it has been changed and validated before.
    let running = || {
        let mut cib = Cib::from_document(PAIR.0.clone());
        let first = modify("resources", "<nvpair id='rsc0-ma-p' value='99'/>");
        cib.perform(&first, Holder::Member).result.expect("valid");
        cib
    };
    let mut group = c.benchmark_group("operation-10000");
    group.throughput(Throughput::Elements(1));
    for (name, request) in [
        ("modify status", modify("status", "<node_state id='9' uname='node9' crmd='0'/>")),
        ("modify configuration", modify("resources", "<nvpair id='rsc5000-ma-p' value='99'/>")),
    ] {
        let perform = |cib: &mut Cib| cib.perform(&request, Holder::Member).patch.expect("something changes");
        group.bench_function(name, |b| b.iter_batched_ref(running, perform, PerIteration));
    }
}

criterion_group!(name = cib; config = Criterion::default().sample_size(20); targets = whole, operations);
criterion_main!(cib);

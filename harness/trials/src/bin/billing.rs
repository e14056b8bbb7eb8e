//! A Kubernetes service with logs, metrics, probes and graceful shutdown. One pod numbers invoices, and every pod
//! serves the latest number. `billing.yaml` in this crate deploys it.

use axum::extract::State;
use axum::http::StatusCode;
use axum::{Router, routing::get};
use harness_fleet::{Config, Fleet, RequestError, Token};
use metrics_exporter_prometheus::PrometheusBuilder;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let setting = |name| std::env::var(name).map_err(|error| format!("{name}: {error}"));
    let mut terminate = signal(SignalKind::terminate())?;
    tracing_subscriber::fmt().init();
    let metrics = PrometheusBuilder::new().install_recorder()?;

    let config = Config::new(setting("POD_NAME")?)
        .stateful_set(&setting("FLEET_SERVICE")?, setting("FLEET_VOTERS")?.parse()?)
        .secret(setting("FLEET_SECRET")?)
        .state_dir(setting("FLEET_STATE_DIR")?);
    let fleet = tokio::select! {
        fleet = Fleet::join(config) => fleet?,
        _ = terminate.recv() => return Ok(()),
    };

    let routes = Router::new()
        .route("/last", get(last))
        .route("/live", get(live))
        .route("/ready", get(ready))
        .route("/metrics", get(async move || metrics.render()))
        .with_state(fleet.clone());
    let listener = TcpListener::bind((setting("POD_IP")?, 8080)).await?;

    // On SIGTERM: finish the current invoice, hand over leadership, answer open requests, then leave.
    let billing = bill(fleet.clone(), async move { _ = terminate.recv().await });
    axum::serve(listener, routes).with_graceful_shutdown(billing).await?;
    fleet.leave().await;
    Ok(())
}

async fn bill(fleet: Fleet, stop: impl Future<Output = ()>) {
    let mut billing = fleet.exactly_one("billing");
    tokio::pin!(stop);
    loop {
        let turn = tokio::select! {
            biased;
            () = &mut stop => return,
            turn = billing.turn() => turn,
        };
        let Some(turn) = turn else { return };
        if let Some(Err(error)) = turn.run(invoice(&fleet, turn.token())).await {
            tracing::warn!("no invoice: {error}");
        }
        sleep(Duration::from_millis(200)).await;
    }
}

async fn invoice(fleet: &Fleet, token: Token) -> Result<(), RequestError> {
    let numbers = fleet.map("numbers");
    let last = numbers.get("last").await?;
    let number = 1 + last.as_ref().and_then(|last| str::from_utf8(&last.value).ok()?.parse().ok()).unwrap_or(0_u64);
    match last {
        Some(last) => numbers.replace("last", last.version, number.to_string()).await?,
        None => numbers.insert("last", number.to_string()).await?,
    };
    // A database would get the token with the invoice.
    tracing::info!(number, fence = token.as_i64(), "invoice");
    Ok(())
}

async fn last(State(fleet): State<Fleet>) -> (StatusCode, String) {
    match fleet.map("numbers").current().await {
        Ok(numbers) => match numbers.get("last").await {
            Ok(last) => answer(true, last.map_or("0".into(), |last| last.value).escape_ascii()),
            Err(error) => answer(false, error),
        },
        Err(refusal) => answer(false, fleet.explain(refusal).await),
    }
}

async fn live(State(fleet): State<Fleet>) -> (StatusCode, String) {
    let health = fleet.health().await;
    answer(health.live, health)
}

async fn ready(State(fleet): State<Fleet>) -> (StatusCode, String) {
    let health = fleet.health().await;
    answer(health.ready, health)
}

fn answer(well: bool, text: impl std::fmt::Display) -> (StatusCode, String) {
    (if well { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }, format!("{text}\n"))
}

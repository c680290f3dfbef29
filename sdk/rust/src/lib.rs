//! The Rust SDK of FlowFabric. It implements the [`EngineBackend`](ff_core::engine_backend::EngineBackend) trait of
//! `ff-core` on a SQLite file or an `ff-server`, so you can submit runs and write workers with `ff-sdk`.
//!
//! ```no_run
//! # async fn example(config: ff_sdk::WorkerConfig) -> Result<(), Box<dyn std::error::Error>> {
//! let engine = flowfabric::open("shop.db").await?; // or connect("https://flows.example")
//! let worker = engine.worker(config).await?; // ff-sdk's FlowFabricWorker
//! while let Some(task) = worker.claim_next_via_backend().await? {
//!     task.complete(Some(b"done".to_vec())).await?;
//! }
//! # Ok(()) }
//! ```
//!
//! Each method of the trait calls `POST /v1/ops/{operation}`. Use [`Engine::call`] for operations that the trait does
//! not cover. All errors are of type [`EngineError`](ff_core::EngineError).

mod address;
mod args;
mod backend;
mod claims;
mod completions;
mod decode;
mod eligible;
mod engine;
mod error;
mod events;
mod http;
mod plaintext;
mod repeat;
mod server;

pub use engine::{Engine, connect, connect_with_token, open};

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

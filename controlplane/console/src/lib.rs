//! The console: pages for people, and the rules behind them. It opens no socket; the server's `front/console.rs` does.
//!
//! `files` serves the application in `web/`.

pub mod files;

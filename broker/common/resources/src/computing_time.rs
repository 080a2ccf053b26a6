//! Computing time of a request.

use std::future::poll_fn;
use std::pin::Pin;
use std::time::Duration;

use tokio::time::Instant;

/// Runs a future. Answers also the time that it took on its thread; waiting does not count.
pub async fn computing_time<F: Future + Unpin>(mut future: F) -> (F::Output, Duration) {
    let mut computed = Duration::ZERO;
    let output = poll_fn(|context| {
        let began = Instant::now();
        let polled = Pin::new(&mut future).poll(context);
        computed += began.elapsed();
        polled
    });
    let output = output.await;
    (output, computed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn waiting_does_not_count() {
        let compute = || {
            let began = Instant::now();
            while began.elapsed() < Duration::from_millis(5) {}
        };
        let work = Box::pin(async {
            compute();
            tokio::time::sleep(Duration::from_secs(1)).await;
            compute();
        });
        let ((), computed) = computing_time(work).await;
        assert!(computed >= Duration::from_millis(10) && computed < Duration::from_millis(800));
    }
}

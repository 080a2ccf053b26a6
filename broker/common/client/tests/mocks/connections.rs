//! Versions, timeouts and sessions.

use std::sync::Arc;
use std::time::Duration;

use strandline_client::{Client, ClientError, ClientOptions, Connection};
use strandline_protocol::messages::MetadataRequest;

use crate::broker;

#[tokio::test]
async fn a_broker_from_before_kafka_2_4_is_asked_for_its_versions_again() {
    let address = broker::start(|_, _| Ok(0)).await;
    let connection = Connection::connect(&address, &ClientOptions::default()).await.unwrap();
    assert_eq!(connection.version::<MetadataRequest>().unwrap(), 8);
}

#[tokio::test]
async fn a_connection_is_replaced_after_a_timeout() {
    let address = broker::start(|_, _| Ok(0)).await;
    let client = Client::connect(&address, ClientOptions::default()).await.unwrap();
    let first = client.any().await.unwrap();
    tokio::time::pause();
    let unanswered = client.metadata(None).await;
    tokio::time::resume();
    assert!(matches!(unanswered, Err(ClientError::Timeout { .. })), "{unanswered:?}");
    assert!(!Arc::ptr_eq(&first, &client.any().await.unwrap()));
}

#[tokio::test]
async fn a_connection_is_replaced_before_its_session_ends() {
    let address = broker::start(|_, _| Ok(3_600_000)).await;
    let jaas = "sasl.jaas.config=M required username=a password=b;";
    let options = broker::options(&["sasl.mechanism=PLAIN", jaas]);
    let connection = Connection::connect(&address, &options).await.unwrap();
    assert!(connection.is_open());
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(3_300)).await;
    assert!(!connection.is_open());
}

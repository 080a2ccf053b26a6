//! The TLS handshake of a client.

use std::io;

use rustls::pki_types::CertificateDer;
use strandline_security::{ServerTls, tls_refusal};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::connection::CloseReason;
use super::read_ahead::ReadAhead;

/// Accepts a client with the current certificates.
pub(super) async fn accept(
    tls: &ServerTls,
    stream: TcpStream,
) -> Result<TlsStream<ReadAhead<TcpStream>>, CloseReason> {
    let accepted = TlsAcceptor::from(tls.current()).accept(ReadAhead::new(stream)).await;
    accepted.map_err(|error| match (tls_refusal(&error), error.kind()) {
        (Some(reason), _) => CloseReason::Handshake(reason),
        // Load balancers check whether the port is open.
        (None, io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset) => CloseReason::Peer,
        (None, _) => CloseReason::Io(error),
    })
}

/// The certificates that the client has shown, its own first.
pub(super) fn certificates<S>(stream: &TlsStream<S>) -> Option<&[CertificateDer<'static>]> {
    stream.get_ref().1.peer_certificates()
}

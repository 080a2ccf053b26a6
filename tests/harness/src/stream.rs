//! A socket of a client, with or without TLS.

use std::io::{self, IoSlice, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use strandline_auth::{PemSource, TrustStore, provider};

/// TLS of a client that accepts certificates of the authority in a file.
///
/// # Errors
/// When the file has none.
pub fn trusting(authority: &Path) -> Result<Arc<ClientConfig>> {
    let authority = TrustStore::read(&PemSource::File(authority.to_owned(), None))?;
    let config = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(authority.roots)
        .with_no_client_auth();
    Ok(Arc::new(config))
}

/// A socket, with or without TLS.
#[derive(Debug)]
pub enum Stream {
    /// As it is.
    Plain(TcpStream),
    /// Inside TLS.
    Encrypted(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl Stream {
    /// Puts TLS on a new connection to `HOST:PORT`. The handshake comes with the first bytes.
    ///
    /// # Errors
    /// When the address names no host.
    pub fn encrypted(self, address: &str, config: &Arc<ClientConfig>) -> Result<Self> {
        let host = address.rsplit_once(':').context("no port")?.0.to_owned();
        let tls = ClientConnection::new(Arc::clone(config), ServerName::try_from(host)?)?;
        Ok(match self {
            Self::Plain(socket) => Self::Encrypted(Box::new(StreamOwned::new(tls, socket))),
            encrypted @ Self::Encrypted(_) => encrypted,
        })
    }

    /// The socket.
    #[must_use]
    pub const fn socket(&self) -> &TcpStream {
        match self {
            Self::Plain(socket) => socket,
            Self::Encrypted(stream) => &stream.sock,
        }
    }
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.read(buffer),
            Self::Encrypted(stream) => stream.read(buffer),
        }
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.write(bytes),
            Self::Encrypted(stream) => stream.write(bytes),
        }
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.write_vectored(slices),
            Self::Encrypted(stream) => stream.write_vectored(slices),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(socket) => socket.flush(),
            Self::Encrypted(stream) => stream.flush(),
        }
    }
}

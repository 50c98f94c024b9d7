//! The ports for health and metrics.

use socket2::SockRef;
use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
};
use tokio::net::{TcpListener, TcpSocket};

/// `[::]` stands for every address of both families, and works on a node without IPv6, too.
pub async fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    if address.ip() != Ipv6Addr::UNSPECIFIED {
        return TcpListener::bind(address).await;
    }
    let both = TcpSocket::new_v6().and_then(|socket| {
        SockRef::from(&socket).set_only_v6(false)?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.listen(128)
    });
    match both {
        Ok(listener) => Ok(listener),
        Err(_) => TcpListener::bind((Ipv4Addr::UNSPECIFIED, address.port())).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpStream;

    #[tokio::test]
    async fn every_family_of_this_machine_reaches_the_port() {
        let listener = listen("[::]:0".parse().unwrap()).await.unwrap();
        for host in ["127.0.0.1", "::1"] {
            let exists = TcpListener::bind((host, 0)).await.is_ok();
            assert_eq!(
                TcpStream::connect((host, listener.local_addr().unwrap().port())).await.is_ok(),
                exists,
                "{host}"
            );
        }
    }
}

//! A scripted end of a connection: a mock daemon for the client, or a mock client for a simulated daemon.

use std::assert_matches;

use maestro::ldmsd::codec::record::MAX_RECORD_BYTES;
use maestro::ldmsd::codec::transport::Rail;
use maestro::ldmsd::codec::{
    ConnectMessage, Frame, FrameBody, FrameDecoder, LdmsMessage, RecordAssembler, Request, Response, WireAttribute,
};
pub(crate) use maestro::simulation::testbed::TIMEOUT;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

pub(crate) struct Peer {
    pub(crate) stream: TcpStream,
    frames: FrameDecoder,
    pub(crate) records: RecordAssembler,
}

impl Peer {
    pub(crate) fn over(stream: TcpStream) -> Peer {
        Peer { stream, frames: FrameDecoder::new(), records: RecordAssembler::new(MAX_RECORD_BYTES, 8 << 20) }
    }

    /// Accepts a connection like a daemon, and stops before authentication.
    pub(crate) async fn accept(listener: &TcpListener, auth_plugin: &str, rail: Option<Rail>) -> Peer {
        let mut peer = Peer::over(listener.accept().await.unwrap().0);
        assert_matches!(peer.frame().await, Some(FrameBody::Connect(_)));
        let introduction = ConnectMessage { auth_plugin: auth_plugin.into(), rail };
        peer.send(FrameBody::Accepted(introduction.encode())).await;
        assert_eq!(peer.frame().await, Some(FrameBody::AckAccepted));
        peer
    }

    /// The next message, `None` when the other end has closed the connection.
    pub(crate) async fn frame(&mut self) -> Option<FrameBody> {
        loop {
            if let Some(frame) = self.frames.next_frame().unwrap() {
                return Some(frame.body);
            }
            let mut buffer = [0; 4096];
            match timeout(TIMEOUT, self.stream.read(&mut buffer)).await.unwrap() {
                Ok(0) | Err(_) => return None,
                Ok(count) => self.frames.push(&buffer[..count]),
            }
        }
    }

    pub(crate) async fn message(&mut self) -> LdmsMessage {
        match self.frame().await {
            Some(FrameBody::SendRecv(data)) => LdmsMessage::decode(&data).unwrap(),
            other => panic!("the other end sent {other:?}"),
        }
    }

    pub(crate) async fn request(&mut self) -> Request {
        let LdmsMessage::Send(record) = self.message().await else { panic!("no request") };
        Request::decode(&self.records.push(&record).unwrap().unwrap()).unwrap()
    }

    pub(crate) async fn send(&mut self, body: FrameBody) {
        self.stream.write_all(&Frame::new(1, body).encode()).await.unwrap();
    }

    pub(crate) async fn send_message(&mut self, message: LdmsMessage) {
        self.send(FrameBody::SendRecv(message.encode())).await;
    }

    pub(crate) async fn respond(&mut self, request: &Request, text: &str) {
        let response = Response { msg_no: request.msg_no, code: 0, attributes: vec![WireAttribute::text(text)] };
        for record in response.encode().records(MAX_RECORD_BYTES) {
            self.send_message(LdmsMessage::Send(record)).await;
        }
    }
}

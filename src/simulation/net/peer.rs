//! An established connection between two daemons, or between a daemon and a client.
//!
//! The connection is symmetric: either side may request the directory. That is how an aggregator collects from a
//! sampler that advertised itself.

use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};

use super::faults::{FaultKind, Faults, record_bytes};
use super::messages::{NodeEvent, PeerCommand};
use super::pause::Pause;
use super::wire::{Wire, io_error, now_us};
use crate::ldmsd::auth::Handshake;
use crate::ldmsd::codec::record::{MAX_RECORD_BYTES, MessageKind};
use crate::ldmsd::codec::transport::Directory;
use crate::ldmsd::codec::{LdmsMessage, RecordAssembler, Request, Response, WireAttribute};
use crate::ldmsd::{Attribute, Verb};
use crate::simulation::daemon::{LdmsVersion, MetricSet, Reply, directory_text, read_directory};

/// The DIR flag that subscribes to directory updates.
const FOLLOW: u32 = 1;
/// A DIR flag that only simulated daemons use: the requester looks up sets. It replaces the lookup messages of a real
/// aggregator, and determines which peers are notified of deleted sets ([`crate::ldmsd::protocol::messages`]).
const LOOKS_UP: u32 = 1 << 31;

/// The maximum number of sets in a directory message. This stays below the size at which a real daemon
/// splits a directory into several messages.
const DIRECTORY_SETS_MAX: usize = 1500;

/// The buffer limit for incomplete messages on a connection.
const UNFINISHED_BYTES: usize = 8 << 20;

#[derive(Debug)]
pub(super) struct Peer {
    pub(super) id: u64,
    pub(super) wire: Wire,
    pub(super) handshake: Handshake,
    pub(super) imitation: LdmsVersion,
    pub(super) address: Ipv4Addr,
    pub(super) node: mpsc::Sender<NodeEvent>,
    pub(super) commands: mpsc::UnboundedReceiver<PeerCommand>,
    pub(super) paused: Pause,
    pub(super) faults: Faults,
}

#[derive(Debug)]
struct PeerState {
    records: RecordAssembler,
    /// The transaction ID (xid) of the peer's directory subscription, and whether the peer looks up sets.
    follower: Option<(u64, bool)>,
    /// The sets received so far of an incomplete directory.
    partial: Vec<MetricSet>,
    /// A response that [`FaultKind::Swap`] delays until the next response has been sent.
    held_back: Option<Response>,
    next_delete_xid: u64,
}

impl Peer {
    /// Serves the connection until either side closes it, and then notifies the daemon.
    pub(super) async fn run(mut self) {
        let mut state = PeerState {
            records: RecordAssembler::new(MAX_RECORD_BYTES, UNFINISHED_BYTES),
            follower: None,
            partial: Vec::new(),
            held_back: None,
            next_delete_xid: 1,
        };
        // The connection is closed regardless of the reason.
        let _reason = self.event_loop(&mut state).await;
        let _daemon_is_gone = self.node.send(NodeEvent::Closed { connection: self.id }).await;
    }

    async fn event_loop(&mut self, state: &mut PeerState) -> io::Result<()> {
        let mut paused = self.paused.clone();
        loop {
            if !paused.ends().await {
                return Ok(());
            }
            tokio::select! {
                () = paused.begins() => {}
                message = self.wire.message() => match message? {
                    Some(message) => self.receive(state, message).await?,
                    None => return Ok(()),
                },
                command = self.commands.recv() => match command {
                    Some(command) => self.execute(state, command).await?,
                    None => return Ok(()),
                },
            }
        }
    }

    async fn execute(&mut self, state: &mut PeerState, command: PeerCommand) -> io::Result<()> {
        match (command, state.follower) {
            (PeerCommand::ReadDirectory { ticket }, _) => {
                self.wire.send(&LdmsMessage::Dir { xid: ticket, flags: FOLLOW | LOOKS_UP }).await
            }
            (PeerCommand::Announce { kind, set }, Some((xid, _))) => {
                let mut json = directory_text(&[set]).into_bytes();
                // Only this directory text is NUL-terminated.
                json.push(0);
                self.wire.send(&LdmsMessage::DirUpdate(Directory { xid, code: 0, kind, more: false, json })).await
            }
            (PeerCommand::Withdraw { instance }, Some((_, looks_up)))
                if looks_up || self.imitation != LdmsVersion::Main =>
            {
                let xid = state.next_delete_xid;
                state.next_delete_xid += 1;
                self.wire.send(&LdmsMessage::SetDelete { xid, instance }).await
            }
            _ => Ok(()),
        }
    }

    async fn receive(&mut self, state: &mut PeerState, message: LdmsMessage) -> io::Result<()> {
        match message {
            LdmsMessage::Send(record) => match state.records.push(&record) {
                Ok(Some(message)) if message.kind == MessageKind::Request => match Request::decode(&message) {
                    Ok(request) => self.serve(state, &request).await,
                    Err(error) => self.report_error(&error).await,
                },
                Ok(_) => Ok(()),
                Err(error) => self.report_error(&error).await,
            },
            LdmsMessage::Auth(message) => match self.handshake.receive(&message).map_err(io_error)? {
                Some(answer) => self.wire.send(&LdmsMessage::Auth(answer)).await,
                None => Ok(()),
            },
            LdmsMessage::Dir { xid, flags } => {
                state.follower = (flags != 0).then_some((xid, flags & LOOKS_UP != 0));
                self.serve_directory(xid, flags != 0).await
            }
            LdmsMessage::DirCancel { xid } => {
                state.follower = None;
                self.wire.send(&LdmsMessage::DirCancelReply { xid, code: 0 }).await
            }
            LdmsMessage::DirReply(directory) => {
                let sets = read_directory(&directory.json).ok_or_else(|| io_error("the directory is not readable"))?;
                state.partial.extend(sets);
                if directory.more {
                    return Ok(());
                }
                let sets = std::mem::take(&mut state.partial);
                self.notify(NodeEvent::Directory { connection: self.id, ticket: directory.xid, sets }).await
            }
            LdmsMessage::DirUpdate(directory) => {
                let sets = read_directory(&directory.json).ok_or_else(|| io_error("the directory is not readable"))?;
                self.notify(NodeEvent::Update { connection: self.id, sets }).await
            }
            LdmsMessage::SetDelete { xid, instance } => {
                let now_us = now_us();
                let received = Some((now_us / 1_000_000, now_us % 1_000_000 * 1000));
                self.wire.send(&LdmsMessage::SetDeleteReply { xid, code: 0, received }).await?;
                self.notify(NodeEvent::SetDeleted { connection: self.id, instance }).await
            }
            LdmsMessage::SetDeleteReply { .. } | LdmsMessage::DirCancelReply { .. } | LdmsMessage::Other { .. } => {
                Ok(())
            }
        }
    }

    async fn notify(&self, event: NodeEvent) -> io::Result<()> {
        self.node.send(event).await.map_err(io_error)
    }

    async fn report_error(&mut self, error: &crate::ldmsd::codec::RecordError) -> io::Result<()> {
        match error.answer() {
            Some(answer) => self.answer(&answer, MAX_RECORD_BYTES).await,
            None => Err(io_error(error)),
        }
    }

    async fn serve_directory(&mut self, xid: u64, follows: bool) -> io::Result<()> {
        let (answer, elements) = oneshot::channel();
        self.notify(NodeEvent::ListSets { connection: self.id, follows, answer }).await?;
        let elements = elements.await.map_err(io_error)?;
        let sets_per_message = self.faults.max_directory_sets().min(DIRECTORY_SETS_MAX);
        let mut parts: Vec<&[String]> = elements.chunks(sets_per_message).collect();
        if parts.is_empty() {
            parts.push(&[]);
        }
        let last = parts.len() - 1;
        for (index, part) in parts.into_iter().enumerate() {
            let json = directory_text(part).into_bytes();
            let part = Directory { xid, code: 0, kind: 0, more: index < last, json };
            self.wire.send(&LdmsMessage::DirReply(part)).await?;
        }
        Ok(())
    }

    async fn serve(&mut self, state: &mut PeerState, request: &Request) -> io::Result<()> {
        let command = request.to_command(self.imitation.numbering());
        let faults = self.faults.of(command.as_ref().map(|command| command.verb));
        let reply = match (refusal(&faults), command) {
            (Some(refusal), _) => refusal,
            (None, None) => Reply { code: 38, text: Some("The request is not implemented".into()), json: false },
            (None, Some(command)) => self.forward_request(command.verb, command.attributes).await?,
        };
        let mut response = reply.to_response(request.msg_no);
        let record_bytes = record_bytes(&faults);
        let mut hold_back = false;
        for fault in faults {
            match fault {
                FaultKind::Silent => return Ok(()),
                FaultKind::Delay { ms } => tokio::time::sleep(Duration::from_millis(ms)).await,
                FaultKind::Cut => {
                    let records = response.encode().records(record_bytes);
                    if let Some(record) = records.into_iter().next() {
                        self.wire.send_half(&LdmsMessage::Send(record)).await?;
                    }
                    return Err(io_error("cut"));
                }
                FaultKind::Garble => garble(&mut response),
                FaultKind::Swap => hold_back = state.held_back.is_none(),
                FaultKind::Quota => {
                    let quota = LdmsMessage::Other { xid: 0, command: 10, body: vec![0; 8] };
                    self.wire.send(&quota).await?;
                }
                FaultKind::Request => {
                    let request = Request { msg_no: request.msg_no, id: 0x603, attributes: Vec::new() };
                    for record in request.encode().records(MAX_RECORD_BYTES) {
                        self.wire.send(&LdmsMessage::Send(record)).await?;
                    }
                }
                FaultKind::SetDelete { instance } => {
                    self.wire.send(&LdmsMessage::SetDelete { xid: 1, instance }).await?;
                }
                FaultKind::Refuse { .. }
                | FaultKind::BadRequest
                | FaultKind::Records { .. }
                | FaultKind::SplitDirectory { .. }
                | FaultKind::Off => {}
            }
        }
        if hold_back {
            state.held_back = Some(response);
            return Ok(());
        }
        self.answer(&response, record_bytes).await?;
        match state.held_back.take() {
            Some(held_back) => self.answer(&held_back, record_bytes).await,
            None => Ok(()),
        }
    }

    async fn forward_request(&self, verb: Verb, attributes: Vec<(Attribute, String)>) -> io::Result<Reply> {
        let (answer, reply) = oneshot::channel();
        let (connection, address) = (self.id, self.address);
        let privileged = self.handshake.peer().uid == 0;
        self.notify(NodeEvent::Request { connection, address, privileged, verb, attributes, answer }).await?;
        reply.await.map_err(io_error)
    }

    async fn answer(&mut self, response: &Response, record_bytes: usize) -> io::Result<()> {
        for record in response.encode().records(record_bytes) {
            self.wire.send(&LdmsMessage::Send(record)).await?;
        }
        Ok(())
    }
}

/// Returns the reply of an injected fault that prevents the command from being executed.
fn refusal(faults: &[FaultKind]) -> Option<Reply> {
    faults.iter().find_map(|fault| match fault {
        FaultKind::Refuse { code } => {
            Some(Reply { code: *code, text: Some("Refused by a fault.".into()), json: false })
        }
        FaultKind::BadRequest => {
            Some(Reply { code: 0, text: Some("LDMSD received a bad request.".into()), json: false })
        }
        _ => None,
    })
}

/// Makes a JSON text invalid with a backslash in a string, as in ldmsd's unescaped status replies.
fn garble(response: &mut Response) {
    for attribute in response.attributes.iter_mut().filter(|attribute| attribute.id == WireAttribute::JSON) {
        let text = String::from_utf8_lossy(&attribute.value).replacen("\":\"", "\":\"\\d", 1);
        attribute.value = text.into_bytes();
    }
}

//! Delivers commands and replies between agents and daemons, with latency and TCP retransmission.

use maestro::agent::Batch;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::simulation::daemon::{Reply, directory_text};
use maestro::util::Name;

use super::super::cuts::Direction;
use super::super::history::FaultCategory;
use super::{Answer, Exchange, Interruption, REFUSAL, SECOND_US, SimEvent, World};

/// TCP's initial retransmission timeout, which doubles with each attempt.
const FIRST_RETRY_US: u64 = SECOND_US / 5;

/// Returns the time of the next TCP retransmission of data that was first sent at `sent_us`.
fn next_retry_us(sent_us: u64, now_us: u64) -> u64 {
    let (mut at_us, mut wait_us) = (sent_us, FIRST_RETRY_US);
    while at_us <= now_us {
        at_us += wait_us;
        wait_us *= 2;
    }
    at_us
}

impl World {
    /// Sends a batch over the connection to `daemon`.
    pub(crate) fn send(&mut self, daemon: &Name, batch: Batch) {
        let Some(agent) = self.agents.get(daemon) else { return };
        let (connection, process) = (agent.connection, agent.process);
        let (instance, sent_us) = (self.instance, self.now_us());
        if let Some(digest) = &mut self.digest {
            digest.record_batch(daemon, &batch, sent_us);
        }
        let exchange =
            Exchange { instance, daemon: daemon.clone(), connection, process, batch, sent_us, has_waited: false };
        let latency_us = self.latency_us();
        self.at(self.now_us() + latency_us, SimEvent::Arrival(exchange));
    }

    pub(super) fn arrive(&mut self, exchange: Exchange) {
        self.switch_to(exchange.instance);
        let (daemon, connection) = (exchange.daemon.clone(), exchange.connection);
        let host = self.hosts[&daemon].clone();
        if self.drops_management(&daemon, Direction::Inbound) {
            // maestro discards the unsent data of a connection that it closes.
            if self.is_current(&daemon, connection) {
                self.at(next_retry_us(exchange.sent_us, self.now_us()), SimEvent::Arrival(exchange));
            }
            return;
        }
        let is_up = self.network.daemon(&host).is_some() && self.processes[&daemon] == exchange.process;
        let refuses_connections = self.out_of_reach.get(&daemon).is_some_and(|refuses| *refuses);
        if !is_up || refuses_connections {
            if self.is_current(&daemon, connection) {
                self.break_connection(&daemon);
            }
            return;
        }
        if self.network.is_hung(&host) {
            self.held.entry(daemon).or_default().push(exchange);
            return;
        }
        if let Some(until_us) = self.network.starved_until_us(&host) {
            // A reset also discards what the daemon has not read.
            if self.is_current(&daemon, connection) {
                self.at(until_us, SimEvent::Arrival(exchange));
            }
            return;
        }
        let idle_at_us = self.network.idle_at_us(&host);
        if idle_at_us > self.now_us() && !exchange.has_waited {
            return self.at(idle_at_us, SimEvent::Arrival(Exchange { has_waited: true, ..exchange }));
        }
        let Batch { commands, directory } = exchange.batch;
        let changing = commands.iter().any(|command| !command.verb.is_query());
        let break_position = if changing { self.breaking.remove(&daemon) } else { None };
        let interruption = break_position
            .map(|position| (position as usize % (commands.len() + 1), Interruption::Cut))
            .or_else(|| self.interruption_in(&commands));
        let received = interruption.map_or(commands.len(), |(received, _)| received);
        let mut replies: Vec<Reply> =
            commands[..received].iter().map(|command| self.execute(&daemon, command)).collect();
        if let Some((_, interruption)) = interruption {
            if interruption == Interruption::Kill {
                return self.kill_maestro();
            }
            self.disturb(&daemon, "loses its connection to maestro");
            self.history.record_momentary_fault(self.network.now_us, Some(&daemon), FaultCategory::OutOfReach);
            if self.is_current(&daemon, connection) {
                self.break_connection(&daemon);
            }
            return;
        }
        let directory = self.network.daemon(&host).filter(|_| directory).map(|found| {
            let entries = if self.is_heavy(&daemon) {
                self.weighed_sets(&daemon, found).iter().map(|set| set.to_json('L')).collect()
            } else {
                found.directory(self.now_us())
            };
            let mut text = directory_text(&entries);
            self.reword(&daemon, "dir", &mut text);
            text
        });
        let own_work_us = self.network.idle_at_us(&host).saturating_sub(idle_at_us);
        let latency_us = self.latency_us() + own_work_us + self.slow.get(&daemon).copied().unwrap_or(0);
        if let Some(delay_us) = self.slow.get(&daemon) {
            let longest_us = self.history.reply_delays_us.entry(daemon.clone()).or_default();
            *longest_us = (*longest_us).max(*delay_us);
        }
        let (process, sent_us) = (exchange.process, self.now_us());
        let mut arrival_us = sent_us + latency_us;
        if let Some((index, duration_us)) = self.slow_config_in(&commands) {
            let replies = replies.drain(..index).collect();
            let prompt = Answer { daemon: daemon.clone(), connection, process, replies, directory: None, sent_us };
            self.at(arrival_us, SimEvent::Answer(prompt));
            arrival_us += duration_us;
        }
        let answer = Answer { daemon, connection, process, replies, directory, sent_us };
        self.at(arrival_us, SimEvent::Answer(answer));
    }

    /// Returns the position and the duration of the first slow `config`.
    fn slow_config_in(&self, commands: &[Command]) -> Option<(usize, u64)> {
        let mut configs = commands.iter().enumerate().filter(|(_, command)| command.verb == Verb::Config);
        configs.find_map(|(index, command)| Some((index, *self.slow_configs.get(command.get(Attribute::Name)?)?)))
    }

    /// Delivers replies to the agent, or schedules a retransmission if the daemon is unreachable.
    pub(super) fn take_answer(&mut self, answer: Answer) {
        let daemon = &answer.daemon;
        if self.drops_management(daemon, Direction::Outbound) {
            if self.processes[daemon] == answer.process && self.is_up(daemon) {
                self.at(next_retry_us(answer.sent_us, self.now_us()), SimEvent::Answer(answer));
            }
        } else {
            self.agent_receives(daemon, &answer.replies, answer.directory.as_deref());
        }
    }

    fn execute(&mut self, daemon: &Name, command: &Command) -> Reply {
        let host = &self.hosts[daemon];
        let mut reply = match self.refusing.get(daemon) == Some(&command.verb) {
            true => Reply::error(REFUSAL, "told to refuse"),
            false => self.network.request(host, command).unwrap_or_else(|| Reply::error(-1, "it is down")),
        };
        if let Some(text) = reply.text.as_mut().filter(|_| reply.code == 0) {
            self.reword(daemon, command.verb.word(), text);
        }
        if !command.verb.is_query() {
            self.history.sent(self.network.now_us, self.instance, daemon, command, reply.code != 0);
            self.record_executed(daemon, command, &reply);
        }
        reply
    }

    fn reword(&self, daemon: &Name, query: &str, text: &mut String) {
        if let Some(rewording) = self.rewordings.get(daemon) {
            rewording(query, text);
        }
    }

    pub(super) fn record_executed(&mut self, daemon: &Name, command: &Command, reply: &Reply) {
        if reply.code == 0 {
            self.executed.entry(daemon.clone()).or_default().push(command.clone());
        }
        if command.verb == Verb::Config
            && let Some(process) = self.network.daemon(&self.hosts[daemon])
        {
            for set in process.directory_sets(self.network.now_us) {
                self.history.shapes.entry(set.schema.clone()).or_default().insert((set.digest(), set.data_size_bytes));
            }
        }
    }

    /// Breaks the connections of all instances to `daemon`.
    pub(super) fn break_connections(&mut self, daemon: &Name) {
        for instance in self.instances() {
            self.switch_to(instance);
            self.break_connection(daemon);
        }
    }

    /// Breaks the current instance's connection to `daemon`. The agent notices after one network latency.
    pub(super) fn break_connection(&mut self, daemon: &Name) {
        let latency_us = self.latency_us();
        if let Some(agent) = self.agents.get(daemon) {
            let (daemon, connection) = (daemon.clone(), agent.connection);
            self.at(self.now_us() + latency_us, SimEvent::Broken { daemon, connection });
        }
    }
}

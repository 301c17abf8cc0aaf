//! Two walkthroughs of the code, for engineers who are new to it. Read the [architecture](super::architecture) page
//! first. The top of `src/controller/routing/failover.rs` traces a failover.
//!
//! Each step names a function, its input and its result. **⇒** marks a point where the call chain ends and execution
//! continues elsewhere, such as in another task. Run `cargo doc --document-private-items --open` to get a link for each
//! name. The link definitions at the end of this file also show the module of each item.
//!
//! Both paths go through one event loop, [`run`]. The loop waits for configurations, daemon reports, status
//! requests and timers, and passes the waiting events to the two halves of [`Controller::handle`]. The first records
//! each event. The second processes two queues: first the groups that need planning, then the daemons that need
//! reconciling. Queued work normally runs later in the same call. If hundreds of items are waiting, some run in the
//! next call. The call returns [`Action`]s, which [`Executor::execute`] executes.
//!
//! # From the YAML file to a started producer
//!
//! `maestro_ctrl --ldms_config cluster.yaml` loads the file into etcd:
//!
//! 1. [`load()`][load] receives the path of the file. [`read_cluster`] parses the text into a [`Cluster`].
//! 2. [`AggregatorsReader::read_entry`] reads one entry of `aggregators`. [`AggregatorsReader::add_producers`] creates
//!    a [`Producer`] for each endpoint in the entry's `peers`.
//! 3. [`remove_advertised_producers`] removes the producers that will advertise themselves. This step runs late,
//!    because the `samplers` section determines which producers those are.
//! 4. [`layout::write()`][write] converts the cluster to keys and values. [`write_difference`] writes the keys that
//!    differ from those in etcd. [`Writer::complete`] then writes `last_updated`, which makes the change visible to
//!    readers. **⇒** `maestro_ctrl` exits.
//!
//! `maestro` is watching those keys:
//!
//! 5. [`Watch::follow`] receives the changed keys. When `last_updated` changes, it passes on all keys of the cluster,
//!    together with the changed `sections` (the first path components of the changed keys).
//! 6. [`ConfigFollower::on_configuration`] builds a `Cluster` from the keys, and holds it back if it removes too much.
//!    The `sections` are an optimization: [`IncrementalReader::read`] reuses the existing daemons and producers if
//!    their sections have not changed.
//! 7. The loop passes the `Cluster` to [`Controller::on_configured`]. [`Controller::apply_config`] queues all groups
//!    and daemons, and requests a connection to each new daemon. **⇒** If the group has been planned before, step 9
//!    follows in the same call. Otherwise the controller waits for the aggregators to respond.
//! 8. Each daemon has a task that runs [`Driver::serve`], which queries the daemon's full state.
//!    [`Session::on_response`] turns the responses into a [`Report::Up`]. **⇒** The loop passes the report to
//!    [`Controller::on_agent_report`], which queues the group.
//! 9. [`GroupPlanner::plan`] waits up to 3 s for every aggregator of the group to respond or refuse the connection.
//!    When a large cluster starts, it also waits until most samplers are configured. [`choose_owners`] then chooses an
//!    aggregator for each producer, and [`assignments::build`] builds an [`Assignment`] for each aggregator.
//! 10. [`Controller::plan_group`] receives the assignments, but sends no commands. **⇒** [`Reconciler::assign`] stores
//!     each aggregator's assignment, and the aggregator is queued for reconciling.
//! 11. [`Reconciler::propose`] compares the aggregator's desired state with its observed state.
//!     [`producers::changes`] generates the missing commands: `prdcr_add` and `prdcr_start_regex`. maestro avoids
//!     `prdcr_start`, because a producer started that way can never be deleted.
//! 12. [`Controller::apply_reconciliation`] passes the commands to the aggregator's task. **⇒** [`Session::next_batch`]
//!     dequeues them, and `Driver::serve` sends them. The producer starts.
//!
//! # From daemon responses to the first line of `maestro_ctrl status`
//!
//! 1. [`Session::on_response`] turns a daemon's responses into a [`Report`], and the loop passes it to
//!    [`Controller::on_agent_report`]. [`Reconciler::record_observation`] stores the contents in a [`DaemonView`].
//!    [`Controller::on_sets_listed`] adds a [`Flow`] to each producer in that view. **⇒** The path continues when a
//!    client requests the status.
//! 2. In `maestro_ctrl`, [`query_and_format`] calls `Finder::find`, which requests `/status` from the running `maestro`
//!    over HTTP.
//! 3. In `maestro`, [`status`] handles the request. [`ControlLoop::overview`] forwards it to the loop, at most once a
//!    second. **⇒** Between two events, [`run`] calls [`overview::build`] to build the response.
//! 4. [`Controller::status`] builds a [`Status`] from everything that this instance knows.
//! 5. For each producer that is not being collected, [`Diagnosis::problem_of`] finds the reason. A group's planner
//!    knows only the intended assignments. [`status::groups`] therefore also passes in the planners of the other groups
//!    and the list of unresponsive aggregators.
//! 6. [`merged_status`] receives the loop's response and requests the status of the other instances. [`Status::join`]
//!    merges them.
//! 7. [`Assessment::of`] evaluates the merged `Status`. [`sentence`] builds the summary, such as "All 8 producers are
//!    collected, 1 aggregator is down". [`conditions`] builds the list of conditions from the entries of the
//!    [`catalog`]. **⇒** The result goes to `maestro_ctrl` as JSON.
//! 8. In `maestro_ctrl`, [`Status::verdict`] determines the result (`OK`, `WARNING` or `CRITICAL`) and the exit status.
//!    The result depends only on whether data is missing or at risk, whereas the summary also mentions daemons that are
//!    down. `OK` can therefore appear together with "1 aggregator is down".
//! 9. [`headline`] builds the first line from the result, the summary and the names of any missing producers.
//!
//! [`Action`]: crate::controller::Action
//! [`Assessment::of`]: crate::report::status::Assessment::of
//! [`Assignment`]: crate::desired::Assignment
//! [`Cluster`]: crate::config::model::Cluster
//! [`ControlLoop::overview`]: ../../http/control_loop/struct.ControlLoop.html#method.overview
//! [`Controller::apply_config`]: crate::controller::Controller::apply_config
//! [`Controller::apply_reconciliation`]: crate::controller::Controller::apply_reconciliation
//! [`Controller::handle`]: crate::controller::Controller::handle
//! [`Controller::on_agent_report`]: crate::controller::Controller::on_agent_report
//! [`Controller::on_configured`]: crate::controller::Controller::on_configured
//! [`Controller::on_sets_listed`]: crate::controller::Controller::on_sets_listed
//! [`Controller::plan_group`]: crate::controller::Controller::plan_group
//! [`Controller::status`]: crate::controller::Controller::status
//! [`DaemonView`]: ../../controller/facts/view/struct.DaemonView.html
//! [`Diagnosis::problem_of`]: ../../controller/group/diagnosis/struct.Diagnosis.html#method.problem_of
//! [`Driver::serve`]: ../../agent/driver/struct.Driver.html#method.serve
//! [`Flow`]: ../../controller/facts/view/struct.Flow.html
//! [`ConfigFollower::on_configuration`]: ../../runtime/etcd_source/struct.ConfigFollower.html#method.on_configuration
//! [`GroupPlanner::plan`]: ../../controller/group/struct.GroupPlanner.html#method.plan
//! [`Producer`]: crate::config::model::Producer
//! [`AggregatorsReader::add_producers`]: ../../config/parse/aggregators/struct.AggregatorsReader.html#method.add_producers
//! [`AggregatorsReader::read_entry`]: ../../config/parse/aggregators/struct.AggregatorsReader.html#method.read_entry
//! [`IncrementalReader::read`]: crate::config_store::layout::IncrementalReader::read
//! [`Reconciler::assign`]: ../../controller/daemon/struct.Reconciler.html#method.assign
//! [`Reconciler::propose`]: ../../controller/daemon/struct.Reconciler.html#method.propose
//! [`Reconciler::record_observation`]: ../../controller/daemon/struct.Reconciler.html#method.record_observation
//! [`Report::Up`]: crate::agent::Report::Up
//! [`Report`]: crate::agent::Report
//! [`Executor::execute`]: ../../runtime/struct.Executor.html#method.execute
//! [`Session::next_batch`]: crate::agent::Session::next_batch
//! [`Session::on_response`]: crate::agent::Session::on_response
//! [`Status::join`]: crate::report::status::Status::join
//! [`Status::verdict`]: crate::report::status::Status::verdict
//! [`Status`]: crate::report::status::Status
//! [`Watch::follow`]: ../../config_store/etcd/watch/struct.Watch.html#method.follow
//! [`Writer::complete`]: ../../config_store/etcd/writer/struct.Writer.html#method.complete
//! [`assignments::build`]: ../../controller/group/assignments/fn.build.html
//! [`catalog`]: crate::report::catalog
//! [`choose_owners`]: ../../controller/group/balancer/fn.choose_owners.html
//! [`conditions`]: ../../report/status/conditions/fn.conditions.html
//! [`headline`]: ../../report/status/text/overview/fn.headline.html
//! [`merged_status`]: ../../http/other_instances/fn.merged_status.html
//! [`remove_advertised_producers`]: ../../config/parse/aggregators/struct.PendingGroups.html#method.remove_advertised_producers
//! [`overview::build`]: ../../runtime/overview/fn.build.html
//! [`query_and_format`]: ../../cli/commands/status/fn.query_and_format.html
//! [`producers::changes`]: ../../desired/producers/fn.changes.html
//! [`read_cluster`]: crate::config::parse::read_cluster
//! [`run`]: ../../runtime/fn.run.html
//! [`sentence`]: ../../report/status/assessment/fn.sentence.html
//! [`status::groups`]: ../../controller/reporting/status/fn.groups.html
//! [`status`]: ../../http/paths/fn.status.html
//! [`write_difference`]: ../../config_store/etcd/save/fn.write_difference.html
//! [load]: crate::cli::commands::load()
//! [write]: crate::config_store::layout::write()

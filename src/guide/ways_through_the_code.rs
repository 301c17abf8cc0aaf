//! Three walkthroughs of the code, for engineers who are new to it. Read the [architecture](super::architecture) page first.
//!
//! Each step names a function, its input and its result. **⇒** marks a point where the call chain ends and execution
//! continues elsewhere, such as in another task. Run `cargo doc --document-private-items --open` to get a link for each
//! name. The link definitions at the end of this file also show the module of each item.
//!
//! All three paths go through one event loop, [`run`]. The loop waits for configurations, daemon reports, status requests
//! and timers, and passes each event to [`Controller::handle`]. That function records the event and then processes two
//! queues: first the groups that need planning, then the daemons that need reconciling. Queued work normally runs later in
//! the same call. If hundreds of items are waiting, some run in the next call. The call returns [`Action`]s, which
//! [`Running::act`] executes.
//!
//! # From the YAML file to a started producer
//!
//! `maestro_ctrl --ldms_config cluster.yaml` loads the file into etcd:
//!
//! 1. [`load()`][load] receives the path of the file. [`read_cluster`] parses the text into a [`Cluster`].
//! 2. [`Reader::read_entry`] reads one entry of `aggregators`. [`Reader::add_producers`] creates a [`Producer`] for each
//!    endpoint in the entry's `peers`.
//! 3. [`leave_out_advertised`] removes the producers that will advertise themselves. This step runs late, because the
//!    `samplers` section determines which producers those are.
//! 4. [`layout::write()`][write] converts the cluster to keys and values. [`write_difference`] writes the keys that differ
//!    from those in etcd. [`Writer::complete`] then writes `last_updated`, which makes the change visible to readers.
//!    **⇒** `maestro_ctrl` exits.
//!
//! `maestro` is watching those keys:
//!
//! 5. [`Watch::follow`] receives the changed keys. When `last_updated` changes, it passes on all keys of the cluster,
//!    together with the changed `sections` (the first path components of the changed keys).
//! 6. [`Follower::hear`] builds a `Cluster` from the keys, and holds it back if it removes too much. The `sections` are an
//!    optimization: [`Reader::read`] reuses the existing daemons and producers if their sections have not changed.
//! 7. The loop passes the `Cluster` to [`Controller::configure`]. [`Controller::enforce`] queues all groups and daemons,
//!    and requests a connection to each new daemon. **⇒** If the group has been planned before, step 9 follows in the same
//!    call. Otherwise the controller waits for the aggregators to respond.
//! 8. Each daemon has a task that runs [`Driver::serve`], which queries the daemon's full state.
//!    [`Session::on_response`] turns the responses into a [`Report::Up`].
//!    **⇒** The loop passes the report to [`Controller::hear`], which queues the group.
//! 9. [`GroupPlanner::plan`] waits up to 3 s for every aggregator of the group to respond or refuse the connection. When a
//!    large cluster starts, it also waits until most samplers are configured. [`target`] then chooses an aggregator for
//!    each producer, and [`assignments`] builds an [`Assignment`] for each aggregator.
//! 10. [`Controller::plan_group`] receives the assignments, but sends no commands. **⇒** [`Reconciler::assign`] stores each
//!     aggregator's assignment, and the aggregator is queued for reconciling.
//! 11. [`Reconciler::reconcile`] compares the aggregator's desired state with its observed state. [`producers::changes`]
//!     generates the missing commands: `prdcr_add` and `prdcr_start_regex`. maestro avoids `prdcr_start`, because a
//!     producer started that way can never be deleted.
//! 12. [`Controller::carry_out`] passes the commands to the aggregator's task. **⇒** [`Session::next_batch`] dequeues
//!     them, and `Driver::serve` sends them. The producer starts.
//!
//! # From a hung aggregator to failover and recovery
//!
//! In this example, `agg-2` hangs. `agg-1` is in the same group, and the downstream aggregator `top` collects from both.
//!
//! First, maestro decides whether `agg-2` has failed:
//!
//! 1. [`Session::on_timeout`] detects that `agg-2` has not responded for a second, and reports [`Silence::Late`].
//!    **⇒** The loop passes the report to [`Controller::hear`], which records it.
//! 2. In the same call, [`Controller::review_silences`] queries `top` for the age of its samples from `agg-2`. It repeats
//!    the query every 0.15 s. **⇒** Each response from `top` arrives as a [`Report::Sets`].
//! 3. `hear` passes the response to [`Controller::take_collected`], which records it in the [`Copies`] of `top`. [`flow`]
//!    derives a [`Flow`] from that record. The `Flow` counts how many consecutive responses showed the same unfinished
//!    update from `agg-2`.
//! 4. `review_silences` then calls [`Silences::take_lost`], which evaluates the `Flow` with [`sign`]:
//!    - If two responses showed the same unfinished update, `agg-2` has failed. While its last sample is still fresh, five
//!      such responses are required.
//!    - If `top` has lost its connection to `agg-2`, `agg-2` has failed.
//!    - If new samples are arriving, `agg-2` is working and keeps its producers.
//!    - If the responses are inconclusive, `agg-2` has failed when `Session::on_timeout` fires again. That happens
//!      after 3 s, or after 15 s during a slow command.
//!      maestro waits another 30 s if half of the group stopped responding together,
//!      and indefinitely if the whole group did.
//!
//! The failover starts in the same call:
//!
//! 5. `review_silences` calls [`Controller::lose`], which marks `agg-2` as down and queues its group. `review_silences`
//!    also restarts the task of `agg-2`, which keeps trying to reconnect.
//! 6. [`Controller::plan_group`] calls [`GroupPlanner::plan`]. There, [`target`] chooses `agg-1` for the producers, and
//!    [`hand_over`] records the move. [`Controller::boost`] requests temporary fast updaters for the moved metric sets, on
//!    `agg-1` and on every downstream level. All affected daemons are queued.
//! 7. [`Controller::reconcile_daemons`] calls [`Reconciler::reconcile`] for each queued daemon. [`desired::changes`]
//!    generates `prdcr_start_regex` for `agg-1`, and the commands from `updtr_add` to `updtr_start` for `agg-1` and `top`.
//!    **⇒** When `agg-1` has responded, the group is planned again. [`Takeover::review`] reports whether all producers are
//!    being collected.
//!
//! Next, `top` must disconnect from `agg-2`. Until it does, it keeps its stale copies of the metric sets and rejects the
//! copies from `agg-1`:
//!
//! 8. `plan_group` calls [`Controller::review_replaced`], which adds `agg-2` to [`Controller::replaced`] and queues the
//!    group of `top`. **⇒** That group is planned in this call of `handle`, or in the next call, which follows immediately.
//! 9. [`is_stopped_until_back`] consults that list while the assignment of `top` is built. It requires one more response
//!    that shows the same unfinished update, because stopping a healthy producer can crash `top`.
//!    **⇒** `review_silences` therefore keeps querying for 1.5 s. When the response arrives, `take_collected` queues the
//!    group again.
//! 10. `reconcile` generates a `prdcr_stop`. [`Reconciler::due`] releases this command immediately, whereas other stop
//!     commands wait for a gap between updates. On the LDMS development branch only,
//!     [`Controller::withhold_harmful_deletions`] may delay it.
//!
//! Finally, `agg-2` recovers:
//!
//! 11. [`Driver::run`] reconnects until `agg-2` responds. **⇒** `hear` receives a [`Report::Up`] and queues the group.
//! 12. Planning begins with [`Eligibility::review`], which keeps `agg-2` without producers until it has been up for 5 s.
//!     [`find_misplaced`] finds the producers that are still running on `agg-2`, and [`judge`] decides to stop them.
//!     **⇒** Once they are stopped, or `agg-2` is assigned producers, `review_replaced` removes `agg-2` from the list. `top`
//!     then reconnects to it.
//! 13. After the 5 s, a timer wakes the controller, and `target` assigns the producers back to `agg-2`. `agg-1` also keeps
//!     collecting them until `judge` has completed the handover phases, which are described at the top of `handover.rs`.
//!     `top` then gets temporary fast updaters again.
//!
//! # From daemon responses to the first line of `maestro_ctrl status`
//!
//! 1. [`Session::on_response`] turns a daemon's responses into a [`Report`], and the loop passes it to
//!    [`Controller::hear`].
//!    [`Reconciler::take_in`] stores the contents in a [`DaemonView`]. [`Controller::take_collected`] adds a [`Flow`] to
//!    each producer in that view. **⇒** The path continues when a client requests the status.
//! 2. In `maestro_ctrl`, [`picture`] calls `Finder::find`, which requests `/status` from the running `maestro` over HTTP.
//! 3. In `maestro`, [`status`] handles the request. [`ControlLoop::overview`] forwards it to the loop, at most once a
//!    second. **⇒** Between two events, [`run`] calls [`overview::of`] to build the response.
//! 4. [`Controller::status`] builds a [`Status`] from everything that this instance knows.
//! 5. For each producer that is not being collected, [`Search::why`] finds the reason. A group's planner knows only the
//!    intended assignments. [`Controller::status_of_groups`] therefore also passes in the planners of the other groups and
//!    the list of unresponsive aggregators.
//! 6. [`joined`] receives the loop's response and requests the status of the other instances. [`Status::join`] merges them.
//! 7. [`Assessment::of`] evaluates the merged `Status`. [`sentence`] builds the summary, such as "All 8 producers are
//!    collected, 1 aggregator is down". [`matters`] builds the list of problems. **⇒** The result goes to `maestro_ctrl` as
//!    JSON.
//! 8. In `maestro_ctrl`, [`Status::verdict`] determines the result (`OK`, `WARNING` or `CRITICAL`) and the exit status. The
//!    result depends only on whether data is missing or at risk, whereas the summary also mentions daemons that are down.
//!    `OK` can therefore appear together with "1 aggregator is down".
//! 9. [`headline`] builds the first line from the result, the summary and the names of any missing producers.
//!
//! [`Action`]: crate::controller::Action
//! [`Assessment::of`]: crate::status::Assessment::of
//! [`Assignment`]: crate::desired::Assignment
//! [`Cluster`]: crate::cluster::Cluster
//! [`ControlLoop::overview`]: ../../http/question/struct.ControlLoop.html#method.overview
//! [`Controller::boost`]: crate::controller::Controller::boost
//! [`Controller::reconcile_daemons`]: crate::controller::Controller::reconcile_daemons
//! [`Controller::withhold_harmful_deletions`]: crate::controller::Controller::withhold_harmful_deletions
//! [`Controller::carry_out`]: crate::controller::Controller::carry_out
//! [`Controller::configure`]: crate::controller::Controller::configure
//! [`Controller::enforce`]: crate::controller::Controller::enforce
//! [`Controller::handle`]: crate::controller::Controller::handle
//! [`Controller::hear`]: crate::controller::Controller::hear
//! [`Controller::lose`]: crate::controller::Controller::lose
//! [`Controller::plan_group`]: crate::controller::Controller::plan_group
//! [`Controller::replaced`]: crate::controller::Controller::replaced
//! [`Controller::review_replaced`]: crate::controller::Controller::review_replaced
//! [`Controller::review_silences`]: crate::controller::Controller::review_silences
//! [`Controller::status_of_groups`]: crate::controller::Controller::status_of_groups
//! [`Controller::status`]: crate::controller::Controller::status
//! [`Controller::take_collected`]: crate::controller::Controller::take_collected
//! [`Copies`]: crate::arrival::Copies
//! [`DaemonView`]: ../../controller/view/struct.DaemonView.html
//! [`Driver::run`]: ../../agent/driver/struct.Driver.html#method.run
//! [`Driver::serve`]: ../../agent/driver/struct.Driver.html#method.serve
//! [`Eligibility::review`]: ../../controller/group/eligibility/struct.Eligibility.html#method.review
//! [`Flow`]: ../../controller/view/struct.Flow.html
//! [`flow`]: ../../controller/ledger/fn.flow.html
//! [`Follower::hear`]: ../../runtime/etcd_source/struct.Follower.html#method.hear
//! [`GroupPlanner::plan`]: ../../controller/group/struct.GroupPlanner.html#method.plan
//! [`Producer`]: crate::cluster::Producer
//! [`Reader::add_producers`]: ../../spec/aggregators/struct.Reader.html#method.add_producers
//! [`Reader::read_entry`]: ../../spec/aggregators/struct.Reader.html#method.read_entry
//! [`Reader::read`]: crate::store::layout::Reader::read
//! [`Reconciler::assign`]: ../../controller/daemon/struct.Reconciler.html#method.assign
//! [`Reconciler::due`]: ../../controller/daemon/struct.Reconciler.html#method.due
//! [`Reconciler::reconcile`]: ../../controller/daemon/struct.Reconciler.html#method.reconcile
//! [`Reconciler::take_in`]: ../../controller/daemon/struct.Reconciler.html#method.take_in
//! [`Report::Sets`]: crate::agent::Report::Looked
//! [`Report::Up`]: crate::agent::Report::Up
//! [`Report`]: crate::agent::Report
//! [`Running::act`]: ../../runtime/struct.Running.html#method.act
//! [`Search::why`]: ../../controller/group/uncollected/struct.Search.html#method.why
//! [`Session::on_response`]: crate::agent::Session::on_response
//! [`Session::next_batch`]: crate::agent::Session::next_batch
//! [`Session::on_timeout`]: crate::agent::Session::on_timeout
//! [`Silence::Late`]: crate::agent::Silence::Begins
//! [`Silences::take_lost`]: ../../controller/lost_or_out_of_reach/struct.Silences.html#method.take_lost
//! [`Status::join`]: crate::status::Status::join
//! [`Status::verdict`]: crate::status::Status::verdict
//! [`Status`]: crate::status::Status
//! [`Takeover::review`]: ../../controller/group/announcement/struct.Takeover.html#method.review
//! [`Watch::follow`]: ../../store/etcd/watch/struct.Watch.html#method.follow
//! [`Writer::complete`]: ../../store/etcd/writer/struct.Writer.html#method.complete
//! [`assignments`]: ../../controller/group/assignments/fn.assignments.html
//! [`desired::changes`]: crate::desired::changes()
//! [`find_misplaced`]: ../../controller/group/handover/fn.find_misplaced.html
//! [`hand_over`]: ../../controller/group/handover/fn.hand_over.html
//! [`headline`]: ../../status/text/overview/fn.headline.html
//! [`is_stopped_until_back`]: ../../controller/group/assignments/fn.is_stopped_until_back.html
//! [`joined`]: ../../http/other_instances/fn.joined.html
//! [`judge`]: ../../controller/group/handover/fn.judge.html
//! [`leave_out_advertised`]: ../../spec/aggregators/struct.PendingGroups.html#method.leave_out_advertised
//! [`matters`]: ../../status/matters/fn.matters.html
//! [`overview::of`]: ../../runtime/overview/fn.of.html
//! [`picture`]: ../../ctrl/status/fn.picture.html
//! [`producers::changes`]: ../../desired/producers/fn.changes.html
//! [`read_cluster`]: crate::spec::read_cluster
//! [`run`]: crate::runtime::run
//! [`sentence`]: ../../status/first_line/fn.sentence.html
//! [`sign`]: ../../controller/lost_or_out_of_reach/fn.sign.html
//! [`status`]: ../../http/paths/fn.status.html
//! [`target`]: ../../controller/group/balancer/fn.target.html
//! [`write_difference`]: ../../store/etcd/save/fn.write_difference.html
//! [load]: crate::ctrl::load()
//! [write]: crate::store::layout::write()

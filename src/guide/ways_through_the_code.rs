//! Three ways through the code, for an engineer who has not seen it. A stop names a function, what it gets, and what it
//! makes of that. **⇒** marks a jump: the function has ended, and another one goes on.
//!
//! `cargo doc --document-private-items --open` makes each name a link. The end of this file has the module of each.
//!
//! All ways pass one loop, [`run`]. It waits for a configuration, for reports of daemons, for questions, and for the
//! time to look again. It hands each event to [`Controller::handle`], which takes it in and then works off two queues:
//! first the groups of aggregators that are to be planned, then the daemons that are to be compared with what they
//! should be. So what a stop puts into a queue has its turn later in the same call, or in the next one if hundreds
//! wait. The call returns [`Action`]s, which [`Running::act`] carries out.
//!
//! # A producer, from the YAML to its start
//!
//! `maestro_ctrl --ldms_config cluster.yaml` brings it into etcd:
//!
//! 1. [`load()`][load] gets the path of the YAML. [`read_cluster`] makes a [`Cluster`] of the text.
//! 2. [`Reader::read_entry`] gets an entry of `aggregators`. [`Reader::add_producers`] makes a [`Producer`] of each
//!    endpoint that its `peers` name.
//! 3. [`leave_out_advertised`] takes out those that will connect to the aggregators by themselves. It comes late,
//!    because the section `samplers` has to be read first: that tells which these are.
//! 4. [`layout::write()`][write] makes keys and texts of the cluster. [`write_difference`] writes those that etcd has
//!    otherwise, and [`Writer::complete`] the key `last_updated`: only now do readers see the others. **⇒**
//!    `maestro_ctrl` ends. `maestro` watches the keys, and goes on.
//!
//! `maestro` takes it from there:
//!
//! 5. [`Watch::follow`] gets the changed keys. When `last_updated` is among them, it passes on all keys of the cluster,
//!    and the `sections` that have changed: the first steps of the changed keys.
//! 6. [`Follower::hear`] makes a `Cluster` of the keys, and holds it back if it removes too much. The `sections` only
//!    save time: [`Reader::read`] keeps the daemons and producers that it has if nothing of theirs has changed.
//! 7. [`Controller::configure`] gets the `Cluster` from the loop. [`Controller::enforce`] puts all groups and daemons
//!    into the queues, and orders a connection to each new daemon. **⇒** If the group has had a plan before, stop 9
//!    follows in the same call. If not, nothing more happens here: the way goes on when the aggregators answer.
//! 8. [`Driver::serve`], a task for each daemon, asks an aggregator for all that it has. [`Session::heard`] makes a
//!    [`Report::Up`] of the answers. **⇒** The loop brings it to [`Controller::hear`], which puts the group into the
//!    queue.
//! 9. [`GroupPlanner::plan`] waits until all aggregators of the group have answered or refused, but 3 s at most; in a large
//!    cluster that starts, also until most samplers are configured. Then
//!    [`target`] chooses an aggregator for each producer, and [`assignments`] makes an [`Assignment`] for each
//!    aggregator.
//! 10. [`Controller::plan_group`] gets the assignments, and sends nothing. **⇒** [`Reconciler::assign`] keeps the
//!     assignment of its aggregator, which is put into the queue of daemons.
//! 11. [`Reconciler::reconcile`] compares what the aggregator should have with what it has told. [`producers::changes`]
//!     makes the missing commands: `prdcr_add` and `prdcr_start_regex`. (What `prdcr_start` starts can never be
//!     deleted.)
//! 12. [`Controller::carry_out`] sends them to the task of the aggregator. **⇒** [`Session::next_question`] takes them
//!     up there, and `Driver::serve` sends them. The producer starts.
//!
//! # An aggregator hangs, until others have its work
//!
//! `agg-2` hangs. `agg-1` is in the same group, and `top`, on the level above, collects from both. Is `agg-2` lost?
//!
//! 1. [`Session::timeout`] finds that `agg-2` has not answered for a second, and makes a [`Silence::Begins`] of that.
//!    **⇒** The loop brings it to [`Controller::hear`], which notes the silence.
//! 2. [`Controller::review_silences`], in the same call, has `top` asked how old its samples of `agg-2` are, and again
//!    every 0.15 s. **⇒** Nothing more happens here: the way goes on when `top` answers, with a [`Report::Looked`].
//! 3. [`Controller::take_collected`] gets that answer from `hear`, and enters it into the ledger of `top`, its
//!    [`Copies`]. [`flow`] makes a [`Flow`] of that: how many answers in succession have shown the same fetch from
//!    `agg-2` under way.
//! 4. [`Silences::take_lost`], called by `review_silences` right after that, has [`sign`] read the `Flow`. With two
//!    such answers (five while the last sample is fresh), or if `top` has lost the connection, `agg-2` is lost. With new
//!    samples, it works, and keeps its producers. If `top` cannot tell, it is lost when `Session::timeout` reports
//!    again, after 3 s (15 s for a slow command); 30 s later if half of the group fell silent with it; never if all did.
//!
//! Others take over, in the same call:
//!
//! 5. [`Controller::lose`] gets the name from `review_silences`, marks `agg-2` as down, and queues its group.
//!    `review_silences` also has the task of `agg-2` begin anew, which tries to connect from now on.
//! 6. [`Controller::plan_group`] calls [`GroupPlanner::plan`], where [`target`] chooses `agg-1` for the producers and
//!    [`hand_over`] records that. [`Controller::boost`] wants temporary fast updaters for their sets, on `agg-1` and on
//!    all levels above. All these go into the queue of daemons.
//! 7. [`Controller::reconcile_daemons`] has [`Reconciler::reconcile`] look at each. [`desired::changes`] makes the
//!    commands there: `prdcr_start_regex` for `agg-1`, and `updtr_add` to `updtr_start` for it and for `top`. **⇒** When
//!    `agg-1` has answered, the group is planned again, and [`Takeover::review`] tells whether all are collected.
//!
//! `top` lets go of `agg-2`. Until then it keeps its dead copies of the metric sets, and refuses those of `agg-1`:
//!
//! 8. [`Controller::review_replaced`], called by `plan_group`, puts `agg-2` on the list [`Controller::replaced`], and
//!    queues the group of `top`. **⇒** That is planned in this call of `handle`, or in the next one, which follows at
//!    once.
//! 9. [`is_stopped_until_back`] reads the list for the assignment of `top`, and wants one more answer with the same fetch
//!    under way: to stop a producer that is well may kill `top`. **⇒** So `review_silences` goes on asking for 1.5 s, and
//!    `take_collected` has the group planned again when that answer comes.
//! 10. `reconcile` makes a `prdcr_stop` of that. [`Reconciler::due`] lets it go at once, while other stops wait for a time
//!     without fetches. Only for one line of ldmsd, [`Controller::withhold_harmful_deletions`] may hold it back.
//!
//! The work comes home:
//!
//! 11. [`Driver::keep_going`] connects until `agg-2` answers. **⇒** `hear` gets a [`Report::Up`], and queues the group.
//! 12. [`Eligibility::review`], first in that plan, lets `agg-2` wait for work until it has stayed up for 5 s.
//!     [`find_misplaced`] finds what `agg-2` still collects, and [`judge`] has it stopped there. **⇒** When that is
//!     done, or `agg-2` gets work, `review_replaced` takes it off the list, and `top` connects to it again.
//! 13. After the 5 s, the loop wakes the controller, and `target` gives `agg-2` its producers back. `agg-1` collects them,
//!     too, until `judge` has seen them through the phases that its file begins with. Then `top` is boosted again.
//!
//! # `maestro_ctrl status`, from the answers of the daemons to its first line
//!
//! 1. [`Session::heard`] gets the answers of a daemon, and makes a [`Report`] of them. The loop brings it to
//!    [`Controller::hear`]. [`Reconciler::take_in`] keeps what it says in a [`DaemonView`], and
//!    [`Controller::take_collected`] adds a [`Flow`] to each producer there. **⇒** Nothing more happens here: the way goes on when somebody asks.
//! 2. [`picture`], in `maestro_ctrl`, has [`Meant::find`] ask the running `maestro` for `/status` over HTTP.
//! 3. [`status`] gets the question in `maestro`. [`ControlLoop::overview`] passes it on to the loop, at most once a
//!    second. **⇒** [`run`] takes it up between two events, and has [`overview::of`] answer.
//! 4. [`Controller::status`] makes a [`Status`] of all that this instance of `maestro` knows.
//! 5. [`Search::why`] gets a producer that is not collected, and returns the reason. The planner of a group knows only
//!    who should collect what. So [`Controller::status_of_groups`] also gives it the planners of the other groups, and
//!    the aggregators that are silent.
//! 6. [`joined`] gets the answer of the loop, and asks the other instances for theirs. [`Status::join`] makes one of
//!    all.
//! 7. [`Assessment::of`] gets that `Status`. [`sentence`] makes the sentence of the first line, such as "All 8
//!    producers are collected, 1 aggregator is down", and [`matters`] the lines below it. **⇒** All goes to
//!    `maestro_ctrl` as JSON.
//! 8. [`Status::verdict`], in `maestro_ctrl`, makes the word before the sentence, and the exit status. It has rules of
//!    its own: the word says whether data are missing or in danger, the sentence also what is down. So "OK" may stand
//!    before "1 aggregator is down": the others do its work.
//! 9. [`headline`] makes the first line of the word, the sentence, and the names of what is missing.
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
//! [`Driver::keep_going`]: ../../agent/driver/struct.Driver.html#method.keep_going
//! [`Driver::serve`]: ../../agent/driver/struct.Driver.html#method.serve
//! [`Eligibility::review`]: ../../controller/group/eligibility/struct.Eligibility.html#method.review
//! [`Flow`]: ../../controller/view/struct.Flow.html
//! [`flow`]: ../../controller/ledger/fn.flow.html
//! [`Follower::hear`]: ../../runtime/etcd_source/struct.Follower.html#method.hear
//! [`GroupPlanner::plan`]: ../../controller/group/struct.GroupPlanner.html#method.plan
//! [`Meant::find`]: crate::ctrl::Meant::find
//! [`Producer`]: crate::cluster::Producer
//! [`Reader::add_producers`]: ../../spec/aggregators/struct.Reader.html#method.add_producers
//! [`Reader::read_entry`]: ../../spec/aggregators/struct.Reader.html#method.read_entry
//! [`Reader::read`]: crate::store::layout::Reader::read
//! [`Reconciler::assign`]: ../../controller/daemon/struct.Reconciler.html#method.assign
//! [`Reconciler::due`]: ../../controller/daemon/struct.Reconciler.html#method.due
//! [`Reconciler::reconcile`]: ../../controller/daemon/struct.Reconciler.html#method.reconcile
//! [`Reconciler::take_in`]: ../../controller/daemon/struct.Reconciler.html#method.take_in
//! [`Report::Looked`]: crate::agent::Report::Looked
//! [`Report::Up`]: crate::agent::Report::Up
//! [`Report`]: crate::agent::Report
//! [`Running::act`]: ../../runtime/struct.Running.html#method.act
//! [`Search::why`]: ../../controller/group/uncollected/struct.Search.html#method.why
//! [`Session::heard`]: crate::agent::Session::heard
//! [`Session::next_question`]: crate::agent::Session::next_question
//! [`Session::timeout`]: crate::agent::Session::timeout
//! [`Silence::Begins`]: crate::agent::Silence::Begins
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

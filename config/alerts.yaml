# Prometheus alerting rules for maestro. Add this file to `rule_files`. "Watch the cluster" in the manual has the scrape job.
#
# `severity: page` needs immediate attention, even at night. `severity: ticket` can wait until working hours.
# The label `code` names the condition. The last rules cover every condition for which no other rule is raising an alert.
# Each description has two paragraphs: what the alert means, and what to do.
# Each runbook_url points to the guide that the packages install. Browsers do not follow file: links from a web page, so
# copy the URL, or publish /usr/share/doc/maestro/html on a web server and replace the start of each URL.
#
# The rules aggregate with `max`, because two instances report the same group while one of them is cut off from etcd.
# They prefer maestro_missed_producers, which excludes drained samplers. If an instance does not export that metric, they
# fall back to maestro_uncollected_producers. As in `maestro_ctrl status`, percentages refer to the producers of a group
# without the drained samplers that are not being collected.

groups:
  - name: maestro
    rules:
      - alert: MaestroGone
        expr: sum by (job) (up{job=~"maestro.*"}) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "All maestro instances of {{ $labels.job }} are down"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/alerts.html#maestrogone"
          description: >-
            Prometheus cannot scrape any maestro instance. Collection continues, but there is no failover while maestro
            is down.

            Start maestro with `systemctl start maestro`. If maestro is already running, check its log and run
            `maestro_ctrl status` to see whether it responds.

      - alert: MaestroNoLeader
        expr: sum by (job) (maestro_leader) == 0
        for: 1m
        labels: { severity: page, code: NO_LEADER }
        annotations:
          summary: "No maestro instance of {{ $labels.job }} is the leader"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#no_leader"
          description: >-
            Collection continues, but there is no failover without a leader. Usually, etcd is unreachable or too few of
            the `maestro_members` are running.

            Run `maestro_ctrl status` to see what each instance is waiting for.

      - alert: LdmsNoAggregator
        expr: >-
          max by (job, group)
          (maestro_missed_producers{reason="no_aggregator"} or maestro_uncollected_producers{reason="no_aggregator"}) > 0
        for: 10s
        labels: { severity: page, code: AGGREGATOR_DOWN }
        annotations:
          summary: "All aggregators of {{ $labels.group }} are down, so no data of its nodes arrives"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#aggregator_down"
          description: >-
            The group has no aggregator left. The samples of all its producers are being lost.

            Start at least one aggregator of the group; maestro configures it automatically. `maestro_ctrl status` shows
            why each aggregator is down, and `maestro_ctrl events` shows when it failed.

      - alert: LdmsNotCollected
        expr: >-
          max by (job, group, reason)
          (maestro_missed_producers{reason!~"no_aggregator|daemon_down|not_connected"} or maestro_uncollected_producers{reason!~"no_aggregator|daemon_down|not_connected"})
          > on (job, group) group_left 0.1 * max by (job, group)
          (maestro_group_producers - sum without (reason) (maestro_uncollected_producers - maestro_missed_producers)
          or maestro_group_producers)
        for: 2m
        labels: { severity: page, code: PRODUCERS_NOT_COLLECTED }
        annotations:
          summary: "More than 10% of the producers of {{ $labels.group }} are not being collected (count: {{ $value }}, reason: {{ $labels.reason }})"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#producers_not_collected"
          description: >-
            More than 10% of the group's producers are losing samples for the same reason. Producers that are down,
            unreachable or drained are not counted.

            Run `maestro_ctrl status` to see which producers are affected and why. For details on one producer, run
            `maestro_ctrl status NAME`.

      - alert: LdmsManySamplersDown
        # A dead sampler is `daemon_down` if the reporting instance manages it, and `not_connected` otherwise.
        expr: >-
          sum by (job, group) (max by (job, group, reason)
          (maestro_missed_producers{reason=~"daemon_down|not_connected"}
          or maestro_uncollected_producers{reason=~"daemon_down|not_connected"}))
          > 0.1 * max by (job, group)
          (maestro_group_producers - sum without (reason) (maestro_uncollected_producers - maestro_missed_producers)
          or maestro_group_producers)
        for: 5m
        labels: { severity: page, code: SAMPLER_DOWN }
        annotations:
          summary: "More than 10% of the producers of {{ $labels.group }} are down or unreachable (count: {{ $value }})"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#sampler_down"
          description: >-
            More than 10% of the group's producers are down or unreachable. Drained samplers are not counted.

            Look for a common cause, such as a network failure, a rack without power or a node update. `maestro_ctrl
            status` lists the producers, and `maestro_ctrl events` shows when the problem started.

      - alert: LdmsNoSpareAggregator
        # maestro_aggregator_drained is also 1 for an aggregator that cannot store data, which is a failure.
        expr: >-
          sum by (job, group) (max by (job, group, aggregator)
          (maestro_aggregator_up * (1 - maestro_aggregator_drained))) == 1
          and on (job, group) (
          max by (job, group, aggregator) (maestro_aggregator_up + maestro_aggregator_drained) == 0
          or (maestro_aggregator_drained == 1 and on (job) maestro_conditions{code="AGGREGATOR_CANNOT_STORE"} > 0))
        for: 5m
        labels: { severity: page, code: AGGREGATOR_DOWN }
        annotations:
          summary: "Only one aggregator of {{ $labels.group }} is left"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#aggregator_down"
          description: >-
            Only one of the group's aggregators is working, and at least one is down or cannot store data. If the last
            aggregator fails, the group's producers may no longer be collected. Draining alone does not raise this alert.

            Restart the aggregators that are down; `maestro_ctrl status` lists them. If maintenance on a drained
            aggregator is finished, run `maestro_ctrl undrain AGGREGATOR`.

      - alert: LdmsAggregatorDown
        expr: >-
          max by (job, group, aggregator) (maestro_aggregator_up) == 0
          and max by (job, group, aggregator) (maestro_aggregator_drained) == 0
        for: 10m
        labels: { severity: ticket, code: AGGREGATOR_DOWN }
        annotations:
          summary: "Aggregator {{ $labels.aggregator }} is down"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#aggregator_down"
          description: >-
            The aggregator is down and has not been drained. If its group has other aggregators, they have taken over
            its producers.

            Run `maestro_ctrl status {{ $labels.aggregator }}` to see why it is down, then restart it. maestro moves the
            producers back automatically. If the aggregator is meant to stay down, run `maestro_ctrl drain {{
            $labels.aggregator }}`.

      - alert: LdmsSamplesMissed
        expr: max by (job) (maestro_conditions{code="SAMPLES_MISSED"}) > 0
        for: 5m
        labels: { severity: ticket, code: SAMPLES_MISSED }
        annotations:
          summary: "Aggregators of {{ $labels.job }} keep missing samples (count: {{ $value }})"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#samples_missed"
          description: >-
            An aggregator is steadily losing a share of its samples, because it is too slow or fetches too early.

            Run `maestro_ctrl status` to see the aggregator, the share and the remedy.

      - alert: MaestroPaused
        expr: max by (job) (maestro_paused) == 1
        for: 1h
        labels: { severity: ticket, code: CLUSTER_PAUSED }
        annotations:
          summary: "All daemons of {{ $labels.job }} have been paused for more than an hour"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#cluster_paused"
          description: >-
            maestro is sending no commands. Collection continues, but there is no failover, and restarted daemons are not
            reconfigured.

            Run `maestro_ctrl status` to see who paused the daemons and why. If the work is finished, run `maestro_ctrl
            resume`.

      - alert: MaestroInstanceMissing
        # Only Prometheus knows about a spare.
        expr: >-
          max by (job) (maestro_instances) > min by (job) (maestro_instances_alive)
          or (min by (job) (up{job=~"maestro.*"}) < max by (job) (up{job=~"maestro.*"}))
        for: 10m
        labels: { severity: ticket, code: INSTANCE_DOWN }
        annotations:
          summary: "A maestro instance of {{ $labels.job }} is down"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#instance_down"
          description: >-
            Fewer maestro instances are running than `etcd.yaml` lists, or Prometheus cannot scrape one, such as a spare.
            With `maestro_members`, failover needs a majority of the instances.

            Find the instance in `maestro_ctrl status` or among Prometheus's targets, and start maestro on that host.

      - alert: MaestroConfigurationHeldBack
        expr: max by (job, code) (maestro_conditions{code=~"CONFIG_HELD_BACK|CONFIG_INVALID"}) > 0
        for: 1m
        labels: { severity: ticket }
        annotations:
          summary: "The newest configuration of {{ $labels.job }} has not been applied"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#config_held_back"
          description: >-
            The newest configuration has an error (`CONFIG_INVALID`), or removes more than `--max-removed` allows
            (`CONFIG_HELD_BACK`). The previous configuration remains active.

            Run `maestro_ctrl status` to see the reason. To locate an error, run `maestro_ctrl check FILE`. If the
            removal is intended, run `maestro_ctrl load FILE --max-removed PERCENT`. Without etcd, confirm the removal with `systemctl reload maestro`.

      - alert: EtcdOutOfSpace
        expr: max by (job) (maestro_etcd_out_of_space) == 1
        labels: { severity: page, code: ETCD_FULL }
        annotations:
          summary: "The etcd database of {{ $labels.job }} is full"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#etcd_full"
          description: >-
            etcd is rejecting all writes, so no configuration can be loaded. Failover still works. However, maestro
            cannot save its state, and an instance that starts now cannot join the other instances.

            Get the current REVISION from `etcdctl endpoint status -w json`. Then free space and clear the alarm:
            run `etcdctl compact --physical --command-timeout 10m REVISION`,
            `etcdctl defrag --cluster --command-timeout 10m` and `etcdctl alarm disarm`.
            If a load has failed, repeat it.

      - alert: EtcdFullSoon
        # 80% of etcd's default quota. Adjust this if etcd runs with --quota-backend-bytes.
        expr: max by (job) (maestro_etcd_size_bytes) > 0.8 * 2 * 1024 * 1024 * 1024
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "The etcd database of {{ $labels.job }} is nearly full ({{ $value | humanize1024 }}B)"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/alerts.html#etcdfullsoon"
          description: >-
            The etcd database has reached 80% of the default quota of 2 GiB. When it is full, etcd rejects all writes.

            Get the current REVISION from `etcdctl endpoint status -w json`.
            Then run `etcdctl compact --physical --command-timeout 10m REVISION` and
            `etcdctl defrag --cluster --command-timeout 10m`. Alternatively, raise etcd's
            `--quota-backend-bytes` and the threshold of this rule.

      - alert: EtcdUnreachable
        expr: min by (job) (maestro_etcd_up) == 0
        for: 5m
        labels: { severity: ticket, code: ETCD_UNREACHABLE }
        annotations:
          summary: "A maestro instance of {{ $labels.job }} cannot reach etcd"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#etcd_unreachable"
          description: >-
            Collection continues, but the instance receives no configuration changes. A single instance still performs
            failover. With `maestro_members`, an instance that cannot reach etcd is suspended
            and sends no commands.

            Check the etcd members with `etcdctl endpoint status --cluster`. Run `maestro_ctrl status` to see whether
            there is still a leader.

      - alert: MaestroNoConfiguration
        expr: max by (job) (maestro_conditions{code="CONFIG_MISSING", severity="critical"}) > 0
        for: 5m
        labels: { severity: page, code: CONFIG_MISSING }
        annotations:
          summary: "maestro has no configuration for {{ $labels.job }}"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#config_missing"
          description: >-
            The result is `CRITICAL`, because maestro is running without a configuration. It manages no daemon.

            Load the configuration with `maestro_ctrl load FILE`.

      - alert: LdmsSamplesLost
        # A pending alert can restart its timer forever, so it delays this one only for the longest `for` of a page.
        expr: >-
          max by (job, code) (maestro_conditions{severity="critical"}) > 0
          unless on (job, code) ALERTS{alertname!="LdmsSamplesLost", severity="page", alertstate="firing"}
          unless on (job, code) (ALERTS{alertname!="LdmsSamplesLost", severity="page"}
          unless on (job, code) maestro_conditions{severity="critical"} offset 5m > 0)
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "Samples of {{ $labels.job }} are being lost ({{ $labels.code }})"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#{{ $labels.code | toLower }}"
          description: >-
            A condition is critical: data is not arriving, or is not being stored.

            Run `maestro_ctrl status` to see the affected daemons and the fix. For details, run `maestro_ctrl explain {{
            $labels.code }}`.

      - alert: MaestroWarning
        expr: >-
          max by (job, code) (maestro_conditions{severity="warning"}) > 0
          unless on (job, code) ALERTS{alertname!="MaestroWarning"}
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "A warning of {{ $labels.job }} has lasted for 30 minutes ({{ $labels.code }})"
          runbook_url: "file:///usr/share/doc/maestro/html/src/guide/conditions.html#{{ $labels.code | toLower }}"
          description: >-
            Some data is lost or at risk, or something needs attention. This includes the warnings that leave the result
            unaffected, such as a nearly full disk.

            Run `maestro_ctrl status` to see the affected daemons and the fix. For details, run `maestro_ctrl explain {{
            $labels.code }}`. Drain the samplers that are meant to stay down.

# A survey falls between the failover and the standby's first lookup. `diagnose_unready` counts the time for which the
# sets were on standby, so SETS_NOT_READY is raised for 2 s.
# breaks: FalseAlarm
judge: standbys
cluster: { Generated: [12, 4, 2] }
stretch: 20
version: V45
variant: Aliased
latencies: 74461099
standby: true
faults: []
healed: 95.0
afterwards:
  - { after: 60.714887, fault: WithoutNetwork, on: l2-agg-1 }

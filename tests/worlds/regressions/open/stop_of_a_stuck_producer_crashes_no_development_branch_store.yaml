# The stop of a stuck producer waits for no gap between the ticks. On the middle level, it deletes the metric sets that
# the store is fetching at 186.21 s, and the development branch crashes. Most other latencies miss that tick.
# breaks: DaemonCrashed RowsStayMissing
judge: timeline
cluster: { Fixture: three-levels-current }
bystanders:
  - { SlowPlugin: { interval_s: 60, has_updater: true } }
  - RejectedPlugin
  - BrokenTree
version: Main
variant: Peers
latencies: 25
faults:
  - { at: 47.045312, until: 76.57597, fault: Hanging, on: [sampler-6] }
  - { at: 80.688761, until: 81.775015, fault: Hanging, on: [l2-agg-2] }
  - { at: 104.944987, until: 135.542061, fault: { OutOfReach: { refuses: false } }, on: [l3-agg] }
healed: 110.0
afterwards:
  - { after: 0.328221, fault: WithoutPower, on: l1-agg-2 }
  - { after: 0.278025, fault: Hanging, on: l1-agg-1 }

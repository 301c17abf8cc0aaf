# The second level rebalances just after l1-agg-3 has been failed over, while it still delivers.
judge: timeline
cluster: { Fixture: three-levels-current }
version: Main
variant: Peers
latencies: 82743711
standby: true
max_daemons_per_step: 3
max_handovers: 2
faults:
  - { at: 18.037579, fault: { BrokenBatch: 5 }, on: [l1-agg-1] }
  - { at: 19.358725, fault: { SampleEvery: 2 } }
  - { at: 41.640667, until: 64.610572, fault: { OutOfReach: { refuses: true } }, on: [l2-agg-2] }
  - { at: 43.136073, until: 44.294631, fault: Hanging, on: [sampler-3] }
  - { at: 44.415374, until: 64.87834, fault: Dead, on: [l1-agg-2] }
  - { at: 57.393816, until: 58.349487, fault: MaestroDown }
  - { at: 67.711529, fault: { OutOfReach: { refuses: true } }, on: [l1-agg-3] }
  - { at: 82.266518, fault: { Meddling: 800 }, on: [l2-agg-2] }
healed: 95.297574
afterwards:
  - { after: 0.0, fault: WithoutPower, on: l1-agg-2 }
  - { after: 0.541903, fault: WithoutPower, on: l1-agg-1 }
  - { after: 0.940006, fault: WithoutPower, on: l2-agg-1 }

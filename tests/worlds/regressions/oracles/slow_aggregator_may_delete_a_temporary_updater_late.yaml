# l1-agg-3 is slow, so its temporary updater is deleted 31 s after its stop.
judge: timeline
cluster: { Fixture: three-levels-current }
bystanders: [RejectedPlugin]
version: Main
variant: Sets
latencies: 67006575
batch: 0.016649
max_daemons_per_step: 3
max_handovers: 2
slow: { l1-agg-3: 0.94336, l3-agg: 0.075284, sampler-3: 1.138923 }
faults:
  - { at: 31.728631, until: 32.230809, fault: Hanging, on: [sampler-4] }
  - { at: 59.971124, until: 94.716798, fault: Dead, on: [sampler-5] }
healed: 95.0
afterwards:
  - { after: 0.639013, fault: WithoutPower, on: l1-agg-3 }
  - { after: 0.327408, fault: Dead, on: l1-agg-2 }
  - { after: 0.922419, fault: Dead, on: l2-agg-1 }

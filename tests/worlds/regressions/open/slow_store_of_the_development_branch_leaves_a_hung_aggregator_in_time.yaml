# Each stop of the stuck producer expires behind another request, because the development branch may crash at
# a late one. The store keeps its dead connection for 45 s.
# breaks: LostBeyondTable
judge: timeline
cluster: { Fixture: basic-current }
bystanders: [RejectedPlugin, BrokenTree]
version: Main
variant: Aliased
latencies: 27979638
max_daemons_per_step: 3
max_handovers: 2
slow: { l2-agg: 0.949946, sampler-4: 1.266301, sampler-8: 0.529794 }
faults:
  - { at: 25.219278, until: 44.147643, fault: { Refusing: updtr_start }, on: [l1-agg-1] }
  - { at: 27.265993, fault: { BrokenBatch: 956 }, on: [l2-agg] }
  - { at: 51.845945, fault: Toggled, on: [sampler-7] }
  - { at: 82.743984, fault: { SampleEvery: 2 } }
  - { at: 101.4647, fault: { Meddling: 306 }, on: [l1-agg-1] }
healed: 110.0
afterwards:
  - { after: 0.455576, fault: Hanging, on: l1-agg-3 }
  - { after: 0.305858, fault: WithoutPower, on: l1-agg-1 }

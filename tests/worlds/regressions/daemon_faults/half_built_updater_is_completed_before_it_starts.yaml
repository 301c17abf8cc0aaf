# The connection breaks after `updtr_add`. Without its expressions, the updater misses the advertising samplers that
# fail over later.
judge: timeline
cluster: { Fixture: basic-current }
version: V44
variant: Aliased
latencies: 41230232
slow: { l1-agg-2: 0.158979, sampler-4: 1.208714, sampler-6: 0.418211 }
faults:
  - { at: 16.841285, until: 54.358995, fault: Hanging, on: [l2-agg] }
  - { at: 56.73049, fault: { BrokenBatch: 3 }, on: [l1-agg-3] }
  - { at: 62.861659, until: 67.911191, fault: Dead, on: [l1-agg-3] }
  - { at: 95.987651, until: 98.73836, fault: Hanging, on: [sampler-3] }
healed: 110.464744
afterwards:
  - { after: 0.0, fault: WithoutNetwork, on: l1-agg-3 }
  - { after: 0.547182, fault: Dead, on: l1-agg-1 }

judge: timeline
cluster: Uneven
version: Main
variant: Aliased
latencies: 86319254
by_sets: true
faults:
  - { at: 31.785674, fault: Toggled, on: [small-5] }
  - { at: 42.070533, until: 44.464039, fault: MaestroDown }
  - { at: 51.84332, until: 66.203254, fault: Hanging, on: [l1-agg-2] }
  - { at: 56.471795, until: 74.424914, fault: Hanging, on: [l1-agg-2] }
  - { at: 59.418985, until: 89.076114, fault: { Refusing: strgp_add }, on: [l1-agg-3] }
  - { at: 66.927381, until: 86.514425, fault: Drained, on: [l1-agg-1] }
  - { at: 66.959046, until: 96.394004, fault: Drained, on: [l2-agg] }
  - { at: 74.307518, until: 94.80569, fault: Drained, on: [l1-agg-3] }
  - { at: 74.524803, fault: { BrokenBatch: 200 }, on: [l1-agg-1] }
  - { at: 89.381168, until: 117.509088, fault: { Refusing: prdcr_start_regex }, on: [l1-agg-3] }
  - { at: 93.369398, until: 95.391842, fault: Drained, on: [l2-agg] }
healed: 110.0
afterwards:
  - { after: 0.31346, fault: WithoutPower, on: l1-agg-1 }
  - { after: 0.011081, fault: Dead, on: l1-agg-2 }

# This guards against a defect that no known value of `latencies` shows, but whose cause may remain:
# The stop of a stuck producer waits for no tick. The third level is just fetching a slow set that the second had received
# before the hang, and the development branch crashes.
judge: timeline
cluster: { StaggeredFixture: three-levels-current }
bystanders:
  - { SlowPlugin: { interval_s: 60, has_updater: true } }
version: Main
variant: Aliased
latencies: 53549823
three_instances: true
standby: true
faults:
  - { at: 37.437558, until: 48.473541, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
  - { at: 37.437558, until: 48.473541, fault: WithoutPower, on: [l2-agg-2] }
  - { at: 49.941801, until: 70.219108, fault: { Peer: { Stop: { instance: 2, resigns: false } } } }
  - { at: 49.941801, until: 70.219108, fault: WithoutPower, on: [l1-agg-2] }
  - { at: 102.256678, until: 122.32402, fault: Hanging, on: [l2-agg-1] }
healed: 125.0
afterwards:
  - { after: 0.635712, fault: WithoutNetwork, on: l1-agg-3 }

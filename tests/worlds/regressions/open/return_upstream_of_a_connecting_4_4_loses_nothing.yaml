# The next level connects to the returned aggregator while that still has its old producers. Their stop at 56.2 s does
# not wait for the disconnection, which is itself waiting for a gap between ticks. The sets arrive again only with the
# handover.
# breaks: LostBeyondTable NeedlessStop
judge: timeline
cluster: { StaggeredFixture: three-levels-current }
version: V44
variant: Peers
latencies: 61822661
faults:
  - { at: 34.705286, until: 51.426404, fault: WithoutNetwork, on: [l1-agg-1] }
  - { at: 36.190924, until: 90.456392, fault: WithoutNetwork, on: [l2-agg-1] }
healed: 125.0

judge: timeline
cluster: WithTwoTops
version: Main
variant: Sets
latencies: 13555760
faults:
  - { at: 20.263499, until: 21.263499, fault: Dead, on: [roof] }
  - { at: 23.955641, until: 24.955641, fault: Dead, on: [top] }
  - { at: 32.147239, until: 52.147239, fault: Drained, on: [agg-3, top] }
  - { at: 65.542546, until: 66.542546, fault: Dead, on: [node-1] }
  - { at: 67.150786, until: 68.150786, fault: Dead, on: [node-2] }
  - { at: 72.926408, until: 73.926408, fault: Dead, on: [node-3] }
  - { at: 74.032379, until: 75.032379, fault: Dead, on: [node-4] }
  - { at: 78.483666, until: 79.483666, fault: Dead, on: [node-5] }
  - { at: 80.210807, until: 81.210807, fault: Dead, on: [node-6] }
  - { at: 102.896979, until: 122.896979, fault: Drained, on: [agg-3, top] }
  - { at: 149.284006, until: 150.284006, fault: Dead, on: [roof] }
  - { at: 154.289759, until: 155.289759, fault: Dead, on: [top] }
  - { at: 185.637357, until: 186.637357, fault: Dead, on: [agg-1] }
  - { at: 190.917162, until: 191.917162, fault: Dead, on: [agg-2] }
  - { at: 195.908626, until: 196.908626, fault: Dead, on: [agg-3] }
  - { at: 197.886976, until: 198.886976, fault: Dead, on: [node-1] }
  - { at: 202.294044, until: 203.294044, fault: Dead, on: [node-2] }
  - { at: 205.514891, until: 206.514891, fault: Dead, on: [node-3] }
  - { at: 207.511103, until: 208.511103, fault: Dead, on: [node-4] }
  - { at: 209.614381, until: 210.614381, fault: Dead, on: [node-5] }
  - { at: 212.853332, until: 213.853332, fault: Dead, on: [node-6] }
  - { at: 217.009888, until: 218.009888, fault: Dead, on: [roof] }
  - { at: 218.696516, until: 219.696516, fault: Dead, on: [top] }
  - { at: 241.291516, until: 242.291516, fault: Dead, on: [roof, top] }
  - { at: 272.685793, until: 273.685793, fault: Dead, on: [agg-1, agg-2, agg-3] }
healed: 283.385385

//! Restarts and drains of whole levels.

use crate::harness::replay::replay;
use crate::harness::timeline::judge_timeline;

#[test]
fn aggregator_may_drop_sets_that_maestro_has_not_seen_yet() {
    replay(
        judge_timeline,
        r#"
        cluster: WithTwoTops
        version: Main
        variant: Peers
        latencies: 54
        faults:
          - { at: 20.312733, until: 21.312733, fault: Dead, on: [node-1] }
          - { at: 26.293845, until: 27.293845, fault: Dead, on: [node-2] }
          - { at: 27.822842, until: 28.822842, fault: Dead, on: [node-3] }
          - { at: 29.405599, until: 30.405599, fault: Dead, on: [node-4] }
          - { at: 30.915655, until: 31.915655, fault: Dead, on: [node-5] }
          - { at: 35.170657, until: 36.170657, fault: Dead, on: [node-6] }
          - { at: 63.448802, until: 64.448802, fault: Dead, on: [agg-1] }
          - { at: 64.856402, until: 65.856402, fault: Dead, on: [agg-2] }
          - { at: 69.297748, until: 70.297748, fault: Dead, on: [agg-3] }
          - { at: 98.978447, until: 99.978447, fault: Dead, on: [node-1, node-2, node-3, node-4, node-5, node-6] }
          - at: 136.500392
            until: 137.500392
            fault: Dead
            on: [agg-1, agg-2, agg-3, node-1, node-2, node-3, node-4, node-5, node-6, roof, top]
          - { at: 147.371175, until: 148.371175, fault: Dead, on: [roof] }
          - { at: 149.380947, until: 150.380947, fault: Dead, on: [top] }
          - { at: 164.600301, until: 184.600301, fault: Drained, on: [agg-1, top] }
          - { at: 210.199318, until: 230.199318, fault: Drained, on: [agg-1, top] }
          - { at: 250.900319, until: 251.900319, fault: Dead, on: [agg-1] }
          - { at: 254.676595, until: 255.676595, fault: Dead, on: [agg-2] }
          - { at: 257.183556, until: 258.183556, fault: Dead, on: [agg-3] }
          - { at: 260.792923, until: 261.792923, fault: Dead, on: [node-1] }
          - { at: 264.676779, until: 265.676779, fault: Dead, on: [node-2] }
          - { at: 268.579974, until: 269.579974, fault: Dead, on: [node-3] }
          - { at: 274.030172, until: 275.030172, fault: Dead, on: [node-4] }
          - { at: 277.523861, until: 278.523861, fault: Dead, on: [node-5] }
          - { at: 281.614782, until: 282.614782, fault: Dead, on: [node-6] }
          - { at: 283.77536, until: 284.77536, fault: Dead, on: [roof] }
          - { at: 287.186202, until: 288.186202, fault: Dead, on: [top] }
        healed: 311.564678
        "#,
    );
}

#[test]
fn deletions_from_before_a_restart_cause_no_deadlock() {
    replay(
        judge_timeline,
        r#"
        cluster: WithTwoTops
        version: Main
        variant: Sets
        latencies: 3338090
        faults:
          - { at: 20.911024, until: 21.911024, fault: Dead, on: [node-1, node-2, node-3, node-4, node-5, node-6] }
          - { at: 54.16428, until: 55.16428, fault: Dead, on: [agg-1] }
          - { at: 55.975827, until: 56.975827, fault: Dead, on: [agg-2] }
          - { at: 61.632527, until: 62.632527, fault: Dead, on: [agg-3] }
          - { at: 67.189692, until: 68.189692, fault: Dead, on: [node-1] }
          - { at: 72.766102, until: 73.766102, fault: Dead, on: [node-2] }
          - { at: 75.239691, until: 76.239691, fault: Dead, on: [node-3] }
          - { at: 80.918291, until: 81.918291, fault: Dead, on: [node-4] }
          - { at: 84.603856, until: 85.603856, fault: Dead, on: [node-5] }
          - { at: 89.632774, until: 90.632774, fault: Dead, on: [node-6] }
          - { at: 94.861344, until: 95.861344, fault: Dead, on: [roof] }
          - { at: 98.222412, until: 99.222412, fault: Dead, on: [top] }
          - { at: 138.08288, until: 139.08288, fault: Dead, on: [roof] }
          - { at: 141.666933, until: 142.666933, fault: Dead, on: [top] }
          - { at: 160.293455, until: 180.293455, fault: Drained, on: [agg-1, top] }
          - at: 216.093415
            until: 217.093415
            fault: Dead
            on: [agg-1, agg-2, agg-3, node-1, node-2, node-3, node-4, node-5, node-6, roof, top]
          - { at: 256.55074, until: 257.55074, fault: Dead, on: [roof] }
          - { at: 259.153891, until: 260.153891, fault: Dead, on: [top] }
          - { at: 289.813962, until: 290.813962, fault: Dead, on: [agg-1] }
          - { at: 292.379836, until: 293.379836, fault: Dead, on: [agg-2] }
          - { at: 298.219347, until: 299.219347, fault: Dead, on: [agg-3] }
          - { at: 301.260768, until: 302.260768, fault: Dead, on: [node-1] }
          - { at: 305.378431, until: 306.378431, fault: Dead, on: [node-2] }
          - { at: 310.758856, until: 311.758856, fault: Dead, on: [node-3] }
          - { at: 316.245667, until: 317.245667, fault: Dead, on: [node-4] }
          - { at: 317.357393, until: 318.357393, fault: Dead, on: [node-5] }
          - { at: 321.9288, until: 322.9288, fault: Dead, on: [node-6] }
          - { at: 323.070093, until: 324.070093, fault: Dead, on: [roof] }
          - { at: 326.905594, until: 327.905594, fault: Dead, on: [top] }
          - { at: 350.967135, until: 370.967135, fault: Drained, on: [agg-1, roof] }
        healed: 392.100263
        "#,
    );
}

#[test]
fn restarts_between_drains_lose_no_set() {
    replay(
        judge_timeline,
        r#"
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
        "#,
    );
}

#[test]
fn restart_of_every_daemon_after_a_drain_loses_no_set() {
    replay(
        judge_timeline,
        r#"
        cluster: WithTwoTops
        version: Main
        variant: Sets
        latencies: 29005656
        faults:
          - { at: 20.684831, until: 40.684831, fault: Drained, on: [agg-2, roof] }
          - { at: 63.917861, until: 64.917861, fault: Dead, on: [agg-1] }
          - { at: 69.661346, until: 70.661346, fault: Dead, on: [agg-2] }
          - { at: 74.539536, until: 75.539536, fault: Dead, on: [agg-3] }
          - { at: 76.12323, until: 77.12323, fault: Dead, on: [node-1] }
          - { at: 81.720674, until: 82.720674, fault: Dead, on: [node-2] }
          - { at: 86.077699, until: 87.077699, fault: Dead, on: [node-3] }
          - { at: 89.570115, until: 90.570115, fault: Dead, on: [node-4] }
          - { at: 94.66845, until: 95.66845, fault: Dead, on: [node-5] }
          - { at: 99.65977, until: 100.65977, fault: Dead, on: [node-6] }
          - { at: 102.503337, until: 103.503337, fault: Dead, on: [roof] }
          - { at: 108.405712, until: 109.405712, fault: Dead, on: [top] }
          - { at: 149.281559, until: 150.281559, fault: Dead, on: [agg-1] }
          - { at: 153.903581, until: 154.903581, fault: Dead, on: [agg-2] }
          - { at: 156.979391, until: 157.979391, fault: Dead, on: [agg-3] }
          - { at: 183.018415, until: 184.018415, fault: Dead, on: [roof, top] }
          - { at: 202.169194, until: 203.169194, fault: Dead, on: [agg-1] }
          - { at: 205.642764, until: 206.642764, fault: Dead, on: [agg-2] }
          - { at: 206.658833, until: 207.658833, fault: Dead, on: [agg-3] }
          - { at: 210.650919, until: 211.650919, fault: Dead, on: [node-1] }
          - { at: 215.068709, until: 216.068709, fault: Dead, on: [node-2] }
          - { at: 218.927873, until: 219.927873, fault: Dead, on: [node-3] }
          - { at: 222.749158, until: 223.749158, fault: Dead, on: [node-4] }
          - { at: 226.539855, until: 227.539855, fault: Dead, on: [node-5] }
          - { at: 232.436384, until: 233.436384, fault: Dead, on: [node-6] }
          - { at: 237.371489, until: 238.371489, fault: Dead, on: [roof] }
          - { at: 238.882895, until: 239.882895, fault: Dead, on: [top] }
          - { at: 259.029881, until: 260.029881, fault: Dead, on: [roof, top] }
          - { at: 285.424422, until: 305.424422, fault: Drained, on: [agg-2, top] }
          - { at: 327.188107, until: 347.188107, fault: Drained, on: [agg-2, top] }
        healed: 376.069474
        "#,
    );
}

#[test]
fn two_restarts_of_every_daemon_converge() {
    replay(
        judge_timeline,
        r#"
        cluster: WithTwoTops
        version: Main
        variant: Peers
        latencies: 36198602
        faults:
          - { at: 20.22756, until: 21.22756, fault: Dead, on: [agg-1] }
          - { at: 23.678144, until: 24.678144, fault: Dead, on: [agg-2] }
          - { at: 28.559581, until: 29.559581, fault: Dead, on: [agg-3] }
          - { at: 29.788553, until: 30.788553, fault: Dead, on: [node-1] }
          - { at: 31.041045, until: 32.041045, fault: Dead, on: [node-2] }
          - { at: 33.610694, until: 34.610694, fault: Dead, on: [node-3] }
          - { at: 38.38488, until: 39.38488, fault: Dead, on: [node-4] }
          - { at: 39.401745, until: 40.401745, fault: Dead, on: [node-5] }
          - { at: 41.489775, until: 42.489775, fault: Dead, on: [node-6] }
          - { at: 45.982154, until: 46.982154, fault: Dead, on: [roof] }
          - { at: 51.055731, until: 52.055731, fault: Dead, on: [top] }
          - { at: 92.851215, until: 93.851215, fault: Dead, on: [agg-1] }
          - { at: 95.451685, until: 96.451685, fault: Dead, on: [agg-2] }
          - { at: 98.259989, until: 99.259989, fault: Dead, on: [agg-3] }
          - { at: 103.345508, until: 104.345508, fault: Dead, on: [node-1] }
          - { at: 108.410516, until: 109.410516, fault: Dead, on: [node-2] }
          - { at: 112.17604, until: 113.17604, fault: Dead, on: [node-3] }
          - { at: 116.8066, until: 117.8066, fault: Dead, on: [node-4] }
          - { at: 120.762402, until: 121.762402, fault: Dead, on: [node-5] }
          - { at: 126.529957, until: 127.529957, fault: Dead, on: [node-6] }
          - { at: 127.97819, until: 128.97819, fault: Dead, on: [roof] }
          - { at: 133.577465, until: 134.577465, fault: Dead, on: [top] }
          - { at: 155.295708, until: 175.295708, fault: Drained, on: [agg-2, roof] }
          - { at: 186.11834, until: 187.11834, fault: Dead, on: [agg-1] }
          - { at: 188.374943, until: 189.374943, fault: Dead, on: [agg-2] }
          - { at: 193.330522, until: 194.330522, fault: Dead, on: [agg-3] }
          - { at: 210.102726, until: 211.102726, fault: Dead, on: [agg-1] }
          - { at: 213.854502, until: 214.854502, fault: Dead, on: [agg-2] }
          - { at: 218.635924, until: 219.635924, fault: Dead, on: [agg-3] }
          - { at: 222.422915, until: 223.422915, fault: Dead, on: [node-1] }
          - { at: 224.610991, until: 225.610991, fault: Dead, on: [node-2] }
          - { at: 226.070545, until: 227.070545, fault: Dead, on: [node-3] }
          - { at: 230.691363, until: 231.691363, fault: Dead, on: [node-4] }
          - { at: 236.073284, until: 237.073284, fault: Dead, on: [node-5] }
          - { at: 241.301924, until: 242.301924, fault: Dead, on: [node-6] }
          - { at: 243.841015, until: 244.841015, fault: Dead, on: [roof] }
          - { at: 245.069026, until: 246.069026, fault: Dead, on: [top] }
          - { at: 278.127602, until: 298.127602, fault: Drained, on: [agg-2, roof] }
          - { at: 307.633848, until: 308.633848, fault: Dead, on: [agg-1] }
          - { at: 312.171753, until: 313.171753, fault: Dead, on: [agg-2] }
          - { at: 313.22122, until: 314.22122, fault: Dead, on: [agg-3] }
          - { at: 332.010148, until: 333.010148, fault: Dead, on: [agg-1] }
          - { at: 337.690037, until: 338.690037, fault: Dead, on: [agg-2] }
          - { at: 342.969596, until: 343.969596, fault: Dead, on: [agg-3] }
        healed: 357.362284
        "#,
    );
}

//! Tests of the cluster logic on a simulated network.

mod sim;

//! Sums up the rows of each cluster in the JSON field `shapes`, in the form of release 0.1.1.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::catalog::{ClusterShape, GET, INDEXED, MIXED, SHAPES, ScaledStore};
use super::load::{LoadPair, LoadRates, mean};

/// Returns the sums of the clusters that have all the rows for them, the smallest first.
pub(super) fn of(loads: &BTreeMap<String, LoadPair>) -> Value {
    let mut shapes = SHAPES;
    shapes.sort_by_key(|shape| shape.nodes);
    shapes.iter().filter_map(|shape| of_shape(shape, loads)).collect()
}

fn of_shape(shape: &ClusterShape, loads: &BTreeMap<String, LoadPair>) -> Option<Value> {
    let gets = loads.get(&shape.row(&GET))?;
    let first_nodes = if matches!(shape.store, ScaledStore::GrownSkep) { 3 } else { shape.nodes };
    Some(json!({
        "shape": {"name": shape.name, "first_nodes": first_nodes, "nodes": shape.nodes},
        "groups": gets.groups?,
        "gets": of_load(gets)?,
        "mixed": of_load(loads.get(&shape.row(&MIXED))?)?,
        "index_share": loads.get(&shape.row(&INDEXED))?.index_share?,
    }))
}

fn of_load(pair: &LoadPair) -> Option<Value> {
    let seconds = pair.seconds?;
    let sums = |cluster: &LoadRates| {
        let cpu_seconds: Vec<f64> = cluster.uses.iter().map(|part| part * seconds).collect();
        let requests = mean(&cluster.rates) * seconds;
        json!({"requests": requests, "seconds": seconds, "cpu_seconds": cpu_seconds})
    };
    Some(json!({"spread": sums(&pair.scaled), "base": sums(&pair.base)}))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    #[test]
    fn a_whole_run_has_the_released_shapes_and_fields() {
        let rates =
            json!({"rates": [4, 6], "median_ms": 1, "uses": [0.5], "refused": 0, "counts": {}});
        let pair = json!({
            "scaled": rates, "base": rates, "generator_use": 0, "index_share": 0.25, "groups": 10,
            "seconds": 2,
        });
        let rows = crate::scale::row_names(true).into_iter();
        let shapes = super::of(&rows.map(|row| (row, from_value(pair.clone()).unwrap())).collect());
        let names: Vec<_> =
            shapes.as_array().unwrap().iter().map(|it| &it["shape"]["name"]).collect();
        assert_eq!(names, ["3n", "6n", "12n", "3n-to-12n"]);
        let sums = json!({"requests": 10.0, "seconds": 2.0, "cpu_seconds": [1.0]});
        let load = json!({"spread": sums, "base": sums});
        let grown = json!({
            "shape": {"name": "3n-to-12n", "first_nodes": 3, "nodes": 12}, "groups": 10,
            "gets": load, "mixed": load, "index_share": 0.25,
        });
        assert_eq!(shapes[3], grown);
    }
}

//! Runs the scripts in `deploy/tests`. Each needs root, and makes namespaces of its own.

use skep_chaos_tests::skipped::is_short_run;

use super::{has_tool, run};

fn run_script(test: &str, script: &str, programs: &str) {
    let probe = format!("unshare --net --mount true && which ip curl {programs}");
    if !is_short_run(test) && has_tool(test, &probe) {
        run(&format!("tests/{script}"));
    }
}

#[test]
fn the_package_works_under_systemd() {
    let programs = "debootstrap systemd-nspawn dpkg-shlibdeps";
    run_script("the_package_works_under_systemd", "package.sh", programs);
}

#[test]
fn the_chart_works_with_an_api_server() {
    let programs = "etcd kube-apiserver kube-controller-manager kubectl helm openssl jq";
    run_script("the_chart_works_with_an_api_server", "chart.sh", programs);
}

#[test]
fn the_image_works_with_compose_and_caddy() {
    let programs = "podman runc iptables docker-compose debootstrap dpkg-scanpackages jq oathtool \
                    mkfs.ext4";
    let script = r#"containers.sh "$(command -v skep)""#;
    run_script("the_image_works_with_compose_and_caddy", script, programs);
}

#[test]
fn the_entrypoint_restores_and_encrypts() {
    run_script("the_entrypoint_restores_and_encrypts", "entrypoint.sh", "findmnt");
}

#[test]
fn a_single_container_keeps_its_key() {
    run_script("a_single_container_keeps_its_key", "single.sh", "findmnt jq");
}

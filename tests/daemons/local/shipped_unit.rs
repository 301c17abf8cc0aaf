//! The shipped `ldmsd.service` gives ldmsd the host name that `local` gives it. A shell stands in for systemd.

use maestro::simulation::testbed::Workspace;

#[test]
fn unit_sets_the_host_name_unless_the_site_does() {
    let unit = include_str!("../../../config/ldmsd.service");
    let start = unit.lines().find_map(|line| line.strip_prefix("ExecStart=")).unwrap().replace("$$", "$");
    let directory = Workspace::create();
    directory.write_executable("sbin/ldmsd", "#!/bin/sh\necho \"$(printenv HOSTNAME) $# $*\"\n");
    let output_with = |environment: &[(&str, &str)]| {
        let mut command = directory.command("/bin/sh");
        command.args(["-c", &start]).env_clear().env("PATH", "sbin:/usr/bin:/bin").env("LDMSD_OPTIONS", "-m 1G");
        String::from_utf8(command.envs(environment.iter().copied()).output().unwrap().stdout).unwrap()
    };
    let host_name = nix::unistd::gethostname().unwrap();
    assert_eq!(output_with(&[]), format!("{} 2 -m 1G\n", host_name.display()));
    assert_eq!(output_with(&[("HOSTNAME", "nid7")]), "nid7 2 -m 1G\n");
}

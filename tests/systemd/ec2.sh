# Hands the four hosts to tests/e2e/ec2_hosts/module_hosts.py, which starts this scenario.
# shellcheck shell=bash disable=SC2154 # run.sh sets the variables

"$repository/target/python/bin/python" -u -B -c 'import sys, module_hosts; module_hosts.scenario(sys.argv[1:])' \
    "${leader[s1]}" "${leader[s2]}" "${leader[s3]}" "${leader[s4]}"

# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
on s3 sed --in-place 's/^SELINUX=.*/SELINUX=enforcing/' /etc/selinux/config
on s3 setenforce 1

say "One command makes the machines a cluster, and another adds a load balancer"
local_ctl() { ROADSTEAD_CONTEXT=$run/bootstrap.toml "$run/ctl" "$@"; }
local_ctl cluster bootstrap --ssh-config "$run/ssh" --timeout 10m --load-balancer s1 "${hosts[@]}"
local_ctl host add --ssh-config "$run/ssh" --timeout 10m --role load-balancer s3
local_ctl instance list
